// The Users page: totals, and a list that you can search and sort.
import { html } from '/admin/lib/preact-htm.js';
import { get } from '/admin/api.js';
import { number, percent } from '/admin/format.js';
import { counted, t } from '/admin/words.js';
import {
  Card,
  Choice,
  Failure,
  Search,
  Table,
  When,
  link,
  query,
  same,
  useFilter,
  usePages,
  usePoll,
  useSettings,
} from '/admin/parts.js';
import '/admin/words/users.js';

function Totals() {
  const { value: totals, error } = usePoll(() => get('/admin/totals/users'), 5000, []);
  const closed = totals && totals.merged + totals.deleted + totals.moved;
  return html`
    <${Failure} error=${error} />
    <dl class="cards totals">
      <${Card} name=${t('users')}>
        ${number(totals?.users)}
        ${
          closed > 0 &&
          html`
            <small class="note">${t('users.closed')}: ${number(closed)}</small>
          `
        }
      <//>
      <${Card} name=${t('users.credits')}>${number(totals?.credits)}<//>
      ${totals?.plans.map(
        (plan) => html`
          <${Card} key=${plan.plan} name=${`${t('plan')}: ${plan.plan}`}>
            ${number(plan.users)}
            <small class="note">
              ${percent(plan.users / totals.users)} · ${counted('users.unit', plan.credits)}
            </small>
          <//>
        `,
      )}
    </dl>
  `;
}

const Badges = ({ user }) => html`
  ${
    user.state &&
    html`
      ${' '}
      <span class="badge tone-quiet">${t('account.' + user.state)}</span>
    `
  }
  ${
    user.away &&
    html`
      ${' '}
      <span class="badge tone-info">${t('users.' + user.away, user.away)}</span>
    `
  }
  ${
    user.revoked &&
    html`
      ${' '}
      <span class="badge tone-bad">${t('revoked')}</span>
    `
  }
`;

/** Users lists the newest users first. */
export function Users() {
  const [filter, setFilter] = useFilter();
  const { plans } = useSettings();
  const { plan, sort = 'created_at', order = 'desc' } = filter;
  const text = filter.search?.trim();
  // A prefix is found through indexes. Text in the middle, such as a domain, needs a scan.
  const anywhere = Boolean(filter.anywhere) || Boolean(text?.startsWith('@'));
  const list = usePages(
    async (cursor) => {
      const match = { [anywhere && !text?.startsWith('u_') ? 'search' : 'prefix']: text };
      const page = await get(
        '/admin/users' + query({ plan, ...match, sort, order, cursor, limit: 50 }),
      );
      return { rows: page.users, next: page.next_cursor, limit: 50 };
    },
    [plan, text, anywhere, sort, order],
    ['page.previous', 'page.next'],
  );
  const empty = () => {
    if (!list.value) return list.error ? '–' : t('loading');
    if (!text && !plan) return t('users.none');
    return text && !anywhere ? t('users.noprefix') : t('users.nomatch');
  };
  return html`
    <h1>${t('users')}</h1>
    <${Totals} />
    <${Search}
      hint=${t('users.id')}
      f=${filter}
      set=${setFilter}
      list=${list}
      open=${(user) => '#/users/' + encodeURIComponent(user.user_id)}
    >
      <${Choice}
        label=${t('plan')}
        of=${same(plans)}
        value=${plan}
        set=${(plan) => setFilter({ plan })}
      />
      <label class="toggle">
        <input
          type="checkbox"
          name="anywhere"
          checked=${anywhere}
          onChange=${(event) => setFilter({ anywhere: event.target.checked ? 'true' : '' })}
        />
        ${t('users.anywhere')}
      </label>
    <//>
    <${Failure} error=${list.error} />
    <${Table}
      caption=${t('users')}
      none=${empty()}
      sort=${sort}
      order=${order}
      onSort=${(sort, order) => setFilter({ sort, order })}
      head=${[
        { label: t('user'), sort: 'id' },
        t('users.email'),
        t('plan'),
        { label: t('credits'), sort: 'credits', numeric: true },
        { label: t('concurrent'), numeric: true },
        { label: t('users.signedup'), sort: 'created_at' },
      ]}
      rows=${(list.value?.rows || []).map((user) => ({
        key: user.user_id,
        cells: [
          html`
            ${link('users', user.user_id)}
            <${Badges} user=${user} />
          `,
          user.email
            ? html`
                <span class="email" title=${user.email}>${user.email}</span>
              `
            : '–',
          user.plan,
          number(user.credits),
          number(user.concurrent_jobs),
          html`
            <${When} at=${user.created_at} />
          `,
        ],
      }))}
    />
    ${list.buttons}
  `;
}
