// Maps and lists of tables, such as plans or templates. Each entry can be opened and closed.
import { html, useState } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { RowButtons, swapped } from '/admin/config/controls.js';
import { getIn, keyOf, startsWith } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import { Errors } from '/admin/config/field.js';
import { localized } from '/admin/config/tree.js';
import { formatValue } from '/admin/config/values.js';

/** @typedef {import('./field.js').Place & {Body: Function}} Props `Body` shows an open entry. */

// What a new entry starts with, and the settings that a closed one shows.
const kinds = {
  'plans.NAME': {
    initial: { max_concurrency: 1, max_items: 10, weight: 1, max_leased: 10 },
    summary: ['max_concurrency', 'max_items', 'start_credits'],
  },
  'presets.NAME': { initial: { price: 1 }, summary: ['name', 'price'] },
  'presets.NAME.params.NAME': { initial: { type: 'string' }, summary: ['type', 'default'] },
  'presets.NAME.templates.[]': { title: 'id', summary: ['name'] },
  'presets.NAME.inputs.[]': { initial: { per: 'item' }, title: 'name', summary: ['per'] },
  'presets.NAME.outputs.[]': { title: 'name', summary: ['description'] },
  'retention.prefixes.[]': { title: 'prefix', summary: ['for'] },
  'payments.products.NAME': { summary: ['credits', 'plan'] },
  'webhooks.NAME': { summary: ['url'] },
  'push.text.NAME': { summary: ['done_title'] },
  'sign_in.NAME': { summary: ['issuer'] },
};

/** @type {(node: import('./tree.js').Node) => object} */
const initialOf = (node) => kinds[node.key]?.initial ?? {};

const addLabel = (node) => t('config.add').replace('{name}', localized(node.label));

function summarize(node, value) {
  return (kinds[node.key]?.summary ?? [])
    .map((name) => [node.children.find((c) => c.name === name), formatValue(value[name], 'string')])
    .filter(([, text]) => text !== '')
    .map(([child, text]) => (child.type === 'string' ? text : `${localized(child.label)}: ${text}`))
    .join(' · ');
}

function Entry({ node, path, title, Body, children: buttons }) {
  const editor = useEditor();
  const open = editor.isExpanded(path);
  const errors = editor.errors.filter((error) => startsWith(error.path, path));
  const changed = editor.changes.some((change) => startsWith(change.path, path));
  return html`
    <li class="config-entry" data-key=${keyOf(path)}>
      <div class="config-entry-head">
        <button
          type="button"
          class="config-toggle"
          aria-expanded=${String(open)}
          onClick=${() => editor.expand(path, !open)}
        >
          <strong>${title}</strong>
          <small>${summarize(node, getIn(editor.settings, path))}</small>
          ${
            errors.length > 0
              ? html`
                  <span class="badge failed">${t('config.invalid')}</span>
                `
              : changed &&
                html`
                  <span class="config-changed">${t('config.changed')}</span>
                `
          }
        </button>
        ${buttons}
      </div>
      ${
        open &&
        html`
          <div class="config-entry-body">
            <${Errors} errors=${errors.filter((error) => error.path.length === path.length)} />
            <${Body} node=${node} path=${path} />
          </div>
        `
      }
    </li>
  `;
}

// RemovedEntry stays in the place of a deployed entry until the next deploy.
function RemovedEntry({ path }) {
  const editor = useEditor();
  const restore = () => editor.set(path, getIn(editor.base.settings, path));
  return html`
    <li class="config-entry config-removed" data-key=${keyOf(path)}>
      <del>${path.at(-1)}</del>
      <button type="button" class="link" onClick=${restore}>${t('config.restore')}</button>
    </li>
  `;
}

const EntryList = ({ entries }) =>
  entries.length > 0
    ? html`
        <ol class="config-entries">
          ${entries}
        </ol>
      `
    : html`
        <p class="config-empty">${t('config.empty')}</p>
      `;

