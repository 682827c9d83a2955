// Form controls. Each shows `value`, calls `set` with a new one, and puts `attributes` on its input.
import { html, useRef, useState } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { keyOf } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import {
  formatValue,
  joinQuantity,
  magnitude,
  parseValue,
  splitQuantity,
  unitsOf,
} from '/admin/config/values.js';

// useTyped keeps what was typed for as long as it means the value, so that "1." can become "1.5".
function useTyped(value, formatted) {
  const [typed, setTyped] = useState(null);
  const isCurrent = typed && JSON.stringify(typed.value) === JSON.stringify(value);
  return [isCurrent ? typed.shown : formatted, (shown, value) => setTyped({ shown, value })];
}

/**
 * A text field for a string, a number or JSON.
 * @param {{value: any, set: Function, type: string, required?: boolean, multiline?: boolean,
 *   attributes: object}} props
 */
export function TextInput({ value, set, type, required, multiline, attributes }) {
  const { readOnly } = useEditor();
  const [text, remember] = useTyped(value, formatValue(value, type));
  const hasHadLines = useRef(false); // an input element would drop the line breaks
  hasHadLines.current ||= text.includes('\n');
  const onInput = (event) => {
    const next = parseValue(event.target.value, type, { required });
    remember(event.target.value, next);
    set(next);
  };
  const shared = { ...attributes, value: text, readOnly, onInput, autocomplete: 'off' };
  if (multiline || hasHadLines.current)
    return html`
      <textarea rows="2" ...${shared}></textarea>
    `;
  return html`
    <input type="text" autocapitalize="off" ...${shared} />
  `;
}

/**
 * An amount and a unit for a duration or a size. An amount that equals `original` keeps its text.
 * @param {{value: any, set: Function, type: string, original?: string, fallback?: string,
 *   label: string, attributes: object}} props `fallback` is the default, such as "30d".
 */
export function Quantity({ value, set, type, original, fallback, label, attributes }) {
  const { readOnly } = useEditor();
  const hint = splitQuantity(fallback, type);
  const usualUnit = hint.unit ?? (type === 'size' ? 'MiB' : 'm');
  const [{ amount, unit }, remember] = useTyped(value, {
    unit: usualUnit,
    ...splitQuantity(value, type),
  });
  const update = (amount, unit) => {
    const joined = joinQuantity(amount, unit, type);
    const total = magnitude(joined, type);
    const next = total !== undefined && total === magnitude(original, type) ? original : joined;
    remember({ amount, unit }, next);
    set(next);
  };
  return html`
    <div class="config-row">
      <input
        type="text"
        inputmode="decimal"
        autocomplete="off"
        ...${attributes}
        placeholder=${unit === usualUnit ? hint.amount : ''}
        value=${amount}
        readonly=${readOnly}
        onInput=${(event) => update(event.target.value, unit)}
      />
      <select
        name=${attributes.name + ':unit'}
        aria-label=${`${label}: ${t('config.unit')}`}
        value=${unit}
        disabled=${readOnly}
        onChange=${(event) => update(amount, event.target.value)}
      >
        ${unitsOf(type).map(
          (name) => html`
            <option value=${name}>${t('config.unit.' + name, name)}</option>
          `,
        )}
      </select>
    </div>
  `;
}

/**
 * One of several JSON values. A value that is not among the options stays visible.
 * @param {{value: any, set: Function, options: any[], none?: string, attributes: object}} props
 *   `none` labels the option for no value.
 */
export function Select({ value, set, options, none, attributes }) {
  const { readOnly } = useEditor();
  const idOf = (option) => JSON.stringify(option) ?? '';
  const all = new Map([...(none ? [undefined] : []), ...options, value].map((o) => [idOf(o), o]));
  return html`
    <select
      ...${attributes}
      value=${idOf(value)}
      disabled=${readOnly}
      onChange=${(event) => set(all.get(event.target.value))}
    >
      ${[...all].map(
        ([id, option]) => html`
          <option value=${id}>${id ? formatValue(option, 'string') : none}</option>
        `,
      )}
    </select>
  `;
}

/** @param {{value?: boolean, set: Function, attributes: object}} props */
export function Checkbox({ value, set, attributes }) {
  const { readOnly } = useEditor();
  return html`
    <input
      type="checkbox"
      ...${attributes}
      checked=${!!value}
      disabled=${readOnly}
      onChange=${(event) => set(event.target.checked)}
    />
  `;
}

