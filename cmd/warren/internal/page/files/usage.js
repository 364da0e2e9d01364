// What users have used of virtual hosts.

import { get, Refusal } from './api.js';
import { bytes, count, visible } from './format.js';
import { unseen } from './parts.js';
import { table } from './table.js';
import { h } from './tree.js';

/** @typedef {import('./api.js').Json} Json */

const day = 86400000;

/** How many days back. @type {[string, string][]} */
const ranges = [['1', 'in the last 24 hours'], ['7', 'in the last 7 days'], ['31', 'in the last 31 days']];

/** @param {import('./place.js').Place} at */
const daysOf = (at) => ranges.find(([days]) => days === at.query.get('days'))?.[0] ?? '7';

/** Rows are of other vhosts too, even if there is only one: of deleted ones, and of none. @param {import('./place.js').Place} at */
const withVHosts = (at) => ({ ...at, several: !at.vhost });

/** @param {unknown} error */
function off(error) {
  if (error instanceof Refusal && error.status === 404) return 'off';
  throw error;
}

/** @type {import('./place.js').Page} */
export const usage = {
  title: 'Usage',
  needs: 'monitoring',
  load: (at) => get('usage', { from: new Date(Date.now() - Number(daysOf(at)) * day).toISOString().slice(0, 13) }, at.signal).catch(off),
  view: (rows, at) => (rows === 'off' ? [unseen('Usage'), h('p', { class: 'empty' }, 'What users use is not counted: the setting usage.enabled is off.')] : table(withVHosts(at), 'Usage', rows.filter((/** @type {Json} */ r) => !at.vhost || r.vhost === at.vhost), [
    { head: 'Virtual host', sort: 'vhost', show: (r) => visible(r.vhost) || h('span', { class: 'quiet' }, '(none)') },
    { head: 'User', sort: 'user', show: (r) => h('bdi', null, visible(r.user)) },
    { head: 'Published', sort: 'published', number: true, show: (r) => count(r.published) },
    { head: 'Published bytes', sort: 'published_bytes', number: true, show: (r) => bytes(r.published_bytes) },
    { head: 'Delivered', sort: 'delivered', number: true, show: (r) => count(r.delivered) },
    { head: 'Delivered bytes', sort: 'delivered_bytes', number: true, show: (r) => bytes(r.delivered_bytes) },
    { head: 'Stored for an hour', sort: 'stored_byte_hours', number: true, show: (r) => bytes(r.stored_byte_hours) },
    { head: 'Hours connected', sort: 'connection_hours', number: true, show: (r) => count(r.connection_hours) },
    { head: 'Requests', sort: 'requests', number: true, show: (r) => count(r.requests) },
  ], h('select', { 'aria-label': 'Since when', value: daysOf(at), onchange: (/** @type {any} */ event) => at.set({ days: event.target.value }) },
    ranges.map(([days, text]) => h('option', { value: days }, text))))),
};
