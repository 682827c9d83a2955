import { html, useState } from '/admin/lib/preact-htm.js';
import { change, get } from '/admin/api.js';
import { t } from '/admin/words.js';
import {
  Act,
  Card,
  Failure,
  Long,
  Table,
  When,
  link,
  numeric,
  span,
  usePoll,
  useSettings,
} from '/admin/parts.js';

export function Queue({ may }) {
  const { value: q, error, again } = usePoll(() => get('/admin/queue'), 2000, []);
  const { presets } = useSettings();
  if (!q)
    return html`
      <h1>${t('queue')}</h1>
      <${Failure} error=${error} />
      ${
        !error &&
        html`
          <p>${t('loading')}</p>
        `
      }
    `;
  const sum = (of) => of.reduce((n, c) => n + c.depth, 0),
    all = q.paused.includes('*');
  const turn = (preset, off, name) => html`
    <${Act}
      label=${off ? t('resume' + name) : t('pause' + name)}
      ask=${(name ? '' : preset + ': ') + (off ? t('resume.ask') : t(`pause${name}.ask`))}
      disabled=${!may.operate}
      act=${() => change('POST', '/admin/queue/' + (off ? 'resume' : 'pause'), { preset }).finally(again)}
    />
  `;
  const rows = [
    ...new Set([
      ...presets,
      ...q.classes.map((c) => c.preset),
      ...q.paused.filter((p) => p !== '*'),
    ]),
  ]
    .sort()
    .map((preset) => {
      const of = q.classes.filter((c) => c.preset === preset && c.depth > 0),
        off = q.paused.includes(preset);
      return {
        key: preset,
        cells: [
          html`
            ${preset}${' '}${
              (off || all) &&
              html`
                <span class="badge pending">${t('paused')}</span>
              `
            }
          `,
          html`
            ${sum(of)}${' '}
            <small>
              ${of.length > 0 && `(${of.map((c) => `${c.class}: ${c.depth}`).join(', ')})`}
            </small>
          `,
          q.retrying[preset] || 0,
          of.length ? span(Math.max(...of.map((c) => c.oldest_s))) : '–',
          turn(preset, off, ''),
        ],
      };
    });
  return html`
    <h1>${t('queue')}</h1>
    <${Failure} error=${error} />
    <dl class="cards">
      <${Card} name=${t('ready')}>${sum(q.classes)}<//>
      <${Card} name=${t('retrying')}>${Object.values(q.retrying).reduce((a, b) => a + b, 0)}<//>
      <${Card} name=${t('leases')} page="workers">${q.leases}<//>
      <${Card} name=${t('waiting')} page="workers">${q.waiting_workers}<//>
      <${Card} name=${t('grants')}>
        ${Math.round(q.grants_per_s * 10) / 10}${' '}
        <small>${t('per.second')}</small>
      <//>
    </dl>
    <${Table}
      caption=${t('queue')}
      none=${t('queue.none')}
      head=${[t('preset'), t('depth'), numeric('retrying'), numeric('oldest'), '']}
      rows=${rows}
    />
    <p class="buttons">${turn('*', all, '.all')}</p>
    <${Dead} may=${may} />
  `;
}

// ofAll does something to one job of a group after the other, and says how far it came if one refuses.
async function ofAll(jobs, act) {
  const answers = [];
  for (const job of jobs) {
    try {
      answers.push(await act(job));
    } catch (e) {
      throw Object.assign(e, {
        message: `${answers.length} / ${jobs.length}. ${job}: ${e.message}`,
      });
    }
  }
  return answers;
}

const few = 5;

// Dead shows what failed too often, what died of the same together.
function Dead({ may }) {
  const { value, error, again } = usePoll(() => get('/admin/queue/dead/groups'), 5000, []);
  const [open, setOpen] = useState('');
  const [made, setMade] = useState([]);
  const send = (jobs, verb) =>
    ofAll(jobs, (job) => change('POST', '/admin/queue/' + verb, { job_id: job })).finally(again);
  return html`
    <h2>${t('dead')}</h2>
    <${Failure} error=${error} />
    <p role="status">
      ${
        made.length > 0 &&
        html`
          ${t('kicked')}${' '}${made.slice(0, few).map(
            (j) => html`
              ${link('jobs', j)}${' '}
            `,
          )}${made.length > few && '…'}
        `
      }
    </p>
    <${Table}
      caption=${t('dead')}
      none=${value ? t('dead.none') : t('loading')}
      head=${[t('lasterror'), numeric('items'), t('preset'), t('at'), '']}
      rows=${(value?.groups || []).map((g) => {
        const key = g.preset + g.error,
          shown = open === key ? g.jobs : g.jobs.slice(0, 2);
        return {
          key,
          cells: [
            html`
              <${Long} text=${g.error} />
              ${' '}
              <small class="long">
                ${shown.map(
                  (j) => html`
                    ${link('jobs', j)}${' '}
                  `,
                )}${
                  g.jobs.length > shown.length &&
                  html`
                    <button class="link" onClick=${() => setOpen(key)}>
                      ${t('alljobs')} (${g.jobs.length})
                    </button>
                  `
                }
              </small>
            `,
            g.items,
            g.preset,
            html`
              <${When} at=${g.newest_at} />
            `,
            html`
              <${Act}
                label=${t('retry')}
                ask=${`${t('kick.ask')} (${g.items})`}
                disabled=${!may.operate}
                act=${() => send(g.jobs, 'kick').then((a) => setMade(a.map((k) => k.job_id)))}
              />
              <${Act}
                label=${t('drop')}
                ask=${`${t('drop.ask')} (${g.items})`}
                danger
                disabled=${!may.operate}
                act=${() => send(g.jobs, 'drop')}
              />
            `,
          ],
        };
      })}
    />
  `;
}
