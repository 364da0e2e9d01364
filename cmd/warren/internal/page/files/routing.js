// Which bindings a message selects, worked out here for whoever asks why a message did not arrive. The broker decides anew for each message.

import { get, path } from './api.js';
import { parse } from './json.js';

/** @typedef {import('./api.js').Json} Json */

/**
 * The exchanges of a vhost. Each has `alternate`: its alternate exchange, by its arguments or else by its policy.
 * @param {string} vhost @param {string} columns what else is wanted of them @param {AbortSignal} signal
 * @returns {Promise<Json[]>}
 */
export async function exchangesOf(vhost, columns, signal) {
  /** @type {Json[]} */
  const exchanges = await get(path('exchanges', vhost), { columns: `name,type,arguments,policy,${columns}` }, signal);
  /** @type {Json[]} */
  const policies = exchanges.some(({ policy }) => policy) ? await get(path('policies', vhost), null, signal) : [];
  const byName = new Map(policies.map(({ name, definition }) => [name, definition]));
  return exchanges.map((x) => ({ ...x, alternate: x.arguments?.['alternate-exchange'] ?? byName.get(x.policy)?.['alternate-exchange'] }));
}

/** How an exchange routes. @param {Json} exchange @returns {string} */
export const routingOf = (exchange) => (exchange.type === 'x-delayed-message' ? exchange.arguments?.['x-delayed-type'] : exchange.type);

/**
 * Whether a topic pattern lets a key through: * is one word, # any number of them.
 * @param {string} pattern
 * @param {string} key
 */
export function topicMatches(pattern, key) {
  const split = (/** @type {string} */ text) => (text === '' ? [] : text.split('.'));
  const words = split(key);
  // which numbers of words the pattern can have used up so far
  let reached = new Set([0]);
  for (const part of split(pattern)) {
    /** @type {Set<number>} */
    const next = new Set();
    for (const at of reached) {
      if (part === '#') for (let to = at; to <= words.length; to++) next.add(to);
      else if (at < words.length && (part === '*' || part === words[at])) next.add(at + 1);
    }
    reached = next;
  }
  return reached.has(words.length);
}

/** A value as it is compared. 1.0 is 1 here, as in what was read from the API. @param {unknown} value */
const compared = (value) => JSON.stringify(parse(JSON.stringify(value)));

/** @param {Json} wanted the arguments of a binding @param {Json} headers */
function headersMatch(wanted, headers) {
  const mode = wanted['x-match'] ?? 'all';
  const checked = Object.entries(wanted).filter(([name]) => name !== 'x-match' && (mode.endsWith('-with-x') || !name.startsWith('x-')));
  const fits = (/** @type {[string, unknown]} */ [name, value]) => name in headers && (value === null || compared(headers[name]) === compared(value));
  return mode.startsWith('any') ? checked.some(fits) : checked.every(fits);
}

/**
 * Whether a message goes along a binding. Null: that is the exchange's secret, because it depends on more than the message.
 * @param {Json} exchange
 * @param {Json} binding
 * @param {string} key
 * @param {Json} headers
 * @returns {boolean | null}
 */
export function selects(exchange, binding, key, headers) {
  switch (routingOf(exchange)) {
    case 'direct': return binding.routing_key === key;
    case 'fanout': return true;
    case 'topic': return topicMatches(binding.routing_key, key);
    case 'headers': return headersMatch(binding.arguments ?? {}, headers);
    default: return null;
  }
}

/**
 * Follows a message through exchanges.
 * @param {Json[]} exchanges of its vhost, from exchangesOf
 * @param {Json[]} bindings of its vhost
 * @param {string} from an exchange
 * @param {string} key
 * @param {Json} headers
 * @returns {{queues: Set<string>, taken: Set<Json>, unsure: boolean, alternate: string[]}}
 */
export function follow(exchanges, bindings, from, key, headers) {
  const queues = /** @type {Set<string>} */ (new Set());
  const taken = /** @type {Set<Json>} */ (new Set());
  const alternate = /** @type {string[]} */ ([]);
  let unsure = false;
  const seen = new Set([from]);
  const waiting = [from];
  for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
    const exchange = exchanges.find((x) => x.name === name);
    if (!exchange) continue;
    const before = taken.size;
    for (const b of bindings.filter(({ source }) => source === name)) {
      const goes = selects(exchange, b, key, headers);
      unsure ||= goes === null;
      if (!goes) continue;
      taken.add(b);
      if (b.destination_type === 'queue') queues.add(b.destination);
      else if (!seen.has(b.destination)) waiting.push(b.destination) && seen.add(b.destination);
    }
    const other = exchange.alternate;
    if (taken.size === before && typeof other === 'string' && !seen.has(other)) {
      alternate.push(other);
      seen.add(other);
      waiting.push(other);
    }
  }
  return { queues, taken, unsure, alternate };
}
