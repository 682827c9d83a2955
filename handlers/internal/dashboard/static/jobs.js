// The list of jobs, with its filters and status counts.
import { html } from '/admin/lib/preact-htm.js';
import { get } from '/admin/api.js';
import { duration, number } from '/admin/format.js';
import { Progress, hasEnded, jobSeconds } from '/admin/job-parts.js';
import {
  Badge,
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
import { Thumbnail } from '/admin/thumbnail.js';
import { t } from '/admin/words.js';
import '/admin/words/jobs.js';

const statuses = ['created', 'uploaded', 'queued', 'running', 'done', 'failed', 'canceled'];
const minute = 60_000;
const rangeMinutes = { '1h': 60, '24h': 24 * 60, '7d': 7 * 24 * 60, '30d': 30 * 24 * 60 };

// periodOf returns since and until for the API. It uses whole minutes, as the counts do.
function periodOf(filter) {
  if (!Object.hasOwn(rangeMinutes, filter.range))
    return { since: filter.since, until: filter.until };
  const start = Math.floor(Date.now() / minute) - rangeMinutes[filter.range];
  return { since: new Date(start * minute).toISOString() };
}

// matchOf selects an indexed filter for the start of an ID or email address. Other text needs a scan.
function matchOf(text = '') {
  if (/^u_[a-z0-9]{20}$/.test(text)) return { user: text };
  return /^([ju]_|[^@\s]+@)\S*$/.test(text) ? { prefix: text } : { search: text };
}

async function loadPage(filter, cursor) {
  const text = filter.search?.trim();
  // A whole ID needs no scan, and also finds an archived job.
  if (/^j_[a-z0-9]{20}$/.test(text)) return { rows: [(await get('/admin/jobs/' + text)).job] };
  const match = matchOf(text);
  const { status, preset } = filter;
  const page = await get(
    '/admin/jobs' + query({ status, preset, ...periodOf(filter), ...match, cursor, limit: 50 }),
  );
  return { rows: page.jobs, next: page.next_cursor, limit: 50 };
}

/** Jobs is the page that lists the jobs of all users. */
export function Jobs() {
  const [filter, setFilter] = useFilter();
  const { presets } = useSettings();
  const scope = [filter.preset, filter.range, filter.since, filter.until];
  const list = usePages(
    (cursor) => loadPage(filter, cursor),
    [...scope, filter.status, filter.search],
  );
  const counts = usePoll(
    () => get('/admin/job-counts' + query({ preset: filter.preset, ...periodOf(filter) })),
    5000,
    scope,
  );
  const filtered = [...scope, filter.status, filter.search].some(Boolean);
  return html`
    <h1>${t('jobs')}</h1>
    <${Search}
      hint=${t('jobs.search.in')}
      f=${filter}
      set=${setFilter}
      list=${list}
      open=${(job) => '#/jobs/' + encodeURIComponent(job.job_id)}
    >
      <${Choice}
        label=${t('preset')}
        of=${same(presets)}
        value=${filter.preset}
        set=${(preset) => setFilter({ preset })}
      />
      <${PeriodFilter} filter=${filter} setFilter=${setFilter} />
    <//>
    <${StatusCounts}
      counts=${counts.value}
      status=${filter.status ?? ''}
      choose=${(status) => setFilter({ status })}
    />
    <${Failure} error=${list.error ?? counts.error} />
    <${JobTable}
      rows=${list.value?.rows ?? (list.error && [])}
      none=${filtered ? t('jobs.nomatch') : t('jobs.none')}
    />
    ${list.buttons}
    <p><small>${t('jobs.counts.note')}</small></p>
  `;
}

function StatusCounts({ counts, status, choose }) {
  const tile = (value, label, count) => html`
    <button
      type="button"
      aria-pressed=${value === status}
      onClick=${() => choose(value === status ? '' : value)}
    >
      <span>${label}</span>
      ${' '}
      <strong class=${count > 0 ? value : 'tone-quiet'}>${number(count)}</strong>
    </button>
  `;
  return html`
    <div class="status-counts" role="group" aria-label=${t('status')}>
      ${tile('', t('jobs.all'), counts?.total)}
      ${statuses.map((name) => tile(name, t('status.' + name, name), counts?.statuses[name]))}
    </div>
  `;
}

// localTime converts an ISO time to the value of a datetime-local input.
function localTime(iso) {
  const at = new Date(iso);
  if (Number.isNaN(at.getTime())) return '';
  return new Date(at - at.getTimezoneOffset() * minute).toISOString().slice(0, 16);
}

// PeriodFilter keeps custom times in UTC, so that a shared link means the same in every time zone.
function PeriodFilter({ filter, setFilter }) {
  const range = filter.range ?? (filter.since || filter.until ? 'custom' : '');
  const chooseRange = (next) =>
    setFilter({ range: next, since: next === 'custom' ? periodOf(filter).since : '', until: '' });
  const timeField = (name) => html`
    <label>
      ${t('jobs.' + name)}
      <input
        type="datetime-local"
        name=${name}
        max="9999-12-31T23:59"
        defaultValue=${localTime(filter[name])}
        onChange=${({ target }) => setFilter({ range: 'custom', [name]: new Date(target.value).toJSON() })}
      />
    </label>
  `;
  const ranges = [...Object.keys(rangeMinutes), 'custom'].map((name) => [
    name,
    t('jobs.range.' + name),
  ]);
  return html`
    <${Choice} label=${t('created')} of=${ranges} value=${range} set=${chooseRange} />
    ${range === 'custom' && ['since', 'until'].map(timeField)}
  `;
}

/**
 * JobTable lists jobs.
 * @param {{ rows?: object[], none: string, brief?: boolean }} props brief omits the user column.
 */
export function JobTable({ rows, none, brief }) {
  const head = [
    t('job'),
    t('status'),
    t('progress'),
    ...(brief ? [] : [t('user')]),
    t('created'),
    { label: t('jobs.duration'), numeric: true },
  ];
  const cellsOf = (job) => [
    html`
      <span class="what">
        ${
          job.preview_url
            ? html`
                <${Thumbnail} job=${job.job_id} small />
              `
            : html`
                <span class="thumbnail small"></span>
              `
        }
        <span>
          ${link('jobs', job.job_id)}
          <small>${job.preset}</small>
        </span>
      </span>
    `,
    html`
      <${Badge} of=${job.status} />
    `,
    html`
      <${Progress} of=${job.progress} />
      ${
        job.error &&
        html`
          <small class="long clamp" title=${job.error}>${job.error}</small>
        `
      }
    `,
    ...(brief ? [] : [link('users', job.user_id)]),
    html`
      <${When} at=${job.created_at} />
    `,
    hasEnded(job)
      ? duration(jobSeconds(job))
      : html`
          <span class="tone-quiet">${duration(jobSeconds(job))} ${t('jobs.sofar')}</span>
        `,
  ];
  return html`
    <div class="job-table">
      <${Table}
        caption=${t('jobs')}
        none=${rows ? none : t('loading')}
        head=${head}
        rows=${(rows || []).map((job) => ({ key: job.job_id, cells: cellsOf(job) }))}
      />
    </div>
  `;
}
