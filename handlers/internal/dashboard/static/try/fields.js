// The fields of the Try it form.
import { html, useEffect, useRef, useState } from '/admin/lib/preact-htm.js';
import { counted, t } from '/admin/words.js';
import { bytes } from '/admin/parts.js';
import { choicesOf, isRequired, isShared, surchargeOf, textOf } from '/admin/try/draft.js';

const maxSliderSpan = 10000;
const maxSingleLine = 100; // characters
const thumbnailWidth = 112;

/**
 * Field lays out a label, a control, its help and its errors.
 * @param {{id: string, label: any, hint?: string, help?: string, errors?: string[],
 *   control: (attributes: object) => any}} props
 */
export function Field({ id, label, hint, help, errors = [], control }) {
  const attributes = {
    id,
    name: id,
    'aria-describedby': id + ':help',
    'aria-invalid': errors.length > 0 ? 'true' : null,
  };
  return html`
    <div class="try-field">
      <label for=${id}>
        <strong>${label}</strong>
        ${
          hint &&
          html`
            <span>${hint}</span>
          `
        }
      </label>
      ${control(attributes)}
      <div id=${id + ':help'}>
        ${
          help &&
          html`
            <small>${help}</small>
          `
        }
        ${errors.map(
          (reason) => html`
            <p class="try-error">${reason}</p>
          `,
        )}
      </div>
    </div>
  `;
}

/** @param {{options: [string, string][], value: string, set: (value: string) => void}} props */
export const Select = ({ options, value, set, ...attributes }) => html`
  <select ...${attributes} value=${value} onChange=${(event) => set(event.target.value)}>
    ${options.map(
      ([key, label]) => html`
        <option value=${key}>${label}</option>
      `,
    )}
  </select>
`;

/** @param {{name: string, param: any, text: string, set: Function, errors: string[]}} props */
export function ParamField({ name, param, text, set, errors }) {
  const onInput = (event) => set(event.target.value);
  const control = (attributes) => {
    if (choicesOf(param))
      return html`
        <${Select} ...${attributes} options=${optionsOf(param)} value=${text} set=${set} />
      `;
    if (param.type === 'json')
      return html`
        <textarea
          ...${attributes}
          class="id"
          rows="2"
          spellcheck=${false}
          value=${text}
          onInput=${onInput}
        />
      `;
    if (param.type === 'string' && !(param.max_length <= maxSingleLine))
      return html`
        <textarea ...${attributes} rows="3" value=${text} onInput=${onInput} />
      `;
    const span = param.max - param.min;
    return html`
      <div class="try-row">
        ${
          span > 0 &&
          span <= maxSliderSpan &&
          html`
            <input
              type="range"
              aria-label=${name}
              min=${param.min}
              max=${param.max}
              step=${param.type === 'integer' ? 1 : 10 ** Math.floor(Math.log10(span) - 2)}
              value=${text || param.min}
              onInput=${onInput}
            />
          `
        }
        <input
          ...${attributes}
          type="text"
          autocomplete="off"
          placeholder=${param.type === 'string' ? null : textOf(param, param.default)}
          value=${text}
          onInput=${onInput}
        />
      </div>
    `;
  };
  return html`
    <${Field}
      id=${'params.' + name}
      label=${name}
      hint=${hintOf(param)}
      help=${param.description}
      errors=${errors}
      control=${control}
    />
  `;
}

function optionsOf(param) {
  const options = choicesOf(param).map((choice) => {
    const text = textOf(param, choice);
    const label = param.type === 'string' ? choice : text;
    const surcharge = surchargeOf(param, text);
    return [text, surcharge > 0 ? `${label} (+${surcharge})` : label];
  });
  return param.default == null ? [['', t('try.unset')], ...options] : options;
}

function hintOf(param) {
  const parts = [param.type];
  if (param.min != null) parts.push(`≥ ${JSON.stringify(param.min)}`);
  if (param.max != null) parts.push(`≤ ${JSON.stringify(param.max)}`);
  if (param.max_length) parts.push(counted('try.maxlength', param.max_length));
  if (param.default == null) parts.push(t(isRequired(param) ? 'try.required' : 'try.optional'));
  return parts.join(' · ');
}

/**
 * FileField chooses the files of one input, with a file picker or by drag and drop.
 * @param {{input: any, files: File[], set: (files: File[]) => void, maxSize?: string,
 *   errors: string[]}} props
 */
