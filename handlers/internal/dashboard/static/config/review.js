// The steps from a draft to a deploy: validation, the conflict check and the preview.
import { html, useLayoutEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import { get } from '/admin/api.js';
import { t } from '/admin/words.js';
import { Act, Failure } from '/admin/parts.js';
import { Difference } from '/admin/config/difference.js';
import { compare, findInvalid, keyOf, merge } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import { Prose } from '/admin/config/field.js';
import { check, deploy } from '/admin/config/server.js';
import { breadcrumb, pathOfField, roleOf } from '/admin/config/tree.js';

/** Lists the errors of the last review, with links to their fields in any section. */
export function ErrorSummary() {
  const editor = useEditor();
  if (editor.errors.length === 0) return null;
  const item = ({ path, reason }) => html`
    <li>
      ${
        path.length > 0 &&
        html`
          <button type="button" class="link" onClick=${() => editor.reveal(path)}>
            ${breadcrumb(path)}
          </button>
          ${': '}
        `
      }
      <${Prose} text=${reason} />
    </li>
  `;
  return html`
    <div class="config-notice invalid" role="alert">
      <strong>${t('config.errors')}</strong>
      <ul>
        ${editor.errors.map(item)}
      </ul>
    </div>
  `;
}

/**
 * Reports a deploy that happened after the draft was started.
 * @param {{active: import('./server.js').Version}} props
 */
export function Conflict({ active }) {
  const editor = useEditor();
  if (editor.base.version >= active.version) return null;
  const { conflicts } = merge(editor.base.settings, editor.settings, active.settings, roleOf);
  const title = t('config.conflict')
    .replace('{version}', active.version)
    .replace('{author}', () => active.author || active.by);
  return html`
    <div class="config-notice" role="alert" id="config-conflict">
      <strong>${title}</strong>
      <${Difference} before=${editor.base.settings} after=${active.settings} />
      ${
        conflicts.length > 0 &&
        html`
          <p>
            ${t('config.conflict.both')}${' '}
            <code>${conflicts.map(keyOf).join(', ')}</code>
          </p>
        `
      }
      <button type="button" onClick=${editor.rebase}>${t('config.conflict.merge')}</button>
    </div>
  `;
}

// countQueued returns the number of queued items whose preset changes.
async function countQueued({ before, after }) {
  const presets = new Set(compare(before.presets, after.presets).map((change) => change.path[0]));
  if (presets.size === 0) return 0;
  const { classes } = await get('/admin/queue');
  return classes.filter((c) => presets.has(c.preset)).reduce((sum, c) => sum + c.depth, 0);
}

// Enter opens the preview and also confirms it, so a key that is held down would deploy unseen.
function ignoreHeldEnter(event) {
  if (event.key === 'Enter' && event.repeat) event.preventDefault();
}

// Preview deploys exactly the settings that it shows, whatever happens to the draft meanwhile.
function Preview({ preview, onClose, onDeployed }) {
  const dialog = useRef(null);
  const [{ busy, error }, setState] = useState({});
  useLayoutEffect(() => dialog.current.showModal(), []);
  const submit = async (event) => {
    event.preventDefault();
    const message = new FormData(event.target).get('message');
    setState({ busy: true });
    try {
      await onDeployed(await deploy(preview.settings, preview.base, message));
    } catch (error) {
      setState({ error });
    }
  };
  return html`
    <dialog ref=${dialog} aria-label=${t('config.review')} onclose=${onClose}>
      <form onSubmit=${submit} onKeyDown=${ignoreHeldEnter}>
        <h2>${t('config.review')} (${compare(preview.before, preview.after).length})</h2>
        <${Difference} before=${preview.before} after=${preview.after} />
        <p>
          ${t('config.deploy.ask')}${' '}
          ${preview.queued > 0 && t('config.queued').replace('{count}', preview.queued)}
        </p>
        <label>
          ${t('message')}
          <input name="message" maxlength="500" autocomplete="off" autofocus />
        </label>
        <${Failure} error=${error} />
        <p class="buttons">
          <button type="button" onClick=${() => dialog.current.close()}>${t('back')}</button>
          <button class="main" disabled=${busy}>${t('config.deploy')}</button>
        </p>
      </form>
    </dialog>
  `;
}

/**
 * The bar that appears while there are undeployed changes.
 * @param {{refresh: () => Promise<void>, onDeployed: Function}} props
 */
export function DraftBar({ refresh, onDeployed }) {
  const editor = useEditor();
  const [{ busy, error, preview }, setState] = useState({});
  const showErrors = (errors) => {
    editor.showErrors(errors);
    editor.reveal(errors[0].path);
    setState({});
  };
  const review = async () => {
    const { settings } = editor;
    const base = editor.base.version;
    const invalid = findInvalid(settings);
    if (invalid.length > 0) return showErrors(invalid);
    setState({ busy: true });
    try {
      const checked = await check(settings, base);
      editor.showErrors([]);
      setState({ preview: { ...checked, settings, base, queued: await countQueued(checked) } });
    } catch (error) {
      if (error.fields?.length) {
        const locate = ({ field, reason }) => ({ path: pathOfField(field, settings), reason });
        return showErrors(error.fields.map(locate));
      }
      if (error.code !== 'SETTINGS_MOVED') return setState({ error });
      setState({ error: new Error(t('config.conflict.first')) });
      await refresh();
      scrollTo(0, 0);
    }
  };
  // An error is about the draft that was reviewed, and not about a later one.
  useLayoutEffect(() => setState((state) => ({ ...state, error: null })), [editor.settings]);
  const finish = async (result) => {
    await onDeployed(result);
    editor.discard();
  };
  return html`
    <div class="config-bar">
      <${Failure} error=${error} />
      <span role="status">${t('config.undeployed')}: ${editor.changes.length}</span>
      <${Act}
        label=${t('config.discard')}
        ask=${t('config.discard.ask')}
        danger
        act=${editor.discard}
      />
      <button type="button" id="config-review" class="main" disabled=${busy} onClick=${review}>
        ${t('config.review')}
      </button>
      ${
        preview &&
        html`
          <${Preview} preview=${preview} onClose=${() => setState({})} onDeployed=${finish} />
        `
      }
    </div>
  `;
}
