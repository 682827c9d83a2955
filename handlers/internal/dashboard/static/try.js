// The Try it page runs a preset as a test user. The address holds the preset and the job.
import { html, useEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import { get, getExact } from '/admin/api.js';
import { t } from '/admin/words.js';
import { Badge, Failure, When, query, useFilter, usePoll } from '/admin/parts.js';
import { APICalls, WorkerStatus } from '/admin/try/commands.js';
import { draftOfJob, newDraft, presetsOf, problemsOf } from '/admin/try/draft.js';
import { Field, Select } from '/admin/try/fields.js';
import { Form } from '/admin/try/form.js';
import { Run } from '/admin/try/run.js';
import { submit } from '/admin/try/submit.js';
import '/admin/words/try.js';

/** @param {{may: {operate: boolean, admin: boolean}}} props */
export function Try({ may }) {
  const [address, setAddress] = useFilter();
  // Polled, because `stoker dev` deploys the app configuration whenever it is saved.
  const { value, error } = usePoll(() => getExact('/admin/settings'), 3000, []);
  const presets = value ? presetsOf(value.settings) : [];
  const preset = presets.find(({ id }) => id === address.preset) ?? presets[0];
  const chooser =
    preset &&
    html`
      <${Field}
        id="preset"
        label=${t('preset')}
        help=${preset.description}
        control=${(attributes) => html`
          <${Select}
            ...${attributes}
            options=${presets.map(({ id, name }) => [id, `${name} (${id})`])}
            value=${preset.id}
            set=${(id) => setAddress({ preset: id, job: '' })}
          />
        `}
      />
    `;
  return html`
    <h1>${t('try')}</h1>
    <p class="try-intro">${t(may.admin ? 'try.intro' : 'try.scope')}</p>
    <${Failure} error=${error} />
    ${
      !value &&
      !error &&
      html`
        <p>${t('loading')}</p>
      `
    }
    ${
      value &&
      !preset &&
      html`
        <p><a href="#/config">${t('try.nopresets')}</a></p>
      `
    }
    ${
      preset &&
      html`
        <${Workbench}
          preset=${preset}
          settings=${value.settings}
          chooser=${chooser}
          may=${may}
          job=${address.job}
        />
      `
    }
  `;
}

function Workbench({ preset, settings, chooser, may, job }) {
  const [drafts, setDrafts] = useState(new Map()); // by preset
  const [failure, setFailure] = useState(null); // { preset, error }
  const [submission, setSubmission] = useState(null); // { job, fraction, abort }
  const [status, setStatus] = useState('');
  const submitted = useRef('');
  const results = useRef(null);

  // A deploy can remove the plan that the draft names.
  const stored = drafts.get(preset.id) ?? newDraft(preset);
  const draft = preset.plans.includes(stored.plan) ? stored : { ...stored, plan: preset.plans[0] };
  const setDraft = (next) => setDrafts((all) => new Map(all).set(preset.id, next));

  // Fill the form from a job that it has not just submitted, as after a reload.
  useEffect(() => {
    if (!job || job === submitted.current) return;
    let current = true;
    const restore = async () => {
      const { job: earlier } = await getExact('/admin/jobs/' + encodeURIComponent(job));
      const { plan } = await get(`/admin/users/${encodeURIComponent(earlier.user_id)}?limit=1`);
      if (!current || earlier.preset !== preset.id) return;
      submitted.current = '';
      setFailure(null);
      setDraft(draftOfJob(preset, earlier, plan));
    };
    restore().catch(() => {}); // Run reports a job that cannot be loaded
    return () => (current = false);
  }, [job]);

  const run = async () => {
    const fields = problemsOf(preset, draft, settings.plans[draft.plan]?.max_items);
    setFailure(fields.length > 0 ? { preset: preset.id, error: { fields } } : null);
    if (fields.length > 0) return;
    const controller = new AbortController();
    const onCreated = (id) => {
      submitted.current = id;
      setSubmission((state) => ({ ...state, job: id }));
      if (!results.current) return; // the operator has left the page
      location.replace('#/try' + query({ preset: preset.id, job: id }));
      results.current.scrollIntoView({ block: 'nearest' });
    };
    const onProgress = (fraction) => setSubmission((state) => state && { ...state, fraction });
    setSubmission({ fraction: 0, abort: () => controller.abort() });
    try {
      await submit(preset, draft, { onCreated, onProgress, signal: controller.signal });
    } catch (error) {
      if (!controller.signal.aborted) setFailure({ preset: preset.id, error });
    }
    setSubmission(null);
  };
  const mayRun = may.admin && !submission;

  return html`
    <div class="try">
      <div class="try-panel">
        ${chooser}
        <${Form}
          preset=${preset}
          draft=${draft}
          settings=${settings}
          update=${(change) => setDraft({ ...draft, ...change })}
          error=${failure?.preset === preset.id ? failure.error : null}
          disabled=${!mayRun}
          run=${run}
        />
      </div>
      <div class="try-results" ref=${results}>
        <${WorkerStatus} preset=${preset} />
        ${
          job
            ? html`
                <${Run}
                  key=${job}
                  id=${job}
                  upload=${submission?.job === job ? submission : null}
                  mayCancel=${may.operate}
                  again=${mayRun ? run : null}
                  onStatus=${setStatus}
                />
              `
            : html`
                <p class="try-panel try-empty">${t('try.empty')}</p>
              `
        }
        <${APICalls} preset=${preset} draft=${draft} />
        <${RecentRuns} job=${job} status=${status} />
      </div>
    </div>
  `;
}

function RecentRuns({ job: shown, status }) {
  const jobs = usePoll(() => get('/admin/jobs?prefix=u_test_&limit=5'), 0, [shown, status]).value
    ?.jobs;
  if (!jobs?.length) return null;
  return html`
    <section class="try-panel">
      <h2>${t('try.recent')}</h2>
      <ul class="try-recent">
        ${jobs.map(
          (job) => html`
            <li key=${job.job_id}>
              <a
                href=${'#/try' + query({ preset: job.preset, job: job.job_id })}
                aria-current=${job.job_id === shown ? 'true' : null}
              >
                ${job.preset}
              </a>
              <small><${When} at=${job.created_at} /></small>
              <${Badge} of=${job.status} />
            </li>
          `,
        )}
      </ul>
    </section>
  `;
}