// NewEntry asks for the name of a new entry of a map, which can start as a copy of another.
function NewEntry({ node, path, names }) {
  const editor = useEditor();
  const [typed, setTyped] = useState('');
  const [source, setSource] = useState('');
  const name = typed.trim();
  const isTaken = names.includes(name);
  const add = () => {
    if (!name || isTaken) return;
    const copy = source && getIn(editor.settings, [...path, source]);
    const named = node.key === 'presets.NAME' && { name };
    editor.set([...path, name], copy || { ...initialOf(node), ...named });
    editor.reveal([...path, name]);
    setTyped('');
  };
  const onKeyDown = (event) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault(); // which would submit the form
    add();
  };
  const inputLabel = t('config.new').replace('{name}', localized(node.label));
  return html`
    <div class="config-new">
      <input
        type="text"
        name=${keyOf(path) + ':new'}
        aria-label=${inputLabel}
        placeholder=${inputLabel}
        autocomplete="off"
        autocapitalize="off"
        aria-invalid=${isTaken}
        value=${typed}
        onInput=${(event) => setTyped(event.target.value)}
        onKeyDown=${onKeyDown}
      />
      ${
        names.length > 0 &&
        html`
          <select
            name=${keyOf(path) + ':source'}
            aria-label=${t('config.source')}
            value=${names.includes(source) ? source : ''}
            onChange=${(event) => setSource(event.target.value)}
          >
            <option value="">${t('config.source.blank')}</option>
            ${names.map(
              (other) => html`
                <option value=${other}>
                  ${t('config.source.copy').replace('{name}', () => other)}
                </option>
              `,
            )}
          </select>
        `
      }
      <button type="button" disabled=${!name || isTaken} onClick=${add}>${addLabel(node)}</button>
      <span role="status" class="tone-bad">${isTaken && t('config.taken')}</span>
    </div>
  `;
}

/**
 * Entries with names. The server stores no order for them, so they are sorted.
 * @param {Props} props
 */
export function NamedEntries({
  node: {
    children: [node],
  },
  path,
  Body,
}) {
  const editor = useEditor();
  const names = Object.keys(getIn(editor.settings, path) ?? {}).sort();
  const deployed = Object.keys(getIn(editor.base.settings, path) ?? {});
  const entries = [...new Set([...names, ...deployed])].sort().map((name) => {
    const at = [...path, name];
    if (getIn(editor.settings, at) === undefined)
      return html`
        <${RemovedEntry} key=${name} path=${at} />
      `;
    const isRequired = keyOf(at) === 'plans.free';
    return html`
      <${Entry} key=${name} node=${node} path=${at} title=${name} Body=${Body}>
        <${RowButtons} name=${name} remove=${!isRequired && (() => editor.set(at, undefined))} />
      <//>
    `;
  });
  return html`
    <${EntryList} entries=${entries} />
    ${
      !editor.readOnly &&
      html`
        <${NewEntry} node=${node} path=${path} names=${names} />
      `
    }
  `;
}

/**
 * Entries in an order that the operator chooses.
 * @param {Props} props
 */
export function OrderedEntries({ node: list, path, Body }) {
  const editor = useEditor();
  const [node] = list.children;
  const rows = getIn(editor.settings, path) ?? [];
  // rearrange changes the rows, and in the same way the record of which of them are open.
  const rearrange = (change) => {
    const open = change(rows.map((_, i) => editor.isExpanded([...path, i])));
    open.forEach((isOpen, i) => editor.expand([...path, i], isOpen));
    const next = change(rows);
    const isOmitted = !next.length && !list.switchable && !getIn(editor.base.settings, path);
    editor.set(path, isOmitted ? undefined : next);
  };
  const add = () => {
    editor.set(path, [...rows, initialOf(node)]);
    editor.reveal([...path, rows.length]);
  };
  const entries = rows.map((row, i) => {
    const title = row[kinds[node.key]?.title] || `#${i + 1}`;
    return html`
      <${Entry} key=${i} node=${node} path=${[...path, i]} title=${title} Body=${Body}>
        <${RowButtons}
          name=${title}
          index=${i}
          length=${rows.length}
          move=${(to) => rearrange((all) => swapped(all, i, to))}
          remove=${() => rearrange((all) => all.toSpliced(i, 1))}
        />
      <//>
    `;
  });
  return html`
    <${EntryList} entries=${entries} />
    ${
      !editor.readOnly &&
      html`
        <button type="button" class="config-add" onClick=${add}>${addLabel(node)}</button>
      `
    }
  `;
}
