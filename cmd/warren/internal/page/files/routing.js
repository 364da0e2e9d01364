// Which bindings a message selects, worked out here for whoever asks why a message did not arrive. The broker decides anew for each message.

import { get, getBindings, path } from './api.js';
import { isNumber } from './json.js';

/**
 * @typedef {import('./api.js').Json} Json
 *
 * @typedef {object} Route where a message goes
 * @property {Set<string>} queues
 * @property {Set<Json>} taken the bindings that it goes along
 * @property {string[]} unsure exchanges whose choice is not known
 * @property {{of: string, name: string, exists: boolean}[]} alternates those of exchanges that select nothing
 * @property {boolean} readsHeaders it comes to a headers exchange
 */

/** The exchanges that the broker gives no alternate exchange by a policy. */
const unruled = ['', 'amq.rabbitmq.event', 'amq.rabbitmq.log'];

/**
 * The exchanges of a vhost. Each has `alternate`: its alternate exchange, by its arguments or else by its policy. An empty name is none.
 * @param {string} vhost @param {string} columns what else is wanted of them @param {AbortSignal} signal
 * @returns {Promise<Json[]>}
 */
export async function exchangesOf(vhost, columns, signal) {
  /** @type {Json[]} */
  const exchanges = await get(path('exchanges', vhost), { columns: `name,type,arguments,policy,${columns}` }, signal);
  /** @type {Json[]} */
  const policies = exchanges.some(({ policy }) => policy) ? await get(path('policies', vhost), null, signal) : [];
  const byName = new Map(policies.map(({ name, definition }) => [name, definition]));
  const ruled = (/** @type {Json} */ x) => (unruled.includes(x.name) ? undefined : byName.get(x.policy)?.['alternate-exchange']);
  return exchanges.map((x) => ({ ...x, alternate: (x.arguments?.['alternate-exchange'] ?? ruled(x)) || undefined }));
}

/** How an exchange routes. @param {Json} exchange @returns {string} */
export const routingOf = (exchange) => (exchange.type === 'x-delayed-message' ? exchange.arguments?.['x-delayed-type'] : exchange.type);

/**
 * Whether a topic pattern lets a key through: * is one word, # any number of them.
 * @param {string} pattern
 * @param {string} key
 */
function topicMatches(pattern, key) {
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

/** A value as it is compared: 1.00 is 1.0 but not 1, and the fields of a table have no order. @param {any} value @returns {string} */
function compared(value) {
  if (isNumber(value)) return /^-?\d+$/.test(String(value)) ? String(value) : `float ${Number(value)}`;
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  return `${Array.isArray(value) ? 'list' : 'table'} [${Object.keys(value).sort().map((name) => `${JSON.stringify(name)} ${compared(value[name])}`).join()}]`;
}

/** @param {Json} wanted the arguments of a binding @param {Json} headers @returns {boolean | null} */
function headersMatch(wanted, headers) {
  const mode = wanted['x-match'] ?? 'all';
  const checked = Object.entries(wanted).filter(([name]) => name !== 'x-match' && (mode.endsWith('-with-x') || !name.startsWith('x-')));
  const fits = checked.map(([name, value]) => {
    if (!Object.hasOwn(headers, name)) return false;
    // The API writes a void argument, which any value fits, like the text "undefined".
    return compared(headers[name]) === compared(value) || (value === 'undefined' && null);
  });
  const decisive = mode.startsWith('any');
  if (fits.includes(decisive)) return decisive;
  return fits.includes(null) ? null : !decisive;
}

/**
 * Whether a message goes along a binding. Null: that cannot be told here.
 * @param {Json} exchange
 * @param {Json} binding
 * @param {string[]} keys
 * @param {Json} headers
 * @returns {boolean | null}
 */
function selects(exchange, binding, keys, headers) {
  switch (routingOf(exchange)) {
    case 'direct': return keys.includes(binding.routing_key);
    case 'fanout': case 'x-recent-history': return true;
    case 'topic': return keys.some((key) => topicMatches(binding.routing_key, key));
    case 'headers': return headersMatch(binding.arguments ?? {}, headers);
    default: return null;
  }
}

/**
 * The bindings of an exchange. The default exchange has one for each queue: of these, that of the queue which the key names.
 * @param {string} vhost @param {string} name @param {string | null} key @param {AbortSignal} signal @returns {Promise<Json[]>}
 */
export async function bindingsFrom(vhost, name, key, signal) {
  if (name !== '') return getBindings(`${path('exchanges', vhost, name)}/bindings/source`, signal);
  return key ? (await getBindings(`${path('queues', vhost, key)}/bindings`, signal)).filter(({ source }) => source === '') : [];
}

/**
 * Follows a message through exchanges, as the broker's package routing does.
 * @param {Json} first the exchange that it is published to
 * @param {Json[]} bindings of that exchange
 * @param {string} key
 * @param {Json} headers
 * @param {AbortSignal} signal
 * @returns {Promise<Route>}
 */
export async function follow(first, bindings, key, headers, signal) {
  const exchanges = new Map((await exchangesOf(first.vhost, 'vhost', signal)).map((x) => [x.name, x]));
  const keys = [key, ...[headers.CC, headers.BCC].filter(Array.isArray).flat().filter((more) => typeof more === 'string')];
  /** @type {Route} */
  const route = { queues: new Set(), taken: new Set(), unsure: [], alternates: [], readsHeaders: false };
  const reached = new Set([first.name]);
  for (const name of reached) { // it grows meanwhile
    const x = exchanges.get(name);
    if (!x) continue;
    route.readsHeaders ||= routingOf(x) === 'headers';
    const own = name === first.name ? bindings : await bindingsFrom(first.vhost, name, key, signal);
    const goes = own.map((b) => selects(x, b, keys, headers));
    for (const b of own.filter((_, i) => goes[i])) {
      route.taken.add(b);
      (b.destination_type === 'queue' ? route.queues : reached).add(b.destination);
    }
    if (goes.includes(null)) route.unsure.push(name);
    else if (!goes.includes(true) && x.alternate) {
      route.alternates.push({ of: name, name: x.alternate, exists: exchanges.has(x.alternate) });
      reached.add(x.alternate);
    }
  }
  return route;
}
