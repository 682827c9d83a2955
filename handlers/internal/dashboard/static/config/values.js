// Conversions between typed text and the values of settings.
import { exactIntegers } from '/admin/api.js';
import { t } from '/admin/words.js';
import { Invalid } from '/admin/config/document.js';

/**
 * Returns the value that a text means, or an Invalid. No text means undefined, unless a value is
 * required.
 * @type {(text: string, type: string, options?: {required?: boolean}) => any}
 */
export function parseValue(text, type, { required } = {}) {
  if (type === 'string') return text;
  const trimmed = text.trim();
  if (trimmed === '') return required ? new Invalid(text, t('config.invalid.' + type)) : undefined;
  if (type === 'json') {
    try {
      return JSON.parse(trimmed, exactIntegers);
    } catch {
      return new Invalid(text, t('config.invalid.json'));
    }
  }
  const number = Number(trimmed);
  if (type === 'integer' && /^-?\d+$/.test(trimmed) && Number.isSafeInteger(number)) return number;
  if (type === 'number' && /^-?[1-9]\d*$/.test(trimmed) && Number.isFinite(number))
    return JSON.parse(trimmed, exactIntegers); // a 64-bit seed keeps its digits
  if (type === 'number' && Number.isFinite(number)) return number;
  if (type === 'boolean' && /^(true|false)$/.test(trimmed)) return trimmed === 'true';
  return new Invalid(text, t('config.invalid.' + type));
}

/** @type {(value: any, type: string) => string} */
export function formatValue(value, type) {
  if (value instanceof Invalid) return value.text;
  if (value === undefined) return '';
  return typeof value === 'string' && type !== 'json' ? value : JSON.stringify(value);
}

// Quantities are BigInts of nanoseconds or bytes: 100 years of nanoseconds exceed 2⁵³.
const second = 10n ** 9n;
const scales = {
  duration: {
    offered: ['d', 'h', 'm', 's'],
    units: {
      d: 86400n * second,
      h: 3600n * second,
      m: 60n * second,
      s: second,
      ms: 10n ** 6n,
      µs: 1000n,
      ns: 1n,
    },
  },
  size: {
    offered: ['GiB', 'MiB', 'KiB', 'B'],
    units: { GiB: 1n << 30n, MiB: 1n << 20n, KiB: 1n << 10n, B: 1n },
  },
};

/** @type {(type: string) => string[]} */
export const unitsOf = (type) => scales[type].offered;

// multiply returns a decimal number times a unit, or undefined if that is not a whole number.
function multiply(decimal, unit) {
  const [, whole, fraction = ''] = /^(\d*)(?:\.(\d*))?$/.exec(decimal) ?? [];
  if (!unit || !(whole || fraction)) return undefined;
  const scaled = BigInt(whole + fraction) * unit;
  const divisor = 10n ** BigInt(fraction.length);
  return scaled % divisor === 0n ? scaled / divisor : undefined;
}

/**
 * Returns the nanoseconds or bytes of a text such as "1h30m", or undefined for any other value.
 * @type {(text: any, type: string) => bigint | undefined}
 */
export function magnitude(text, type) {
  if (typeof text !== 'string' || !/^([\d.]+[a-zA-Zµ]+)+$/.test(text)) return undefined;
  const terms = [...text.matchAll(/([\d.]+)([^\d.]+)/g)].map(([, decimal, unit]) =>
    multiply(decimal, scales[type].units[unit]),
  );
  return terms.includes(undefined) ? undefined : terms.reduce((sum, term) => sum + term);
}

/**
 * Returns a duration or size in the largest unit that divides it, such as 90 and m for "1h30m".
 * @type {(value: any, type: string) => {amount: string, unit?: string}}
 */
export function splitQuantity(value, type) {
  const total = magnitude(value, type);
  if (total === undefined) return { amount: formatValue(value, 'string') };
  if (total === 0n) return { amount: '0' };
  const { offered, units } = scales[type];
  const unit = offered.find((name) => total % units[name] === 0n);
  if (unit) return { amount: String(total / units[unit]), unit };
  const fraction = String(total % second).padStart(9, '0');
  return { amount: `${total / second}.${fraction.replace(/0+$/, '')}`, unit: 's' };
}

/**
 * Returns the text that the server accepts for an amount of a unit, such as "36h" for 1.5 days.
 * @type {(amount: string, unit: string, type: string) => string | Invalid | undefined}
 */
export function joinQuantity(amount, unit, type) {
  if (amount.trim() === '') return undefined;
  const { offered, units } = scales[type];
  const total = multiply(amount.trim(), units[unit]);
  if (total === undefined) return new Invalid(amount, t('config.invalid.' + type));
  if (total === 0n) return '0' + offered.at(-1);
  const exact = Object.keys(units).find((name) => total % units[name] === 0n);
  return `${total / units[exact]}${exact}`;
}