export function FileField({ input, files, set, maxSize, errors }) {
  const [dragging, setDragging] = useState(false);
  const add = (more) => set([...files, ...more]);
  const onChange = (event) => {
    add(event.target.files);
    event.target.value = ''; // the same file can be chosen again
  };
  const onDragOver = (event) => {
    event.preventDefault();
    setDragging(true);
  };
  const onDrop = (event) => {
    event.preventDefault();
    setDragging(false);
    add(event.dataTransfer.files);
  };
  const count = isShared(input)
    ? t('try.input.shared').replace('{min}', input.min).replace('{max}', input.max)
    : t('try.input.item');
  const control = (attributes) => html`
    <div
      class="try-drop ${dragging ? 'dragging' : ''}"
      onDragOver=${onDragOver}
      onDragLeave=${() => setDragging(false)}
      onDrop=${onDrop}
    >
      <input
        ...${attributes}
        type="file"
        accept="image/*,.heic,.heif"
        multiple
        onChange=${onChange}
      />
      <span aria-hidden="true">${t('try.drop')}</span>
    </div>
    ${
      files.length > 0 &&
      html`
        <ol class="try-files">
          ${files.map(
            (file, index) => html`
              <li>
                <${LocalThumbnail} file=${file} />
                <span title=${file.name}>${file.name}</span>
                <small>${bytes(file.size)}</small>
                <button
                  type="button"
                  aria-label=${`${t('try.remove')} ${file.name}`}
                  onClick=${() => set(files.toSpliced(index, 1))}
                >
                  ×
                </button>
              </li>
            `,
          )}
        </ol>
      `
    }
  `;
  return html`
    <${Field}
      id=${'inputs.' + input.name}
      label=${input.name}
      hint=${maxSize ? `${count} · ≤ ${maxSize}` : count}
      help=${input.description}
      errors=${errors}
      control=${control}
    />
  `;
}

// Files are decoded one at a time, so that at most one full-size image is in memory.
let decoding = Promise.resolve();

// LocalThumbnail draws on a canvas, because the content security policy allows no blob: URLs.
function LocalThumbnail({ file }) {
  const canvas = useRef(null);
  useEffect(() => {
    let current = true;
    const draw = async () => {
      if (!current) return;
      // A format that the browser cannot decode leaves the thumbnail empty.
      const bitmap = await createImageBitmap(file, {
        resizeWidth: thumbnailWidth,
        resizeQuality: 'medium',
      }).catch(() => null);
      if (current) canvas.current?.getContext('bitmaprenderer').transferFromImageBitmap(bitmap);
    };
    decoding = decoding.then(draw);
    return () => (current = false);
  }, [file]);
  return html`
    <canvas ref=${canvas} aria-hidden="true" />
  `;
}

// The actions of the sample worker. Other workers define their own.
const sampleActions = ['recolor', 'tone', 'texture', 'remove'];

/**
 * ConceptFields edits the concepts to change and the ones to protect.
 * @param {{preset: any, draft: any, update: Function, errorsAt: (field: string) => string[]}} props
 */
export function ConceptFields({ preset, draft, update, errorsAt }) {
  const { concepts, protect } = draft;
  const unused = preset.concepts.filter((name) => !concepts.some((row) => row.name === name));
  const edit = (index, change) =>
    update({ concepts: concepts.with(index, { ...concepts[index], ...change }) });
  const add = () => update({ concepts: [...concepts, { name: unused[0], action: '', value: '' }] });
  const toggle = (name, checked) =>
    update({ protect: checked ? [...protect, name] : protect.filter((other) => other !== name) });
  const errors = (field) =>
    errorsAt(field).map(
      (reason) => html`
        <p class="try-error">${reason}</p>
      `,
    );
  return html`
    <fieldset class="try-field">
      <legend>${t('try.concepts')}</legend>
      ${concepts.map(
        ({ name, action, value }, index) => html`
          <div class="try-concept">
            <${Select}
              aria-label=${t('try.concept')}
              options=${[name, ...unused].map((option) => [option, option])}
              value=${name}
              set=${(chosen) => edit(index, { name: chosen })}
            />
            <input
              name=${`concepts.${name}.action`}
              list="try-actions"
              aria-label=${`${name}: ${t('action')}`}
              placeholder=${t('action')}
              aria-invalid=${errorsAt('concepts.' + name).length > 0 ? 'true' : null}
              value=${action}
              onInput=${(event) => edit(index, { action: event.target.value })}
            />
            <input
              name=${`concepts.${name}.value`}
              aria-label=${`${name}: ${t('try.value')}`}
              placeholder=${t('try.value')}
              value=${value}
              onInput=${(event) => edit(index, { value: event.target.value })}
            />
            <button
              type="button"
              disabled=${concepts.length === 1}
              aria-label=${`${t('try.remove')} ${name}`}
              onClick=${() => update({ concepts: concepts.toSpliced(index, 1) })}
            >
              ×
            </button>
          </div>
          ${errors('concepts.' + name)}
        `,
      )}
      <datalist id="try-actions">
        ${sampleActions.map(
          (action) => html`
            <option value=${action} />
          `,
        )}
      </datalist>
      <small>${t('try.concepts.help')}</small>
      ${
        unused.length > 0 &&
        html`
          <button type="button" class="link" onClick=${add}>${t('try.concept.add')}</button>
        `
      }
      <details>
        <summary>${t('try.protect')}: ${protect.join(', ') || t('none')}</summary>
        <div class="try-checks">
          ${[...new Set([...preset.protect, ...preset.concepts])].map(
            (name) => html`
              <label>
                <input
                  type="checkbox"
                  checked=${protect.includes(name)}
                  onChange=${(event) => toggle(name, event.target.checked)}
                />
                ${name}
              </label>
            `,
          )}
        </div>
      </details>
      ${errors('protect')}
    </fieldset>
  `;
}
