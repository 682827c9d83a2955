// The generated schema as a tree, and the places of its nodes in a configuration.
import { language } from '/admin/words.js';
import { getIn } from '/admin/config/document.js';
import { nodes, sections } from '/admin/config/schema.js';

/** @typedef {import('./document.js').Path} Path */

/**
 * @typedef {object} Node A setting, or a table, map or list of them.
 * @property {string} key Such as presets.NAME.inputs.[].name.
 * @property {string} name The last segment of the key.
 * @property {string} type
 * @property {string[]} label In English and Korean, like help, unit and default.
 * @property {string[]} [help]
 * @property {string[]} [unit]
 * @property {string[]} [default]
 * @property {string[]} [options]
 * @property {boolean} switchable Whether it means something else when empty than when absent.
 * @property {Node[]} children A map or list has one, which describes each entry.
 */

const switchable = new Set([
  'app_check',
  'backup',
  'cors',
  'plans.NAME.allowance',
  'presets.NAME.inputs',
  'presets.NAME.outputs',
  'push',
]);

const root = { type: 'table', children: [] };
const byKey = new Map([['', root]]);
for (const row of nodes) {
  const segments = row.key.split('.');
  const node = { ...row, name: segments.pop(), switchable: switchable.has(row.key), children: [] };
  byKey.get(segments.join('.')).children.push(node);
  byKey.set(row.key, node);
}

/** @type {(pair?: string[]) => string} */
export const localized = (pair) => pair?.[language === 'ko' ? 1 : 0] ?? '';

/**
 * Returns the unit of a setting, in the singular for 1.
 * @type {(node: {unit: string[]}, value: any) => string}
 */
export function unitOf(node, value) {
  const unit = localized(node.unit);
  return value === 1 ? unit.replace(/ies$/, 'y').replace(/s$/, '') : unit;
}

/** @type {(node: Node) => boolean} */
export const isEntry = (node) => node.name === 'NAME' || node.name === '[]';

/** @type {(path: Path) => Node | undefined} */
export const nodeAt = (path) =>
  path.reduce((node, key) => node?.children.find((c) => isEntry(c) || c.name === key), root);

/**
 * Tells merge how to treat a path. The server omits a container once its last member is removed.
 * @type {(path: Path) => 'value' | 'entry' | 'container'}
 */
export function roleOf(path) {
  const node = nodeAt(path);
  if (node?.type === 'any') return 'value';
  return !node || node.switchable || isEntry(node) ? 'entry' : 'container';
}

/** @type {(path: Path) => {id: string, label: string[]} | undefined} */
export const sectionOf = (path) => sections.find((section) => section.tables.includes(path[0]));

/**
 * Returns the labels from the top of the page down to a path, such as "Plans › free › Job size".
 * @type {(path: Path) => string}
 */
export const breadcrumb = (path) =>
  path
    .map((key, i) => {
      const node = nodeAt(path.slice(0, i + 1));
      if (node && !isEntry(node)) return localized(node.label);
      return typeof key === 'number' ? `#${key + 1}` : key;
    })
    .join(' › ');

/**
 * Returns the path of a field in a validation error, or as much of it as exists. A name can contain
 * dots, as in com.example.pack, so the longest name that matches is used.
 * @type {(field: string, settings: object) => Path}
 */
export function pathOfField(field, settings) {
  const path = [];
  let rest = field.replace(/^settings\./, '').replace(/^max_output$/, 'limits.max_output');
  while (rest) {
    const value = getIn(settings, path);
    const known = (nodeAt(path)?.children ?? []).filter((c) => !isEntry(c)).map((c) => c.name);
    const present = typeof value === 'object' ? Object.keys(value ?? {}) : [];
    if (Array.isArray(value)) rest = rest.replace(/^\[(\d+)\]/, '$1');
    const [key] = [...known, ...present]
      .filter((name) => rest.startsWith(name) && /^($|[.[])/.test(rest.slice(name.length)))
      .sort((a, b) => b.length - a.length);
    if (key === undefined) break;
    path.push(Array.isArray(value) ? Number(key) : key);
    rest = rest.slice(key.length).replace(/^\./, '');
  }
  return path;
}

/**
 * Returns the settings whose label, key or help contains every word of a text.
 * @type {(text: string) => Node[]}
 */
export function findSettings(text) {
  const words = text.toLowerCase().split(/\s+/);
  return [...byKey.values()].filter((node) => {
    if (node.children.length) return false;
    const haystack = [node.key, ...node.label, ...node.help].join(' ').toLowerCase();
    return words.every((word) => haystack.includes(word));
  });
}

/**
 * Returns the first place of a node in the settings, or the empty map or list that would hold it.
 * @type {(node: Node, settings: object) => Path}
 */
export function firstPathOf(node, settings) {
  const path = [];
  for (const segment of node.key.split('.')) {
    if (segment !== 'NAME' && segment !== '[]') {
      path.push(segment);
      continue;
    }
    const [first] = Object.keys(getIn(settings, path) ?? {}).sort();
    if (first === undefined) break;
    path.push(segment === '[]' ? 0 : first);
  }
  return path;
}
