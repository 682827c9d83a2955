// The Configuration page: an editor for stoker.app.toml, and the history of its versions.
import { html, useLayoutEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { Failure, useFilter, usePoll } from '/admin/parts.js';
import { keyOf } from '/admin/config/document.js';
import { EditorContext, useDraft } from '/admin/config/draft.js';
import { Group } from '/admin/config/group.js';
import { History } from '/admin/config/history.js';
import { Navigation, Summary } from '/admin/config/navigation.js';
import { Conflict, DraftBar, ErrorSummary } from '/admin/config/review.js';
import { sections } from '/admin/config/schema.js';
import { loadActive } from '/admin/config/server.js';
import { nodeAt } from '/admin/config/tree.js';
import '/admin/words/config.js';

// focusSetting moves the focus to a path, or to its nearest parent that the page shows.
function focusSetting(path) {
  for (let length = path.length; length > 0; length--) {
    const key = CSS.escape(keyOf(path.slice(0, length)));
    const element = document.querySelector(`[data-key="${key}"]`);
    if (!element) continue;
    const control =
      element.querySelector('input, select, textarea') ?? element.querySelector('button');
    control?.focus({ preventScroll: true });
    (control ?? element).scrollIntoView({ block: 'center' });
    return;
  }
}

// reviewOnEnter makes Enter in a text field act like the Review button.
function reviewOnEnter(event) {
  if (event.key !== 'Enter' || event.isComposing || event.defaultPrevented) return;
  if (!event.target.matches('input[type=text]')) return;
  event.preventDefault();
  document.getElementById('config-review')?.click();
}

function Editor({ active, readOnly, refresh }) {
  const editor = useDraft(active, readOnly);
  const [filter] = useFilter();
  const [deployed, setDeployed] = useState(null);
  const section = sections.find(({ id }) => id === filter.section);
  useLayoutEffect(() => {
    document
      .querySelector('.config-side [aria-current]')
      ?.scrollIntoView({ block: 'nearest', inline: 'center' });
    scrollTo(0, 0);
  }, [section]);
  useLayoutEffect(() => {
    if (editor.focus) focusSetting(editor.focus);
  }, [editor.focus]);
  const onDeployed = async (result) => {
    await refresh();
    setDeployed(result);
  };
  const hasDraft = editor.changes.length > 0;
  const outcome =
    deployed?.version === active.version &&
    !hasDraft &&
    t(deployed.changed ? 'config.deployed' : 'config.unchanged').replace(
      '{version}',
      deployed.version,
    );
  return html`
    <${EditorContext.Provider} value=${editor}>
      <div class="config">
        <${Navigation} current=${section} />
        <div class="config-content">
          <div role="status">
            ${
              outcome &&
              html`
                <p class="well">${outcome}</p>
              `
            }
          </div>
          <${Conflict} active=${active} />
          <${ErrorSummary} />
          ${
            section
              ? html`
                  <div key=${section.id} onKeyDown=${reviewOnEnter}>
                    ${section.tables.map(
                      (name) => html`
                        <${Group} key=${name} node=${nodeAt([name])} path=${[name]} />
                      `,
                    )}
                  </div>
                `
              : html`
                  <${Summary} settings=${active.settings} />
                  <${History}
                    activeVersion=${active.version}
                    readOnly=${readOnly}
                    onDeployed=${onDeployed}
                  />
                `
          }
          ${
            hasDraft &&
            html`
              <${DraftBar} refresh=${refresh} onDeployed=${onDeployed} />
            `
          }
        </div>
      </div>
    <//>
  `;
}

/** @param {{may: {admin: boolean}}} props */
export function Config({ may }) {
  const [active, setActive] = useState(null);
  const newest = useRef(0);
  // A slow response must not replace a newer version, and an unchanged one needs no new objects.
  const load = async () => {
    const loaded = await loadActive();
    if (loaded.version <= newest.current) return;
    newest.current = loaded.version;
    setActive(loaded);
  };
  const poll = usePoll(load, 5000, []);
  const refresh = () => load().catch(poll.again); // which reports the error
  return html`
    <h1>
      ${t('config')}${' '}${
        active &&
        html`
          <small>${t('version')} ${active.version}</small>
        `
      }
    </h1>
    <${Failure} error=${poll.error} />
    ${
      active
        ? html`
            <${Editor} active=${active} readOnly=${!may.admin} refresh=${refresh} />
          `
        : !poll.error &&
          html`
            <p>${t('loading')}</p>
          `
    }
  `;
}
