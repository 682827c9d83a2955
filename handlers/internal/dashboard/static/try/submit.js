// Submits a job through the app routes, as a test user.
import { Refused, Unreachable, call, change, csrfToken } from '/admin/api.js';
import { costOf, filesOf, requestOf } from '/admin/try/draft.js';

const parallelUploads = 3;
const maxAttempts = 4;

/**
 * submit creates a job, uploads its files and confirms them, which queues the job. If a step after
 * the creation fails, it cancels the job, so that the test user keeps its credits and its job slot.
 *
 * @param {import('./draft.js').Preset} preset
 * @param {import('./draft.js').Draft} draft
 * @param {{onCreated: (job: string) => void, onProgress: (fraction: number) => void,
 *   signal: AbortSignal}} options
 */
export async function submit(preset, draft, { onCreated, onProgress, signal }) {
  const credits = costOf(preset, draft).total;
  const { token } = await change('POST', '/admin/test-users', { plan: draft.plan, credits });
  const ticket = await postAsUser(token, '/jobs', requestOf(preset, draft));
  onCreated(ticket.job_id);
  if (ticket.status !== 'created') return;
  try {
    await uploadAll(ticket, preset, draft, onProgress, signal);
    await postAsUser(token, `/jobs/${ticket.job_id}/confirm-upload`);
  } catch (error) {
    // If this fails too, the page still shows the job with its Cancel button.
    await call('POST', `/admin/jobs/${ticket.job_id}/cancel`).catch(() => {});
    throw error;
  }
}

async function uploadAll(ticket, preset, draft, onProgress, signal) {
  const uploads = ticket.presigned_urls.map(({ name = preset.inputs[0].name, idx }, position) => ({
    path: `/admin/jobs/${ticket.job_id}/inputs/${position}`,
    field: `inputs.${name}.${idx}`,
    file: filesOf(draft, name)[idx],
  }));
  const total = uploads.reduce((sum, { file }) => sum + file.size, 0);
  const failed = new AbortController();
  const stop = AbortSignal.any([signal, failed.signal]);
  let sent = 0;
  const uploadRemaining = async () => {
    while (uploads.length > 0) {
      const upload = uploads.shift();
      let counted = 0;
      const count = (bytes) => {
        sent += bytes - counted;
        counted = bytes;
        onProgress(sent / total);
      };
      await withRetries(() => put(upload, count, stop));
    }
  };
  try {
    await Promise.all(Array.from({ length: parallelUploads }, uploadRemaining));
  } finally {
    failed.abort();
  }
}

// put uses XMLHttpRequest, because fetch does not report the progress of an upload.
function put({ path, field, file }, onBytes, signal) {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open('PUT', path);
    request.responseType = 'json';
    request.setRequestHeader('X-Stoker-CSRF', csrfToken());
    request.upload.onprogress = (event) => onBytes(event.loaded);
    request.onerror = () => reject(new Unreachable());
    request.onabort = () => reject(signal.reason);
    request.onload = () => {
      if (request.status === 200) return resolve();
      const error = new Refused(request.status, request.response?.error);
      error.fields = error.fields.map(({ reason }) => ({ field, reason }));
      reject(error);
    };
    signal.addEventListener('abort', () => request.abort());
    request.send(file);
  });
}

function postAsUser(token, path, body) {
  const headers = {
    Authorization: 'Bearer ' + token,
    'Content-Type': 'application/json',
    'Idempotency-Key': crypto.getRandomValues(new Uint32Array(4)).join('-'),
  };
  return withRetries(async () => {
    const response = await fetch(path, { method: 'POST', headers, body }).catch(() => {
      throw new Unreachable();
    });
    const envelope = await response.json().catch(() => null); // a proxy's error page is not JSON
    if (!envelope?.success) throw new Refused(response.status, envelope?.error);
    return envelope.data;
  });
}

async function withRetries(send) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await send();
    } catch (error) {
      const transient = error instanceof Unreachable || [502, 503, 504].includes(error.status);
      if (!transient || attempt === maxAttempts) throw error;
      await new Promise((resume) => setTimeout(resume, 150 * 2 ** attempt));
    }
  }
}
