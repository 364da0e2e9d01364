// Numbers, times and names as people read them.

import { isNumber } from './json.js';

/** 12,345: making an Intl.NumberFormat takes longer than everything else that is done before the first picture. @param {number | import('./json.js').Exact} n */
const whole = (n) => String(typeof n === 'number' ? Math.round(n) : n).replace(/\B(?=(\d{3})+$)/g, ',');

/** @type {Intl.DateTimeFormat | undefined} */
let clock;

/** @param {number | null | undefined} n */
export const count = (n) => (isNumber(n) ? whole(n) : '–');

/** A number a second. What does not flow is no number, so that what flows is seen. @param {number | null | undefined} n */
export function rate(n) {
  if (!n || n < 0.05) return '';
  return `${n < 10 ? n.toFixed(1) : whole(n)}/s`;
}

/** @param {number | null | undefined} n */
export function bytes(n) {
  if (typeof n !== 'number') return '–';
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  let left = n;
  for (; Math.abs(left) >= 1024 && unit < units.length - 1; unit++) left /= 1024;
  return `${unit > 0 && left < 100 ? left.toFixed(1) : whole(left)} ${units[unit]}`;
}

/** @param {number | null | undefined} n */
export const milliseconds = (n) => (typeof n !== 'number' ? '–' : n >= 1000 ? `${(n / 1000).toFixed(1)} s` : `${n < 10 ? Number(n.toPrecision(2)) : whole(n)} ms`);

/** @param {number} seconds */
export function duration(seconds) {
  const parts = /** @type {[number, string][]} */ ([[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']]);
  const first = parts.findIndex(([size]) => seconds >= size);
  if (first < 0) return seconds > 0 ? `${Math.round(seconds * 1000)} ms` : '0 s';
  const [size, unit] = parts[first];
  const next = parts[first + 1];
  const rest = next ? Math.floor((seconds % size) / next[0]) : 0;
  return `${Math.floor(seconds / size)} ${unit}${rest > 0 ? ` ${rest} ${next[1]}` : ''}`;
}

/** @param {number | null | undefined} ms since the epoch */
export function time(ms) {
  clock ??= new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });
  if (!ms) return '–';
  return Math.abs(Number(ms)) < 8e15 ? clock.format(ms) : String(ms); // no calendar goes further
}

/** A time that a client has set. Many use another unit than seconds: what cannot be seconds is shown as it is. @param {any} seconds since the epoch */
export const timestamp = (seconds) => (typeof seconds === 'number' && Math.abs(seconds) < 1e11 ? time(seconds * 1000) : value(seconds));

/** A value of a header or an argument. @param {unknown} value */
export const value = (value) => (typeof value === 'string' || isNumber(value) ? String(value) : JSON.stringify(value) ?? '');

/** Arguments in a line. @param {Record<string, unknown>} [table] */
export const inLine = (table = {}) => Object.entries(table).map(([name, v]) => `${name}=${value(v)}`).join(' ');

/** One of many, or many. @param {number} n @param {string} one @param {string} [many] */
export const counted = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/**
 * Marks what cannot be seen in a name: controls, and what turns the direction of text.
 * @param {unknown} name of any type, if a client has chosen it
 */
export function visible(name) {
  // eslint-disable-next-line no-control-regex
  return value(name).replace(/[\u0000-\u001f\u007f-\u009f\u00ad\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g, (c) => `‹${c.codePointAt(0)?.toString(16).padStart(4, '0')}›`);
}
