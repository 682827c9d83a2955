// The operator's undeployed changes. They live in this module and not in a component, so they
// survive a visit to another page, a refresh of the active version and an expired session.
import { createContext, useContext, useState } from '/admin/lib/preact-htm.js';
import { compare, getIn, keyOf, merge, setIn, startsWith } from '/admin/config/document.js';
import { isEntry, nodeAt, roleOf, sectionOf } from '/admin/config/tree.js';

/** @typedef {import('./document.js').Path} Path */

let draft = null; // { base: the version that it started from, settings }, or null without changes
let errors = []; // of the last review: { path, reason }
const expanded = new Set(); // keys of the open entries

addEventListener('beforeunload', (event) => {
  if (draft) event.preventDefault();
});

function save(base, settings) {
  draft = compare(base.settings, settings).length ? { base, settings } : null;
  if (!draft) errors = [];
}

// prune removes the containers that an edit created and a later edit emptied again.
function prune(settings, original, path) {
  for (let length = path.length - 1; length > 0; length--) {
    const parent = path.slice(0, length);
    const node = nodeAt(parent);
    const isEmpty = Object.keys(getIn(settings, parent)).length === 0;
    if (!isEmpty || node.switchable || isEntry(node) || getIn(original, parent)) break;
    settings = setIn(settings, parent, undefined);
  }
  return settings;
}

const expandParents = (path) => path.forEach((_, i) => expanded.add(keyOf(path.slice(0, i + 1))));

/**
 * Returns the configuration that the page shows, and the operations on it.
 * @param {import('./server.js').Version} active
 * @param {boolean} readOnly
 */
export function useDraft(active, readOnly) {
  const [, setRevision] = useState(0);
  const [focus, setFocus] = useState(null);
  const redraw = () => setRevision((n) => n + 1);
  // Handlers call this, because several edits can happen before the next render.
  const current = () => (!readOnly && draft) || { base: active, settings: active.settings };
  const { base, settings } = current();
  return {
    base,
    settings,
    readOnly,
    focus,
    changes: compare(base.settings, settings),
    errors: readOnly ? [] : errors,

    /** @type {(path: Path, value: any) => void} */
    set(path, value) {
      const old = current();
      // An error of an entry as a whole, such as a product without credits, may be fixed too.
      errors = errors.filter((e) => !startsWith(e.path, path) && !startsWith(path, e.path));
      save(old.base, prune(setIn(old.settings, path, value), old.base.settings, path));
      redraw();
    },
    discard() {
      draft = null;
      errors = [];
      redraw();
    },
    /** Moves the changes on top of the active version. */
    rebase() {
      save(active, merge(base.settings, settings, active.settings, roleOf).merged);
      redraw();
    },
    /** @type {(found: {path: Path, reason: string}[]) => void} */
    showErrors(found) {
      errors = found;
      found.forEach((error) => expandParents(error.path));
      redraw();
    },

    /** @type {(path: Path) => boolean} */
    isExpanded: (path) => expanded.has(keyOf(path)),
    /** @type {(path: Path, open: boolean) => void} */
    expand(path, open) {
      if (open) expanded.add(keyOf(path));
      else expanded.delete(keyOf(path));
      redraw();
    },
    /**
     * Opens the section and the entries that contain a path, and moves the focus there.
     * @type {(path: Path) => void}
     */
    reveal(path) {
      if (!sectionOf(path)) return;
      expandParents(path);
      location.hash = '#/config?section=' + sectionOf(path).id;
      setFocus([...path]);
    },
  };
}

/** @typedef {ReturnType<typeof useDraft>} Editor */

export const EditorContext = createContext(null);

/** @type {() => Editor} */
export const useEditor = () => useContext(EditorContext);
