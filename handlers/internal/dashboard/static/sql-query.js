// Reads the response of POST /admin/sql, which has one JSON value per line.
import { stream } from '/admin/api.js';
import { t } from '/admin/words.js';

// A result can be far larger than a browser tab can hold.
const maxCharacters = 32e6;

/** @typedef {string | { number: string } | { base64: string } | null} Value */

// Numbers keep their source text, because JavaScript rounds 64-bit integers.
const keepDigits = (_, value, context) =>
  typeof value === 'number' ? { number: context?.source ?? String(value) } : value;

/**
 * cellText returns a value as text. A blob is shown in Base64.
 * @param {Value} value
 */
export const cellText = (value) => value?.number ?? value?.base64 ?? value ?? '';

async function readText(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  const read = () => reader.read().catch(() => ({ done: true })); // runQuery reports the missing end
  let text = '';
  for (let chunk = await read(); !chunk.done; chunk = await read()) {
    text += chunk.value;
    if (text.length > maxCharacters) {
      await reader.cancel();
      throw new Error(t('sql.toolarge'));
    }
  }
  return text;
}

/**
 * runQuery returns a complete result or throws.
 * @param {string} sql
 * @param {{ timeout?: number, signal?: AbortSignal }} [options] The timeout is in seconds.
 * @returns {Promise<{ columns: string[], rows: Value[][], end: object }>}
 */
export async function runQuery(sql, { timeout, signal } = {}) {
  const text = await readText(
    await stream('POST', '/admin/sql', { sql, timeout_s: timeout }, signal),
  );
  const lines = text.split('\n').slice(0, -1); // only complete lines
  const { end, error } = JSON.parse(lines.pop() ?? '{}');
  if (!end) throw new Error(error?.message ?? t('sql.interrupted'));
  const { columns } = JSON.parse(lines.shift());
  return { columns, rows: lines.map((line) => JSON.parse(line, keepDigits)), end };
}
