import { html } from '/admin/lib/preact-htm.js';
import { change, get } from '/admin/api.js';
import { t } from '/admin/words.js';
import {
  Act,
  Badge,
  Failure,
  Search,
  Table,
  When,
  numeric,
  query,
  useFilter,
  usePages,
} from '/admin/parts.js';

export function Workers({ may }) {
  const [f, set] = useFilter();
  const { value, error, again, buttons } = usePages(
    async (cursor) => {
      const p = await get(
        '/admin/workers' + query({ search: f.search?.trim(), cursor, limit: 50, count: true }),
      );
      return { rows: p.workers, next: p.next_cursor, total: p.total ?? 0 };
    },
    [f.search],
  );
  const rows = value?.rows || [];
  const say = (w, verb) =>
    change('POST', `/admin/workers/${encodeURIComponent(w.worker_id)}/${verb}`).finally(again);
  return html`
    <h1>${t('workers')}</h1>
    <${Failure} error=${error} />
    <${Search} hint=${t('workers.search')} f=${f} set=${set}>
      <span>${rows.length} ${t('shownof')} ${value?.total ?? '–'}</span>
    <//>
    <${Table}
      caption=${t('workers')}
      none=${value ? (f.search ? t('jobs.nomatch') : t('workers.none')) : t('loading')}
      head=${[t('worker'), t('state'), t('loaded'), numeric('inwork'), numeric('workers.done'), numeric('fails'), numeric('lost'), t('lastgrant'), '']}
      rows=${rows.map((w) => ({
        key: w.worker_id,
        cells: [
          html`
            <span class="id">${w.worker_id}</span>
            ${' '}
            <small>${w.gpu}</small>
          `,
          html`
            <${Badge} of=${w.state === 'active' && w.silent_s ? 'silent' : w.state} />
            ${' '}
            <small>${w.why}</small>
          `,
          w.loaded.join(', ') || '–',
          w.items,
          w.done,
          html`
            <span class=${w.failed > 0 && 'failed'}>${w.failed}</span>
          `,
          w.lost,
          html`
            <${When} at=${w.last_grant} />
          `,
          w.state === 'active'
            ? html`
                <${Act}
                  label=${t('drain')}
                  ask=${t('drain.ask')}
                  disabled=${!may.operate}
                  act=${() => say(w, 'drain')}
                />
              `
            : html`
                <${Act}
                  label=${t('resume')}
                  ask=${t('wresume.ask')}
                  disabled=${!may.operate}
                  act=${() => say(w, 'resume')}
                />
              `,
        ],
      }))}
    />
    ${buttons}
  `;
}
