// The deployed versions, each with its changes and a rollback.
import { html, useRef, useState } from '/admin/lib/preact-htm.js';
import { get } from '/admin/api.js';
import { t } from '/admin/words.js';
import { Act, Failure, Long, Table, When, query, usePages, usePoll } from '/admin/parts.js';
import { Difference } from '/admin/config/difference.js';
import { compare, keyOf } from '/admin/config/document.js';
import { loadActive, rollBack, settingsOf } from '/admin/config/server.js';

function Changes({ version }) {
  const load = async () =>
    version > 1 ? compare(...(await Promise.all([version - 1, version].map(settingsOf)))) : [];
  const { value, error } = usePoll(load, 0, [version]);
  const [showsAll, setShowsAll] = useState(false);
  const changes = value ?? [];
  const shown = showsAll ? changes : changes.slice(0, 3);
  const line = (c) => html`
    <span>${`${keyOf(c.path)}: ${c.before ?? '–'} → ${c.after ?? '–'}`}</span>
  `;
  return html`
    <${Failure} error=${error} />
    ${
      changes.length > 0 &&
      html`
        <span class="long config-history">
          ${shown.map(line)}
          ${
            shown.length < changes.length &&
            html`
              <button class="link" onClick=${() => setShowsAll(true)}>
                ${`${t('whole')} (${changes.length})`}
              </button>
            `
          }
        </span>
      `
    }
  `;
}

function Rollback({ to, readOnly, onDeployed }) {
  // The rollback is based on the version in its preview, so a deploy in between rejects it.
  const base = useRef(0);
  const preview = async () => {
    const [active, settings] = await Promise.all([loadActive(), settingsOf(to)]);
    base.current = active.version;
    return html`
      <p>${t('config.rollback.ask')}</p>
      <${Difference} before=${active.settings} after=${settings} />
    `;
  };
  return html`
    <${Act}
      label=${`${t('config.rollback')} ${to}`}
      ask=${preview}
      danger
      disabled=${readOnly}
      fields=${[{ name: 'message', label: t('message'), required: false }]}
      act=${({ message }) => rollBack(to, base.current, message).then(onDeployed)}
    />
  `;
}

/** @param {{activeVersion: number, readOnly: boolean, onDeployed: Function}} props */
export function History({ activeVersion, readOnly, onDeployed }) {
  const list = usePages(
    async (cursor) => {
      const page = await get('/admin/settings/versions' + query({ cursor, limit: 10 }));
      return { rows: page.versions, next: page.next_cursor };
    },
    [activeVersion],
  );
  const cells = (v) => [
    html`
      ${v.version}${' '}${
        v.in_force &&
        html`
          <span class="badge done">${t('config.active')}</span>
        `
      }
    `,
    v.deployed_at
      ? html`
          <${When} at=${v.deployed_at} />
        `
      : t('config.first'),
    v.author || v.by,
    html`
      <${Changes} version=${v.version} />
    `,
    html`
      <${Long}
        text=${[v.message, v.rollback_of && `← ${v.rollback_of}`].filter(Boolean).join(' ')}
      />
    `,
    !v.in_force &&
      html`
        <${Rollback} to=${v.version} readOnly=${readOnly} onDeployed=${onDeployed} />
      `,
  ];
  return html`
    <h2>${t('config.history')}</h2>
    <${Failure} error=${list.error} />
    <${Table}
      caption=${t('config.history')}
      none=${t('loading')}
      head=${[t('version'), t('at'), t('config.author'), t('config.changes'), t('message'), '']}
      rows=${(list.value?.rows ?? []).map((v) => ({ key: v.version, cells: cells(v) }))}
    />
    ${list.buttons}
  `;
}
