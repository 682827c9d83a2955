import { html } from '/admin/lib/preact-htm.js';
import { get } from '/admin/api.js';
import { t } from '/admin/words.js';
import { actionLabel, isAction, searchTerm } from '/admin/words/audit.js';
import '/admin/words/users.js';
import {
  Failure,
  Long,
  Search,
  Table,
  When,
  link,
  query,
  useFilter,
  usePages,
  worker,
} from '/admin/parts.js';

// where what was acted on has its page, by what was done.
const pages = [
  [/User|Credits|Plan/, 'users'],
  [/Job|Dead/, 'jobs'],
  [/Deploy|Rollback/, 'config'],
  [/Queue/, 'queue'],
  [/Hook/, 'webhooks'],
];

// subject leads to what was acted on.
export function subject(action, id) {
  if (!id) return null;
  const page = pages.find(([of]) => of.test(action))?.[1];
  if (/Worker/.test(action)) return worker(id);
  return page === 'users' || page === 'jobs'
    ? link(page, id)
    : page
      ? html`
          <a href=${'#/' + page}>${id}</a>
        `
      : html`
          <span class="id">${id}</span>
        `;
}

// matchOf selects an indexed filter for an action or the start of an ID. Other text needs a scan,
// and so does a lowercase word, which can also be an operator's name.
function matchOf(text = '') {
  if (/^[ju]_\S*$/.test(text)) return { subject: text };
  const term = searchTerm(text);
  return isAction(term) && !/^[a-z]+$/.test(text) ? { action: term } : { search: term };
}

export function Audit() {
  const [f, set] = useFilter();
  const list = usePages(
    async (cursor) => {
      const text = f.search?.trim() ?? '';
      const match = f.anywhere ? { search: searchTerm(text) } : matchOf(text);
      const p = await get('/admin/audit' + query({ ...match, cursor, limit: 50 }));
      return { rows: p.rows, next: p.next_cursor, limit: 50 };
    },
    [f.search, f.anywhere],
  );
  return html`
    <h1>${t('audit')}</h1>
    <${Search} hint=${t('audit.search')} f=${f} set=${set}>
      <label class="toggle">
        <input
          type="checkbox"
          name="anywhere"
          checked=${Boolean(f.anywhere)}
          onChange=${(event) => set({ anywhere: event.target.checked ? 'true' : '' })}
        />
        ${t('users.anywhere')}
      </label>
    <//>
    <${Failure} error=${list.error} />
    <${Table}
      caption=${t('audit')}
      none=${list.value ? (f.search ? t('jobs.nomatch') : t('audit.none')) : t('loading')}
      head=${[t('at'), t('who'), t('action'), t('subject'), t('detail'), t('refused')]}
      rows=${(list.value?.rows || []).map((r) => ({
        key: r.id,
        cells: [
          html`
            <${When} at=${r.at} />
          `,
          html`
            <button class="link" onClick=${() => set({ search: r.who })}>${r.who}</button>
          `,
          html`
            <button class="link" onClick=${() => set({ search: actionLabel(r.action) })}>
              ${actionLabel(r.action)}
            </button>
          `,
          subject(r.action, r.subject),
          html`
            <${Long} text=${r.detail} />
          `,
          r.code &&
            html`
              <span class="failed">${r.code}</span>
            `,
        ],
      }))}
    />
    ${list.buttons}
  `;
}
