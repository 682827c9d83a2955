// The SQL console: runs one read-only statement through POST /admin/sql.
import { html, useEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import { saveCSV } from '/admin/csv.js';
import { duration, number } from '/admin/format.js';
import { Failure, Long, Table } from '/admin/parts.js';
import { marked } from '/admin/problems.js';
import { cellText, runQuery } from '/admin/sql-query.js';
import { t } from '/admin/words.js';
import '/admin/words/sql.js';

const pageSize = 100;
const timeouts = [10, 30, 60]; // seconds, from the server's default to its maximum
const maxRecent = 10;

const examples = {
  status: 'SELECT status, count(*) AS jobs\nFROM jobs_log\nGROUP BY status',
  failed:
    "SELECT job_id, user_id, error\nFROM jobs_log\nWHERE status = 'failed' AND created_at > datetime('now', '-1 day')",
  spenders:
    "SELECT user_id, -sum(amount) AS spent\nFROM billing_events\nWHERE type IN ('debit', 'refund') AND created_at > datetime('now', '-7 days')\nGROUP BY user_id\nORDER BY spent DESC\nLIMIT 20",
  queue:
    'SELECT preset, count(*) AS items, min(ready_since) AS oldest\nFROM queue\nGROUP BY preset',
};

// Statements survive a visit to another page. They are not stored, because they can contain user data.
let lastStatement = examples.status;
let recent = []; // newest first
addEventListener('logout', () => {
  lastStatement = examples.status;
  recent = [];
});

function cell(value) {
  if (value === null)
    return html`
      <small>NULL</small>
    `;
  const text = cellText(value);
  return text.length > 60
    ? html`
        <${Long} text=${text} />
      `
    : text;
}

function Result({ result: { columns, rows, end } }) {
  const [start, setStart] = useState(0);
  const isNumeric = (column) =>
    rows.every((row) => row[column] === null || row[column].number !== undefined);
  const summary = [
    `${t('sql.rows')}: ${number(rows.length)}`,
    `${t('sql.read')}: ${number(end.rows_read)}`,
    duration(end.took_ms / 1000),
  ];
  const save = () => saveCSV('query.csv', [columns, ...rows.map((row) => row.map(cellText))]);
  return html`
    <p class="buttons summary">
      <span role="status">${summary.join(' · ')}</span>
      <button onClick=${save}>${t('sql.csv')}</button>
    </p>
    ${
      end.truncated &&
      html`
        <p class="tone-warn">${marked(t('sql.truncated'))}</p>
      `
    }
    <${Table}
      caption=${t('sql.result')}
      none=${t('sql.empty')}
      head=${columns.map((name, i) => ({ label: name || `#${i + 1}`, numeric: isNumeric(i) }))}
      rows=${rows.slice(start, start + pageSize).map((row, i) => ({ key: start + i, cells: row.map(cell) }))}
    />
    ${
      rows.length > pageSize &&
      html`
        <p class="pager summary">
          <span>${number(start + 1)}–${number(Math.min(start + pageSize, rows.length))}</span>
          <button disabled=${start === 0} onClick=${() => setStart(start - pageSize)}>
            ${t('sql.previous')}
          </button>
          <button
            disabled=${start + pageSize >= rows.length}
            onClick=${() => setStart(start + pageSize)}
          >
            ${t('sql.next')}
          </button>
        </p>
      `
    }
  `;
}

async function loadTables() {
  const { rows } = await runQuery(
    'SELECT table_name, table_about, column_name, type, about FROM schema ORDER BY table_name, position',
  );
  const tables = new Map();
  for (const [table, about, name, type, help] of rows) {
    if (!tables.has(table)) tables.set(table, { name: table, about, columns: [] });
    tables.get(table).columns.push({ name, type, help });
  }
  return [...tables.values()];
}

// Schema loads only when it is opened, because every statement is recorded in the audit log.
function Schema({ choose }) {
  const [{ tables, error }, set] = useState({});
  const load = (event) => {
    if (!event.target.open || tables) return;
    loadTables().then(
      (tables) => set({ tables }),
      (error) => set({ error }),
    );
  };
  const describe = (table) => html`
    <details key=${table.name}>
      <summary><code>${table.name}</code></summary>
      <p><small>${marked(table.about ?? '')}</small></p>
      <button class="link" onClick=${() => choose(`SELECT *\nFROM ${table.name}\nLIMIT 100`)}>
        ${t('sql.select')}
      </button>
      <ul>
        ${table.columns.map(
          (column) => html`
            <li>
              <code>${column.name}</code>
              ${' '}
              <small>
                ${column.type.toLowerCase()}${
                  column.help &&
                  html`
                    . ${marked(column.help)}
                  `
                }
              </small>
            </li>
          `,
        )}
      </ul>
    </details>
  `;
  return html`
    <details class="schema" onToggle=${load}>
      <summary>${t('sql.tables')}</summary>
      <${Failure} error=${error} />
      ${tables ? tables.map(describe) : !error && t('loading')}
    </details>
  `;
}

const Recent = ({ choose }) =>
  recent.length > 0 &&
  html`
    <h2>${t('sql.recent')}</h2>
    ${recent.map(
      (text) => html`
        <button key=${text} class="link example recent" title=${text} onClick=${() => choose(text)}>
          ${text}
        </button>
      `,
    )}
  `;

/** SQL is the console page. */
export function SQL() {
  const [statement, setStatement] = useState(lastStatement);
  const [{ running, result, error }, set] = useState({});
  const [timeout, chooseTimeout] = useState(timeouts[0]);
  const request = useRef(null);
  useEffect(() => () => request.current?.abort(), []);
  const edit = (text) => {
    lastStatement = text;
    setStatement(text);
  };
  const run = async (text) => {
    edit(text);
    recent = [...new Set([text, ...recent])].slice(0, maxRecent);
    request.current?.abort();
    request.current = new AbortController();
    const { signal } = request.current;
    set({ running: true });
    const outcome = await runQuery(text, { timeout, signal }).then(
      (result) => ({ result }),
      (error) => ({ error }),
    );
    if (!signal.aborted) set(outcome);
  };
  const cancel = () => {
    request.current.abort();
    set({});
  };
  const submit = (event) => {
    event.preventDefault();
    run(statement);
  };
  const runOnShortcut = (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey))
      event.target.form.requestSubmit();
  };
  return html`
    <h1>${t('sql')}</h1>
    <div class="console">
      <div>
        <form onSubmit=${submit}>
          <label>
            ${t('sql.help')}
            <textarea
              name="sql"
              rows="7"
              required
              spellcheck=${false}
              autocapitalize="off"
              autocomplete="off"
              value=${statement}
              onInput=${(event) => edit(event.target.value)}
              onKeyDown=${runOnShortcut}
            ></textarea>
          </label>
          <p class="buttons summary">
            <button class="main" disabled=${running}>
              ${t(running ? 'sql.running' : 'sql.run')}
            </button>
            ${
              running &&
              html`
                <button type="button" onClick=${cancel}>${t('cancel')}</button>
              `
            }
            <small class="wide">
              <kbd>Ctrl</kbd>
              +
              <kbd>Enter</kbd>
            </small>
            <label class="timeout">
              ${t('sql.timeout')}
              <select
                name="timeout"
                onChange=${(event) => chooseTimeout(Number(event.target.value))}
              >
                ${timeouts.map(
                  (seconds) => html`
                    <option value=${seconds} selected=${seconds === timeout}>${seconds} s</option>
                  `,
                )}
              </select>
            </label>
          </p>
        </form>
        <${Failure} error=${error} />
        ${
          result &&
          html`
            <${Result} result=${result} />
          `
        }
      </div>
      <div>
        <h2>${t('sql.examples')}</h2>
        ${Object.entries(examples).map(
          ([name, text]) => html`
            <button class="link example" onClick=${() => run(text)}>
              ${t('sql.example.' + name)}
            </button>
          `,
        )}
        <${Recent} choose=${edit} />
        <${Schema} choose=${run} />
      </div>
    </div>
  `;
}
