// The two levels of tabs: the groups, and the pages of the current group.
import { html } from '/admin/lib/preact-htm.js';
import { groups } from '/admin/pages.js';
import { t } from '/admin/words.js';

const groupOf = (page) => Object.keys(groups).find((name) => groups[name].includes(page));

/**
 * GroupTabs shows one tab per group, and the number of problems next to Overview.
 * @param {{ page: import('./pages.js').Page, problems: { level: string }[] }} props
 */
export function GroupTabs({ page, problems }) {
  const urgent = problems.filter((problem) => problem.level !== 'notice');
  const level = urgent.some((problem) => problem.level === 'critical') ? 'critical' : 'warning';
  const badge =
    urgent.length > 0 &&
    html`
      <span class="count ${level}" title=${t('problems')}>${urgent.length}</span>
    `;
  return html`
    <nav class="tabs groups" aria-label="Stoker">
      ${Object.entries(groups).map(
        ([name, [first]]) => html`
          <a href=${'#/' + first.name} aria-current=${groupOf(page) === name ? 'true' : null}>
            ${t(name)}${name === 'overview' && badge}
          </a>
        `,
      )}
    </nav>
  `;
}

/**
 * PageTabs shows the pages of the current group, if it has several.
 * @param {{ page: import('./pages.js').Page }} props
 */
export function PageTabs({ page }) {
  const group = groupOf(page);
  if (groups[group].length === 1) return null;
  return html`
    <nav class="tabs pages" aria-label=${t(group)}>
      ${groups[group].map(
        (other) => html`
          <a href=${'#/' + other.name} aria-current=${other === page ? 'page' : null}>
            ${t(other.name)}
          </a>
        `,
      )}
      ${
        group === 'system' &&
        html`
          <a href="/docs">${t('api')}</a>
        `
      }
    </nav>
  `;
}
