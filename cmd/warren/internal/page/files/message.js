// Messages: shown as what they are, copied, saved, published.

import { exchangePath, path, send } from './api.js';
import { ask, attempt, copy, note, showMore } from './dialog.js';
import { save } from './download.js';
import { bytes, counted, time, timestamp, visible } from './format.js';
import { indent } from './json.js';
import { button, facts, pairs, tag } from './parts.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** The bytes of a body. @param {Json} m @returns {Uint8Array<ArrayBuffer>} */
export function bodyOf(m) {
  return m.payload_encoding === 'base64' ? Uint8Array.from(atob(m.payload), (c) => c.charCodeAt(0)) : new TextEncoder().encode(m.payload);
}

/** How much is unpacked of a body: a few bytes can be packed gigabytes. */
const unpackedMax = 32 << 20;

/** Unpacks what is packed, by how it begins. @param {Uint8Array<ArrayBuffer>} data */
async function unpack(data) {
  const kind = data[0] === 0x1f && data[1] === 0x8b ? 'gzip' : data[0] === 0x78 && ((data[0] << 8) | data[1]) % 31 === 0 ? 'deflate' : null;
  if (!kind) return null;
  const from = new Blob([data]).stream().pipeThrough(new DecompressionStream(kind)).getReader();
  const parts = [];
  try {
    let size = 0;
    for (let part = await from.read(); !part.done; part = await from.read()) {
      parts.push(part.value);
      size += part.value.length;
      if (size > unpackedMax) break;
    }
  } catch {
    return null;
  }
  void from.cancel();
  return new Uint8Array(await new Blob(parts).arrayBuffer());
}

/** Text, if bytes are that. @param {Uint8Array} data */
function textOf(data) {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(data);
  } catch {
    return null;
  }
}

const shownMax = 200000;

/** Octets as programmers read them: place, numbers, characters. @param {Uint8Array} data */
function hexadecimal(data) {
  const lines = [];
  for (let at = 0; at < Math.min(data.length, shownMax / 16); at += 16) {
    const part = [...data.subarray(at, at + 16)];
    lines.push(`${at.toString(16).padStart(6, '0')}  ${part.map((n) => n.toString(16).padStart(2, '0')).join(' ').padEnd(48)} ${part.map((n) => (n > 31 && n < 127 ? String.fromCharCode(n) : '·')).join('')}`);
  }
  return lines.join('\n');
}

