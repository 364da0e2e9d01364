// All at a glance: what is wrong, how much there is, how much flows.

import { get } from './api.js';
import { latencyChart, lengthChart, lengths, rangeChoice, rateChart, sparks } from './chart.js';
import { glance, monitored } from './first.js';
import { bytes, count, duration, rate } from './format.js';
import { link, may } from './place.js';
import { meter, section, stateOf, tag, unseen } from './parts.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/** @typedef {import('./api.js').Json} Json */

/** @type {import('./place.js').Page} */
export const overview = {
  title: 'Overview',
  load: async (at) => {
    const monitors = may(at.user, 'monitoring');
    localStorage.setItem(monitored, String(monitors));
    const [all, nodes, doctor] = await Promise.all(glance(at.query, monitors).map(([what, query]) => get(what, query, at.signal)));
    return { all, nodes, doctor };
  },
  view: ({ all, nodes, doctor }, at) => [
    unseen('Overview'),
    doctor ? findings(doctor) : h('p', { class: 'empty' }, 'Nodes, and what is wrong with them, are shown to users with the tag monitoring.'),
    totals(all),
    h('div', { class: 'charts' }, lengthChart(all.queue_totals ?? {}), rateChart(all.message_stats), latencyChart(all.confirm_latency)),
    rangeChoice(at),
    nodes && section('Nodes', plainTable('Nodes', nodeColumns, nodes)),
    all.listeners && section('Ports', h('ul', { class: 'ports' }, all.listeners.map((/** @type {Json} */ l) =>
      h('li', null, h('b', null, l.protocol), ` ${l.ip_address.includes(':') ? `[${l.ip_address}]` : l.ip_address}:${l.port}`, l.tls && ' with TLS', nodes?.length > 1 && h('small', null, ` ${l.node}`))))),
  ],
};

/** What the doctor finds, the worst first. @param {Json} doctor */
export function findings(doctor) {
  if (doctor.findings.length === 0) return h('p', { class: 'well' }, 'All is well.');
  return h('ul', { class: 'findings', 'aria-label': 'What is wrong' }, doctor.findings.map((/** @type {Json} */ f) =>
    h('li', { class: f.severity }, h('strong', null, f.what), f.node && h('small', null, ` ${f.node}`), h('p', null, f.do))));
}

/** @param {Json} all */
function totals(all) {
  const o = all.object_totals ?? {};
  const flowing = (/** @type {string} */ name) => all.message_stats?.[`${name}_details`]?.rate;
  const tile = (/** @type {string} */ text, /** @type {string} */ number, /** @type {string} */ to) => h('a', { class: 'tile', href: `#/${to}` }, h('b', null, number), text);
  return h('nav', { class: 'tiles', 'aria-label': 'Totals' },
    tile('ready', count(all.queue_totals?.messages_ready ?? 0), 'queues?sort=messages_ready&reverse=true'),
    tile('unacked', count(all.queue_totals?.messages_unacknowledged ?? 0), 'queues?sort=messages_unacknowledged&reverse=true'),
    tile('published', rate(flowing('publish')) || '0/s', 'exchanges?sort=message_stats.publish_in_details.rate&reverse=true'),
    tile('delivered', rate(flowing('deliver_get')) || '0/s', 'queues?sort=message_stats.deliver_get_details.rate&reverse=true'),
    tile('connections', count(o.connections), 'connections'), tile('channels', count(o.channels), 'channels'), tile('exchanges', count(o.exchanges), 'exchanges'),
    tile('queues', count(o.queues), 'queues'), tile('consumers', count(o.consumers), 'queues?sort=consumers&reverse=true'));
}

/** @type {import('./table.js').Column[]} */
const nodeColumns = [
  { head: 'Name', show: (n) => link(['nodes', n.name]) },
  { head: 'State', show: (n) => (n.running ? (n.being_drained ? tag('drained', 'Leads nothing and has no clients', 'warn') : stateOf('running')) : tag('down', undefined, 'warn')) },
  { head: 'Memory', show: (n) => n.mem_used !== undefined && meter(n.mem_used, n.mem_limit, `${bytes(n.mem_used)} of ${bytes(n.mem_limit)}`, n.mem_alarm) },
  { ...sparks((n) => lengths(n.mem_used_details)), head: 'In the last 10 min' },
  { head: 'Disk free', show: (n) => n.disk_free > 0 && h('span', { class: n.disk_free_alarm ? 'meter alarm' : '' }, bytes(n.disk_free), h('small', null, ` limit ${bytes(n.disk_free_limit)}`)) },
  { head: 'Sockets', number: true, show: (n) => count(n.sockets_used) },
  { head: 'Files', number: true, show: (n) => count(n.fd_used) },
  { head: 'Uptime', number: true, show: (n) => n.uptime !== undefined && duration(n.uptime / 1000) },
  { head: 'Version', show: (n) => n.warren_version ?? '' },
];
