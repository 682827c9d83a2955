// The difference between two configurations, in the keys of stoker.app.toml.
import { html } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { compare, keyOf } from '/admin/config/document.js';
import { breadcrumb } from '/admin/config/tree.js';

/** @param {{before: object, after: object}} props */
export function Difference({ before, after }) {
  const changes = compare(before, after);
  if (changes.length === 0)
    return html`
      <p>${t('config.same')}</p>
    `;
  const line = (kind, sign, path, value) =>
    value !== undefined &&
    html`
      <code class=${kind}>${`${sign} ${keyOf(path)} = ${value}`}</code>
    `;
  return html`
    <ul class="config-difference" tabindex="0" aria-label=${t('config.changes')}>
      ${changes.map(
        (change) => html`
          <li>
            <small>${breadcrumb(change.path)}</small>
            ${line('tone-bad', '-', change.path, change.before)}
            ${line('tone-good', '+', change.path, change.after)}
          </li>
        `,
      )}
    </ul>
  `;
}