/**
 * Any number of strings out of a set. The selected ones keep their original order.
 * @param {{value?: string[], set: Function, options: string[], original?: string[],
 *   attributes: object}} props
 */
export function Checkboxes({ value = [], set, options, original = [], attributes }) {
  const toggle = (option, checked) =>
    set(
      [...new Set([...original, ...value, option])].filter((other) =>
        other === option ? checked : value.includes(other),
      ),
    );
  return html`
    <div class="config-checks">
      ${[...new Set([...options, ...value])].map(
        (option) => html`
          <label key=${option} class="config-check">
            <${Checkbox}
              value=${value.includes(option)}
              set=${(checked) => toggle(option, checked)}
              attributes=${{ name: `${attributes.name}:${option}` }}
            />
            ${option}
          </label>
        `,
      )}
    </div>
  `;
}

/**
 * The buttons that move or remove one element of a list. Without `move`, it has no order.
 * @param {{name: string, index?: number, length?: number, move?: Function, remove?: Function}} props
 */
export function RowButtons({ name, index, length, move, remove }) {
  if (useEditor().readOnly) return null;
  const button = (action, symbol, onClick, disabled) => {
    const label = t('config.' + action).replace('{name}', () => name);
    return html`
      <button
        type="button"
        class=${'config-icon ' + action}
        title=${label}
        aria-label=${label}
        disabled=${disabled}
        onClick=${onClick}
      >
        ${symbol}
      </button>
    `;
  };
  // Rows are keyed by position, so the focus has to follow the element to its new row.
  const moveTo = (to) => (event) => {
    const row = event.currentTarget.closest('ol').children[to];
    const isDownward = to > index ? to < length - 1 : to === 0;
    row.querySelector(isDownward ? '.config-icon.down' : '.config-icon.up').focus();
    move(to);
  };
  return html`
    <span class="config-row-buttons">
      ${move && button('up', '↑', moveTo(index - 1), index === 0)}
      ${move && button('down', '↓', moveTo(index + 1), index === length - 1)}
      ${remove && button('remove', '✕', remove)}
    </span>
  `;
}

/** @type {(list: any[], a: number, b: number) => any[]} */
export const swapped = (list, a, b) => list.with(a, list[b]).with(b, list[a]);

/**
 * An ordered list of plain values. With `options`, each is one of them.
 * @param {{value?: any[], set: Function, type: string, options?: any[], label: string,
 *   path: import('./document.js').Path, attributes: object}} props
 */
export function ValueList({ value = [], set, type, options, label, path, attributes }) {
  const editor = useEditor();
  const blank = parseValue('', type, { required: true });
  const unused = options?.filter((option) => !value.includes(option));
  const add = () => {
    set([...value, options ? unused[0] : blank]);
    editor.reveal([...path, value.length]);
  };
  const row = (item, i) => {
    const name = `${label} ${i + 1}`;
    const key = `${attributes.name}[${i}]`;
    const invalid = editor.errors.some((error) => keyOf(error.path) === key);
    return html`
      <li key=${i} class="config-row" data-key=${key}>
        <${options ? Select : TextInput}
          value=${item}
          type=${type}
          options=${options}
          required
          set=${(next) => set(value.with(i, next))}
          attributes=${{ name: key, 'aria-label': name, 'aria-invalid': invalid }}
        />
        <${RowButtons}
          name=${formatValue(item, type) || name}
          index=${i}
          length=${value.length}
          move=${(to) => set(swapped(value, i, to))}
          remove=${() => set(value.toSpliced(i, 1))}
        />
      </li>
    `;
  };
  return html`
    ${
      value.length > 0
        ? html`
            <ol class="config-values">
              ${value.map(row)}
            </ol>
          `
        : html`
            <p class="config-empty">${t('config.empty')}</p>
          `
    }
    ${
      !editor.readOnly &&
      html`
        <button
          type="button"
          class="config-add"
          disabled=${unused?.length === 0}
          aria-label=${`${t('config.add.value')}: ${label}`}
          onClick=${add}
        >
          ${t('config.add.value')}
        </button>
      `
    }
  `;
}
