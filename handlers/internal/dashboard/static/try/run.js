// The progress and the result of one test job.
import { html, useEffect, useState } from '/admin/lib/preact-htm.js';
import { change, get, getExact } from '/admin/api.js';
import { t } from '/admin/words.js';
import { duration, percent } from '/admin/format.js';
import { Badge, Failure, Long, bytes, link, usePoll } from '/admin/parts.js';
import { Thumbnail } from '/admin/thumbnail.js';

const steps = ['upload', 'queue', 'run', 'result'];
const stepOfStatus = { created: 0, uploaded: 0, queued: 1, running: 2, done: 4 };
const pollInterval = 500;

const hasEnded = (job) => ['done', 'failed', 'canceled'].includes(job.status);

async function loadRun(path) {
  const { job } = await getExact(path);
  const [pictures, why, progress, log] = await Promise.all([
    job.progress.done > 0 && get(path + '/pictures'),
    !hasEnded(job) && get(path + '/why'),
    job.status === 'running' && get(path + '/progress'),
    hasEnded(job) && job.status !== 'done' && get(path + '/log'),
  ]);
  const jobEvents = (log.lines ?? []).filter((line) => line.event.startsWith('job.'));
  return { job, why, jobEvents, pictures: pictures.pictures ?? [], progress: progress.items ?? [] };
}

/**
 * Run follows a job until it ends.
 * @param {{id: string, upload: {fraction: number, abort: Function} | null, mayCancel: boolean,
 *   again: Function | null, onStatus: (status: string) => void}} props
 */
export function Run({ id, upload, mayCancel, again, onStatus }) {
  const path = '/admin/jobs/' + encodeURIComponent(id);
  const [ended, setEnded] = useState(false);
  const [cancelError, setCancelError] = useState(null);
  const { value, error } = usePoll(() => loadRun(path), ended ? 60000 : pollInterval, [ended]);
  useEffect(() => {
    if (!value) return;
    setEnded(hasEnded(value.job));
    onStatus(value.job.status);
  }, [value?.job.status]);
  if (!value)
    return html`
      <section class="try-panel">
        ${
          error
            ? html`
                <${Failure} error=${error} />
              `
            : t('loading')
        }
      </section>
    `;

  const { job, pictures, progress } = value;
  const cancel = () =>
    upload ? upload.abort() : change('POST', path + '/cancel').catch(setCancelError);
  return html`
    <section class="try-panel try-run" aria-label=${t('job')}>
      <div class="try-head">
        <h2>${link('jobs', job.job_id)}</h2>
        <span role="status"><${Badge} of=${job.status} /></span>
        ${
          hasEnded(job)
            ? html`
                <button key="again" disabled=${!again} onClick=${again}>${t('try.again')}</button>
              `
            : html`
                <button key="cancel" class="danger" disabled=${!mayCancel} onClick=${cancel}>
                  ${t('cancel')}
                </button>
              `
        }
      </div>
      <${Steps} job=${job} jobEvents=${value.jobEvents} />
      <${Failure} error=${error ?? cancelError} />
      <${Status} ...${value} upload=${upload} />
      <ul class="try-items">
        ${job.items
          .filter(
            (item) =>
              ['running', 'done', 'failed'].includes(item.status) || item.errors?.length > 0,
          )
          .map(
            (item) => html`
              <${Item}
                key=${item.idx}
                job=${job}
                item=${item}
                urls=${pictures[item.idx]}
                progress=${progress.find(({ idx }) => idx === item.idx)}
              />
            `,
          )}
      </ul>
      <small>
        ${t('user')}:${' '}${link('users', job.user_id)}${' · '}${t('try.charged').replace('{n}', job.price * job.progress.done)}
      </small>
    </section>
  `;
}

function Steps({ job, jobEvents }) {
  const reached = jobEvents.map((line) => stepOfStatus[line.event.slice('job.'.length)] ?? 0);
  const current = stepOfStatus[job.status] ?? Math.max(0, ...reached);
  const state = (index) => {
    if (index === current) return hasEnded(job) ? job.status : 'running';
    return index < current ? 'done' : '';
  };
  return html`
    <ol class="try-steps">
      ${steps.map(
        (step, index) => html`
          <li class=${state(index)} aria-current=${index === current ? 'step' : null}>
            ${t('try.step.' + step)}
          </li>
        `,
      )}
    </ol>
  `;
}

// Status explains what the job is waiting for, or why it has ended without a result.
function Status({ job, why, jobEvents, upload }) {
  if (job.status === 'created')
    return upload
      ? html`
          <${Progress} label=${t('try.uploading')} fraction=${upload.fraction} />
        `
      : html`
          <p>${t('try.interrupted')}</p>
        `;
  if (hasEnded(job)) {
    const detail = jobEvents.at(-1)?.detail;
    return detail
      ? html`
          <p class="reason">${detail}</p>
        `
      : null;
  }
  if (!job.items.some((item) => item.status === 'pending')) return null;
  const facts = [
    why.position > 0 && `${t('position')}: ${why.position}`,
    why.eta_s != null && `${t('eta')}: ${duration(why.eta_s)}`,
  ];
  return html`
    <p class="reason">
      ${why.reason}
      <small>${facts.filter(Boolean).join(' · ')}</small>
    </p>
  `;
}

const Progress = ({ label, fraction }) => html`
  <p class="try-progress">
    <span>${label}</span>
    <span>${percent(Math.floor(fraction * 100) / 100)}</span>
    <progress max="1" value=${fraction} aria-label=${label} />
  </p>
`;

function Item({ job, item, urls, progress }) {
  const failure = item.status !== 'done' && (item.error || item.errors?.at(-1));
  return html`
    <li>
      <p>
        <strong>${t('item')}${' '}${item.idx}</strong>
        ${' '}
        <${Badge} of=${item.status} />
        ${
          item.attempt > 1 &&
          html`
            ${' '}
            <small>${t('try.attempt').replace('{n}', item.attempt)}</small>
          `
        }
      </p>
      ${
        item.status === 'running' &&
        html`
          <${Progress}
            label=${progress?.stage || t('progress')}
            fraction=${(progress?.percent ?? 0) / 100}
          />
        `
      }
      ${
        failure &&
        html`
          <p class="try-error"><${Long} text=${failure} most=${400} /></p>
        `
      }
      ${(urls?.files ?? []).map(
        (file) => html`
          <${Output} key=${file.name} job=${job} file=${file} item=${item} urls=${urls} />
        `,
      )}
      ${
        item.result &&
        html`
          <pre>${JSON.stringify(item.result, null, 2)}</pre>
        `
      }
    </li>
  `;
}

// Output shows a thumbnail of an image. The browser loads an original only through the link.
function Output({ job, item, file, urls }) {
  // A preview can expire before its output.
  const hasPreview = file.key === item.output_key && Boolean(urls.preview_url);
  const isImage = file.content_type.startsWith('image/');
  return html`
    <figure>
      ${
        (hasPreview || isImage) &&
        html`
          <${Thumbnail}
            job=${job.job_id}
            item=${item.idx}
            file=${hasPreview ? item.preview_key : file.key}
            alt=${file.name}
          />
        `
      }
      <figcaption>
        <a href=${file.url} download target="_blank" rel="noopener">
          ${t('try.download')}${' '}${file.name}
        </a>
        ${' '}
        <small>
          ${[file.content_type, file.size > 0 && bytes(file.size)].filter(Boolean).join(' · ')}
        </small>
      </figcaption>
    </figure>
  `;
}
