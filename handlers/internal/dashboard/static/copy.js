// Copies text to the clipboard.
import { html, useRef, useState } from '/admin/lib/preact-htm.js';
import { t } from '/admin/words.js';

/**
 * copyTextOf copies the text of an element, and reports whether that succeeded. If it did not, the
 * text stays selected.
 * @param {HTMLElement} element
 */
export async function copyTextOf(element) {
  getSelection().selectAllChildren(element);
  // The Clipboard API is missing on plain HTTP, and its permission can be denied.
  const done = await navigator.clipboard?.writeText(element.textContent).then(
    () => true,
    () => false,
  );
  return done || document.execCommand('copy');
}

/**
 * IDHeading is the title of a job's or a user's page, with a button that copies the ID.
 * @param {{ id: string, children: any }} props
 */
export function IDHeading({ id, children }) {
  const text = useRef(null);
  const [copied, setCopied] = useState(false);
  return html`
    <div class="id-heading">
      <h1>
        <span class="id" ref=${text}>${id}</span>
        ${' '}${children}
      </h1>
      <button
        type="button"
        class="link"
        aria-live="polite"
        onClick=${async () => setCopied(await copyTextOf(text.current))}
        onBlur=${() => setCopied(false)}
      >
        ${t(copied ? 'copied' : 'copy.id')}
      </button>
    </div>
  `;
}