/** The ways to look at a body, the best first. @param {Uint8Array} data @returns {[string, string][]} */
function views(data) {
  const text = textOf(data);
  /** @type {[string, string][]} */
  const list = [];
  if (text !== null) {
    try {
      if (/^\s*[[{]/.test(text)) list.push(['JSON', indent(text)]);
    } catch { /* it only looks like it */ }
    list.push(['Text', text]);
  }
  list.push(['Hexadecimal', hexadecimal(data)]);
  return list;
}

/** Shows a message with all that is in it. @param {Json} m @param {import('./tree.js').Child} [actions] further buttons */
export async function show(m, actions) {
  const data = bodyOf(m);
  const unpacked = await unpack(data);
  const { headers, ...properties } = m.properties ?? {};
  const died = deathsOf(m);
  const own = Object.fromEntries(Object.entries(headers ?? {}).filter(([name]) => !died || !/^x-(death$|first-death-|last-death-)/.test(name)));
  const body = (/** @type {Uint8Array} */ part, /** @type {string} */ note) => views(part).map(([name, text], i) =>
    h('details', { class: 'body', open: i === 0 }, h('summary', null, `${name}${note}`), h('pre', { dir: 'auto', tabindex: 0 }, text.slice(0, shownMax), text.length > shownMax && '\n… the rest is in the file')));
  showMore('Message', facts([
    ['Exchange', visible(m.exchange) || '(default exchange)'], ['Routing key', h('code', null, visible(m.routing_key))], ['State', m.state && m.state !== 'ready' && m.state],
    ['Delivered before', m.redelivered ? 'yes' : 'no'], ['Came', m.came && time(m.came)], ['Expires', m.expires && time(m.expires)], ['Offset', m.offset],
    ['Size', bytes(m.payload_bytes)], ['Properties', pairs(properties)], ['Sent', properties.timestamp && timestamp(properties.timestamp)], ['Headers', pairs(own)], ['Died', died && deathList(died)],
  ]), data.length < m.payload_bytes && h('p', { class: 'problem' }, 'The message has left the queue. Only the beginning of its body was read before.'),
  unpacked && body(unpacked, unpacked.length > unpackedMax ? ', unpacked: the beginning' : ', unpacked'), body(data, unpacked ? ', as it was sent' : ''),
  h('p', { class: 'actions' }, actions,
    button('Copy the body', () => attempt(() => copy(textOf(unpacked ?? data) ?? hexadecimal(data)), 'The body is copied.')),
    button('Save the body', () => save(`${properties.message_id ?? 'message'}.bin`, data, 'application/octet-stream')),
    button('Save the message as JSON', () => save(`${properties.message_id ?? 'message'}.json`, JSON.stringify(m, null, 2), 'application/json'))));
}

/** The header x-death, if it is as brokers write it: a publisher can send anything under this name. @param {Json} m @returns {Json[] | undefined} */
function deathsOf(m) {
  const list = m.properties?.headers?.['x-death'];
  return Array.isArray(list) && list.length > 0 && list.every((d) => typeof d?.reason === 'string' && typeof d.queue === 'string') ? list : undefined;
}

/** @param {Json} d */
const howOften = (d) => `${counted(d.count, 'time')}, last ${timestamp(d.time)}`;

/** @param {Json[]} list */
const deathList = (list) => h('ul', { class: 'pairs' }, list.map((d) => h('li', null, `${d.reason} in `, h('bdi', null, visible(d.queue)), `, ${howOften(d)}. It came through `,
  h('bdi', null, visible(d.exchange) || 'the default exchange'), ` with ${[d['routing-keys']].flat().map(visible).join(', ')}`)));

/** Why a message is a dead letter, from its headers. @param {Json} m */
export function death(m) {
  const last = deathsOf(m)?.[0];
  return last && tag(`${last.reason} in ${visible(last.queue)}`, howOften(last), 'warn');
}

/** The beginning of a body, in a line. @param {Json} m */
export const glimpse = (m) => (m.payload_encoding === 'base64' ? `${bytes(m.payload_bytes)} that are no text` : visible(m.payload.slice(0, 160)));

const propertyNames = /** @type {import('./arguments.js').Known[]} */ ([
  ['content_type', 'text', 'such as application/json'], ['content_encoding', 'text', 'such as gzip'], ['priority', 'number', '0 to 255'], ['correlation_id', 'text', 'for answers'],
  ['reply_to', 'text', 'where answers go'], ['expiration', 'text', 'milliseconds until it expires, as text'], ['message_id', 'text', ''], ['timestamp', 'number', 'seconds since 1970'],
  ['type', 'text', ''], ['user_id', 'text', 'has to be your own name'], ['app_id', 'text', ''],
]);

/** Publishes a message. @param {Place} at @param {string} vhost @param {{queue?: string, exchange?: string, key?: string}} to a queue, or an exchange */
export const publish = (at, vhost, { queue, exchange = '', key = '' }) => ask({
  title: `Publish to ${queue ? `the queue ${visible(queue)}` : visible(exchange) || 'the default exchange'}`, vhost, verb: 'Publish',
  fields: [
    ...(queue ? [] : [{ name: 'routing_key', label: 'Routing key', value: key }]),
    { name: 'payload', label: 'Body', kind: 'long' },
    { name: 'file', label: 'or a file', kind: 'file' },
    { name: 'persistent', label: 'Persistent', kind: 'check', value: true, hint: 'It is there after a restart, if its queue is durable.' },
    { name: 'headers', label: 'Headers', kind: 'arguments' },
    { name: 'properties', label: 'Properties', kind: 'arguments', known: propertyNames },
  ],
  run: async ({ routing_key = queue, payload, file, persistent, headers, properties }) => {
    const unknown = Object.keys(properties).find((name) => !propertyNames.some(([known]) => known === name)); // the API would drop it
    if (unknown) throw new RangeError(`${unknown} is no property; there are ${propertyNames.map(([name]) => name).join(', ')}. Other names go into the headers.`);
    if (file && payload) throw new RangeError('There is a body and a file: the message can have only one of them.');
    const body = file ? { payload: await base64(file), payload_encoding: 'base64' } : { payload, payload_encoding: 'string' };
    const answer = await send('POST', `${path('exchanges', vhost, exchangePath(exchange))}/publish`, { ...body, routing_key, properties: { delivery_mode: persistent ? 2 : 1, ...properties, headers } });
    if (answer.routed) note('The message is published, and is in a queue.');
    else if ('x-delay' in headers) note('The message is published, and is in no queue yet. Only a delayed-message exchange keeps it for later.');
    else throw new RangeError('No binding selects a message with this routing key and these headers: it went nowhere.');
  },
}).then(at.refresh);

/** @param {File} file @returns {Promise<string>} */
function base64(file) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).replace(/^[^,]*,/, ''));
    reader.onerror = () => reject(new RangeError('The file cannot be read.'));
    reader.readAsDataURL(file);
  });
}
