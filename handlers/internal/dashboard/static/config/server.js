// The settings API. Its max_output is limits.max_output in stoker.app.toml, and the page follows
// the file.
import { call, change, exactIntegers, getExact } from '/admin/api.js';
import { setIn } from '/admin/config/document.js';

/** @typedef {{version: number, author: string, by: string, settings: object}} Version */

const fromWire = ({ max_output, ...settings }) =>
  setIn(settings, ['limits', 'max_output'], max_output);

const toWire = (settings) => ({
  ...setIn(settings, ['limits', 'max_output'], undefined),
  max_output: settings.limits.max_output,
});

async function load(path) {
  const version = await getExact(path);
  return { ...version, settings: fromWire(version.settings) };
}

/** @type {() => Promise<Version>} */
export const loadActive = () => load('/admin/settings');

const versions = new Map();

/**
 * Returns the settings of a version. They never change, so each is requested once.
 * @type {(version: number) => Promise<object>}
 */
export function settingsOf(version) {
  if (!versions.has(version)) {
    const request = load('/admin/settings/versions/' + version).then((v) => v.settings);
    request.catch(() => versions.delete(version));
    versions.set(version, request);
  }
  return versions.get(version);
}

/**
 * Validates settings, and returns them and the active ones as the server would store them.
 * @type {(settings: object, base: number) => Promise<{before: object, after: object}>}
 */
export async function check(settings, base) {
  const body = { settings: toWire(settings), base };
  const result = await call('POST', '/admin/settings/check', body, undefined, exactIntegers);
  return { before: fromWire(result.before), after: fromWire(result.after) };
}

/** @type {(settings: object, base: number, message: string) => Promise<{version: number}>} */
export const deploy = (settings, base, message) =>
  change('POST', '/admin/settings', { settings: toWire(settings), base, message });

/** @type {(to: number, base: number, message: string) => Promise<{version: number}>} */
export const rollBack = (to, base, message) =>
  change('POST', '/admin/settings/rollback', { to, base, message });
