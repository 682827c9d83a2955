// The list of sections, the search for a setting, and the summary on the first screen.
import { html, useState } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { Card } from '/admin/parts.js';
import { getIn } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import { sections } from '/admin/config/schema.js';
import { findSettings, firstPathOf, localized, nodeAt, sectionOf } from '/admin/config/tree.js';

function SearchResults({ nodes, open }) {
  if (nodes.length === 0)
    return html`
      <p class="config-empty" role="status">${t('config.search.none')}</p>
    `;
  return html`
    <ul class="config-results">
      ${nodes.map(
        (node) => html`
          <li key=${node.key}>
            <button type="button" onClick=${() => open(node)}>
              ${localized(node.label)}
              <code>${node.key.replace('.[]', '[]')}</code>
            </button>
          </li>
        `,
      )}
    </ul>
  `;
}

/** @param {{current?: {id: string}}} props No current section means the overview. */
export function Navigation({ current }) {
  const editor = useEditor();
  const [search, setSearch] = useState('');
  const results = search.trim() && findSettings(search.trim());
  const open = (node) => {
    setSearch('');
    editor.reveal(firstPathOf(node, editor.settings));
  };
  const openFirst = (event) => {
    event.preventDefault();
    if (results.length) open(results[0]);
  };
  const sectionLink = (section) => {
    const count = (list) => list.filter(({ path }) => sectionOf(path) === section).length;
    const [errors, changes] = [count(editor.errors), count(editor.changes)];
    return html`
      <a
        href=${'#/config?section=' + section.id}
        aria-current=${section === current ? 'true' : null}
      >
        ${localized(section.label)}
        ${
          errors > 0
            ? html`
                <span class="count" title=${t('config.invalid')}>${errors}</span>
              `
            : changes > 0 &&
              html`
                <span class="count config-count" title=${t('config.undeployed')}>${changes}</span>
              `
        }
      </a>
    `;
  };
  return html`
    <div class="config-side">
      <form role="search" onSubmit=${openFirst}>
        <input
          type="search"
          name="search"
          aria-label=${t('config.search')}
          placeholder=${t('config.search')}
          autocomplete="off"
          value=${search}
          onInput=${(event) => setSearch(event.target.value)}
        />
      </form>
      ${
        results
          ? html`
              <${SearchResults} nodes=${results} open=${open} />
            `
          : html`
              <nav aria-label=${t('config.sections')}>
                <a href="#/config" aria-current=${current ? null : 'true'}>
                  ${t('config.overview')}
                </a>
                ${sections.map(sectionLink)}
              </nav>
            `
      }
    </div>
  `;
}

const summarized = [
  ['presets'],
  ['plans'],
  ['payments', 'products'],
  ['sign_in'],
  ['webhooks'],
  ['backup'],
];

/** @param {{settings: object}} props */
export function Summary({ settings }) {
  const card = (path) => {
    const node = nodeAt(path);
    const value = getIn(settings, path);
    return html`
      <${Card} name=${localized(node.label)} page=${'config?section=' + sectionOf(path).id}>
        ${node.switchable ? t(value ? 'config.on' : 'config.off') : Object.keys(value ?? {}).length}
      <//>
    `;
  };
  return html`
    <dl class="cards">${summarized.map(card)}</dl>
  `;
}
