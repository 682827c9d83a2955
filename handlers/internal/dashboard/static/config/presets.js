// The editors for a preset's parameters and inputs, whose fields depend on one another.
import { html } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';
import { Checkbox, Select, TextInput, ValueList } from '/admin/config/controls.js';
import { Invalid, getIn, keyOf, setIn } from '/admin/config/document.js';
import { useEditor } from '/admin/config/draft.js';
import { Field, Frame } from '/admin/config/field.js';
import { localized, unitOf } from '/admin/config/tree.js';
import { formatValue, parseValue } from '/admin/config/values.js';

/** @typedef {import('./field.js').Place} Place */

// The types to which a constraint applies. The other fields apply to all types.
const typesWith = {
  min: ['integer', 'number'],
  max: ['integer', 'number'],
  max_length: ['string'],
  choices: ['string', 'integer', 'number', 'json'],
};
const applies = (name, type) => typesWith[name]?.includes(type) ?? true;

// withType converts the choices and the default to another type, and drops the constraints that
// do not apply to it.
function withType(param, type) {
  const convert = (value) => {
    const text = formatValue(value, 'string');
    const parsed = parseValue(text, type, { required: true });
    return type === 'json' && parsed instanceof Invalid ? text : parsed;
  };
  const next = Object.fromEntries(Object.entries(param).filter(([name]) => applies(name, type)));
  if (next.choices) next.choices = next.choices.map(convert);
  if (next.default !== undefined) next.default = convert(next.default);
  return { ...next, type };
}

// closedValues returns all values that a parameter accepts, or [] if it accepts any of its type.
function closedValues({ type, choices = [] }) {
  if (type === 'boolean' && choices.length === 0) return [true, false];
  return choices.filter((choice) => !(choice instanceof Invalid));
}

function Choices({ node, path, param }) {
  const editor = useEditor();
  const control = (attributes) => html`
    <${ValueList}
      value=${param.choices}
      type=${param.type}
      path=${path}
      label=${localized(node.label)}
      attributes=${attributes}
      set=${(choices) => editor.set(path, choices.length ? choices : undefined)}
    />
  `;
  return html`
    <${Frame} node=${node} path=${path} group>${control}<//>
  `;
}

function DefaultValue({ node, path, param }) {
  const editor = useEditor();
  const set = (value) => editor.set(path, value);
  const options = closedValues(param);
  // For a string, an empty field is ambiguous: the checkbox selects "" instead of no default.
  const emptyString =
    param.type === 'string' &&
    !param.default &&
    html`
      <label class="config-check">
        <${Checkbox}
          value=${param.default === ''}
          set=${(on) => set(on ? '' : undefined)}
          attributes=${{ name: keyOf(path) + ':empty' }}
        />
        ${t('config.default.empty')}
      </label>
    `;
  const setText = (value) => set(value === '' && param.default !== '' ? undefined : value);
  const control = (attributes) =>
    options.length > 0
      ? html`
          <${Select}
            value=${param.default}
            set=${set}
            options=${options}
            none=${t('config.unset')}
            attributes=${attributes}
          />
        `
      : html`
          <${TextInput}
            value=${param.default}
            set=${param.type === 'string' ? setText : set}
            type=${param.type}
            multiline=${param.type === 'string' || param.type === 'json'}
            attributes=${attributes}
          />
          ${emptyString}
        `;
  return html`
    <${Frame} node=${node} path=${path}>${control}<//>
  `;
}

// Surcharge has a row for each accepted value, and for each former one that still has a price.
function Surcharge({ node, path, param }) {
  const editor = useEditor();
  const accepted = closedValues(param).map((value) => formatValue(value, param.type));
  const values = [...new Set([...accepted, ...Object.keys(param.surcharge ?? {})])];
  const set = (value, credits) => {
    const next = setIn(param.surcharge, [value], credits);
    editor.set(path, Object.keys(next).length ? next : undefined);
  };
  const row = (value) => html`
    <label key=${value} class="config-row config-surcharge">
      <code>${value}</code>
      <${TextInput}
        type="integer"
        value=${getIn(param.surcharge, [value])}
        set=${(credits) => set(value, credits)}
        attributes=${{ name: keyOf([...path, value]), placeholder: '0' }}
      />
      <span class="config-unit">${unitOf(node, getIn(param.surcharge, [value]))}</span>
    </label>
  `;
  const control = () => values.map(row);
  return html`
    <${Frame} node=${node} path=${path} group>${control}<//>
  `;
}

const parameterFields = { choices: Choices, default: DefaultValue, surcharge: Surcharge };

/** @param {Place} props */
export function Parameter({ node, path }) {
  const editor = useEditor();
  const param = getIn(editor.settings, path);
  const setType = (type) => type !== param.type && editor.set(path, withType(param, type));
  const shown = node.children.filter(({ name }) => applies(name, param.type) || name in param);
  return html`
    <div class="config-grid">
      ${shown.map(
        (child) => html`
          <${parameterFields[child.name] ?? Field}
            key=${child.name}
            node=${child}
            path=${[...path, child.name]}
            param=${param}
            onChange=${child.name === 'type' ? setType : null}
          />
        `,
      )}
    </div>
  `;
}

/**
 * Only an input that all items share has a number of files.
 * @param {Place} props
 */
export function Input({ node, path }) {
  const editor = useEditor();
  const input = getIn(editor.settings, path);
  const { min, max, ...perItem } = input;
  const setPer = (per) => editor.set(path, { ...(per === 'job' ? input : perItem), per });
  const shown = node.children.filter(
    ({ name }) => input.per === 'job' || !['min', 'max'].includes(name),
  );
  return html`
    <div class="config-grid">
      ${shown.map(
        (child) => html`
          <${Field}
            key=${child.name}
            node=${child}
            path=${[...path, child.name]}
            onChange=${child.name === 'per' ? setPer : null}
          />
        `,
      )}
    </div>
  `;
}
