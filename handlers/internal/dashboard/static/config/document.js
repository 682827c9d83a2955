// Immutable operations on a configuration. An edit copies only the objects along its path, so
// members that the form does not show, or does not know, reach the server unchanged.

/** @typedef {(string | number)[]} Path */
/** @typedef {{path: Path, before?: string, after?: string}} Change The values are JSON. */

/** Invalid holds typed text that is not a value yet. A draft that has one cannot be deployed. */
export class Invalid {
  constructor(text, reason) {
    this.text = text;
    this.reason = reason;
  }
  toJSON() {
    return this.text;
  }
}

// Raw JSON numbers have no prototype, so they count as plain values.
const isTable = (value) => value != null && Object.getPrototypeOf(value) === Object.prototype;

// A plan can be named "constructor", so inherited members must not count.
const member = (parent, key) =>
  parent != null && Object.hasOwn(parent, key) ? parent[key] : undefined;

const keysOf = (...values) => [...new Set(values.flatMap((value) => Object.keys(value ?? {})))];

/** @type {(document: any, path: Path) => any} */
export const getIn = (document, path) => path.reduce(member, document);

/** @type {(path: Path, prefix: Path) => boolean} */
export const startsWith = (path, prefix) => prefix.every((key, i) => key === path[i]);

/**
 * Returns a copy with one value replaced. The value undefined removes a member.
 * @type {(document: any, path: Path, value: any) => any}
 */
export function setIn(document, [key, ...rest], value) {
  const child = rest.length ? setIn(member(document, key), rest, value) : value;
  if (Array.isArray(document)) return document.map((old, i) => (i === key ? child : old));
  const copy = { ...document, [key]: child };
  if (child === undefined) delete copy[key];
  return copy;
}

// childKeys returns the keys under which two values are compared. Lists of plain values have none.
function childKeys(before, after) {
  const present = [before, after].filter((value) => value !== undefined);
  if (present.every(isTable)) return keysOf(before, after).sort();
  if (present.every(Array.isArray) && present.flat(Infinity).some(isTable))
    return keysOf(before, after).map(Number);
  return [];
}

/**
 * Lists the values that differ, ordered by path.
 * @type {(before: any, after: any, path?: Path) => Change[]}
 */
export function compare(before, after, path = []) {
  if (before === after) return [];
  const keys = childKeys(before, after);
  if (keys.length)
    return keys.flatMap((key) => compare(member(before, key), member(after, key), [...path, key]));
  const change = { path, before: JSON.stringify(before), after: JSON.stringify(after) };
  return change.before === change.after ? [] : [change];
}

/**
 * Applies the changes from base to mine on top of theirs. Where both changed a value, mine wins
 * and the path is listed in conflicts. A list counts as one value.
 * @param {object} base
 * @param {object} mine
 * @param {object} theirs
 * @param {(path: Path) => 'value' | 'entry' | 'container'} roleOf A value is never merged member by
 *   member. An absent entry was removed, whereas an absent container is only empty.
 * @returns {{merged: object, conflicts: Path[]}}
 */
export function merge(base, mine, theirs, roleOf) {
  const conflicts = [];
  const equal = (a, b) => compare(a, b).length === 0;
  const visit = (values, path) => {
    const [old, ours, other] = values;
    if (equal(old, ours)) return other;
    if (equal(old, other) || equal(ours, other)) return ours;
    const role = roleOf(path);
    const hasMembers = (value) => isTable(value) || (role === 'container' && value === undefined);
    if (role === 'value' || !hasMembers(ours) || !hasMembers(other)) {
      conflicts.push(path);
      return ours;
    }
    const entries = keysOf(ours, other)
      .map((key) => {
        const children = values.map((value) => member(value, key));
        return [key, visit(children, [...path, key])];
      })
      .filter(([, value]) => value !== undefined);
    const isOmitted = entries.length === 0 && !(ours && other);
    return isOmitted ? undefined : Object.fromEntries(entries);
  };
  return { merged: visit([base, mine, theirs], []), conflicts };
}

/** @type {(value: any, path?: Path) => {path: Path, reason: string}[]} */
export function findInvalid(value, path = []) {
  if (value instanceof Invalid) return [{ path, reason: value.reason }];
  if (Array.isArray(value)) return value.flatMap((item, i) => findInvalid(item, [...path, i]));
  if (!isTable(value)) return [];
  return Object.entries(value).flatMap(([key, child]) => findInvalid(child, [...path, key]));
}

/**
 * Writes a path as the server's errors do, such as presets.seller.templates[0].id.
 * @type {(path: Path) => string}
 */
export const keyOf = (path) =>
  path.map((key, i) => (typeof key === 'number' ? `[${key}]` : i ? `.${key}` : key)).join('');
