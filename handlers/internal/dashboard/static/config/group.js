// Lays out a table, map or list of settings under its heading, following the schema.
import { html, useRef } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { Checkbox } from '/admin/config/controls.js';
import { getIn, keyOf } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import { NamedEntries, OrderedEntries } from '/admin/config/entries.js';
import { Errors, Field, Prose } from '/admin/config/field.js';
import { Input, Parameter } from '/admin/config/presets.js';
import { localized } from '/admin/config/tree.js';

const customEditors = { 'presets.NAME.params.NAME': Parameter, 'presets.NAME.inputs.[]': Input };

// The initial value of a table or list that is switched on. A preset starts with its implicit files.
const whenEnabled = {
  cors: { origins: [] },
  'plans.NAME.allowance': { every: '1d' },
  'presets.NAME.inputs': [{ name: 'image', per: 'item' }],
  'presets.NAME.outputs': [{ name: 'image', optional: true }],
};

// Members shows the plain settings of a table, then its lists, then its nested tables.
function Members({ node, path }) {
  const Custom = customEditors[node.key];
  if (Custom)
    return html`
      <${Custom} node=${node} path=${path} />
    `;
  const show = (Component) => (child) => html`
    <${Component} key=${child.name} node=${child} path=${[...path, child.name]} />
  `;
  const grid = (fields) =>
    fields.length > 0 &&
    html`
      <div class="config-grid">${fields.map(show(Field))}</div>
    `;
  const fields = node.children.filter((child) => child.children.length === 0);
  const isList = (child) => child.type === 'list of strings';
  const groups = node.children.filter((child) => child.children.length > 0);
  const isMap = (child) => child.type === 'map';
  const maps = groups.filter(isMap).map(show(Group));
  const mapsLead = node.key === 'payments'; // the products matter more than the options
  return html`
    ${mapsLead && maps} ${grid(fields.filter((child) => !isList(child)))}
    ${grid(fields.filter(isList))} ${!mapsLead && maps}
    ${groups.filter((child) => !isMap(child)).map(show(Group))}
  `;
}

function Switch({ node, path }) {
  const editor = useEditor();
  const value = getIn(editor.settings, path);
  const previous = useRef(undefined); // so that switching off and on again loses nothing
  const toggle = (on) => {
    if (on === (value !== undefined)) return;
    const restored = previous.current ?? getIn(editor.base.settings, path);
    previous.current = value;
    editor.set(path, on ? (restored ?? whenEnabled[node.key] ?? {}) : undefined);
  };
  return html`
    <label class="config-check">
      <${Checkbox}
        value=${value !== undefined}
        set=${toggle}
        attributes=${{ name: keyOf(path), 'aria-label': `${localized(node.label)}: ${t('config.enabled')}` }}
      />
      ${t('config.enabled')}
    </label>
  `;
}

const contents = { table: Members, map: NamedEntries, rows: OrderedEntries };

/** @param {import('./field.js').Place} props */
export function Group({ node, path }) {
  const editor = useEditor();
  const isOff = node.switchable && getIn(editor.settings, path) === undefined;
  const help = localized(node.help) || t('config.help.' + node.key, '');
  return html`
    <section class=${path.length === 1 ? 'config-card' : 'config-group'} data-key=${keyOf(path)}>
      <div class="config-heading">
        <${path.length === 1 ? 'h2' : 'h3'}>${localized(node.label)}<//>
        <code>${keyOf(path)}</code>
        ${
          node.switchable &&
          html`
            <${Switch} node=${node} path=${path} />
          `
        }
      </div>
      ${
        help &&
        html`
          <p class="config-help"><${Prose} text=${help} /></p>
        `
      }
      <${Errors} errors=${editor.errors.filter((error) => keyOf(error.path) === keyOf(path))} />
      ${
        !isOff &&
        html`
          <${contents[node.type]} node=${node} path=${path} Body=${Members} />
        `
      }
    </section>
  `;
}
