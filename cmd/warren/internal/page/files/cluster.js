// Nodes, and the groups that hold the queues.

import { get, path, send } from './api.js';
import { chart, lengths, rangeChoice } from './chart.js';
import { ask, attempt } from './dialog.js';
import { ages } from './first.js';
import { bytes, count, counted, duration, visible } from './format.js';
import { findings } from './overview.js';
import { may } from './place.js';
import { button, facts, heading, meter, pairs, section, stateOf, tag } from './parts.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @type {import('./place.js').Page} */
export const cluster = {
  title: 'Cluster',
  needs: 'monitoring',
  load: async (at) => {
    const [doctor, groups, name] = await Promise.all([get('warren/doctor', null, at.signal), get('warren/groups', null, at.signal), get('cluster-name', null, at.signal)]);
    return { doctor, groups, name: name.name };
  },
  view: ({ doctor, groups, name }, at) => [
    heading('Cluster', visible(name), null, may(at.user, 'administrator') && [
      button('Rename', () => ask({ title: 'Name of the cluster', verb: 'Rename', fields: [{ name: 'name', label: 'Name', kind: 'name', value: name, required: true }], run: (values) => send('PUT', 'cluster-name', values) })
        .then(() => location.reload())), // the frame has the name too
      groups.length > 0 && button('Spread the leaders evenly', () => attempt(() => send('POST', 'rebalance/queues', {}), 'The leaders are being spread.'))]),
    section('Doctor', findings(doctor)),
    section('Groups', groups.length === 0 ? h('p', { class: 'empty' }, 'This node is alone: nothing is replicated.') : [
      h('p', null, 'Queues lie in groups. Each group has a leader, which serves its queues, and members that hold copies.'),
      plainTable('Groups', [
        { head: 'Group', number: true, show: (g) => String(g.group) },
        { head: 'State', show: (g) => stateOf(g.status === 'ok' ? 'running' : g.status) },
        { head: 'Leader', show: (g) => g.leader || tag('none', undefined, 'warn') },
        { head: 'Queues', number: true, show: (g) => count(g.queues) },
        { head: 'Members', show: (g) => g.members.map((/** @type {Json} */ m) => [tag(m.node, `${m.state}, ${counted(m.lag, 'entry', 'entries')} behind`, ['leader', 'follower'].includes(m.state) ? '' : 'warn'), ' ']) },
        { head: '', show: (g) => may(at.user, 'administrator') && followers(g).length > 0 && button('Move the leader', () => moveLeader(at, g)) },
      ], groups)]),
  ],
};

/** The nodes that can take over from a group's leader. @param {Json} g @returns {string[]} */
const followers = (g) => g.members.filter((/** @type {Json} */ m) => m.state === 'follower').map((/** @type {Json} */ m) => m.node);

/** @param {Place} at @param {Json} g */
const moveLeader = (at, g) => ask({
  title: `Leader of group ${g.group}`, verb: 'Move it', fields: [{ name: 'node', label: 'To', kind: 'choice', choices: followers(g) }],
  run: ({ node }) => send('POST', path('warren', 'groups', g.group, 'leader', node)),
}).then(at.refresh);

/** @type {import('./place.js').Page} */
export const node = {
  title: 'Node',
  needs: 'monitoring',
  load: async (at) => {
    const own = path('nodes', at.path[1]);
    const [n, memory] = await Promise.all([get(own, ages(at.query), at.signal), get(`${own}/memory`, null, at.signal).catch(() => ({}))]);
    return { n, memory: memory.memory ?? {} };
  },
  view: ({ n, memory }, at) => [
    heading('Node', n.name, [n.running ? null : tag('down', undefined, 'warn'), n.being_drained && tag('drained', 'It leads nothing and has no clients', 'warn')], may(at.user, 'administrator') && [
      n.running && (n.being_drained ? button('Revive', () => attempt(() => send('POST', path('warren', 'nodes', n.name, 'revive')), 'It is as others again.').then(at.refresh)) : button('Drain', () => drain(at, n))),
      !n.running && button('Forget', () => forget(n), 'danger')]),
    n.running ? figures(at, n, memory) : h('p', { class: 'empty' }, 'This node does not answer.'),
  ],
};

/** @param {Place} at @param {Json} n @param {Json} memory */
function figures(at, n, memory) {
  return [
    h('div', { class: 'charts' }, chart('Memory', 'bytes', [['Used', 1, lengths(n.mem_used_details)]]), n.disk_free > 0 && chart('Free disk', 'bytes', [['Free', 3, lengths(n.disk_free_details)]])),
    rangeChoice(at),
    facts([
      ['Memory', n.mem_used !== undefined && meter(n.mem_used, n.mem_limit, `${bytes(n.mem_used)} of ${bytes(n.mem_limit)}`, n.mem_alarm)], ['Disk free', n.disk_free > 0 && `${bytes(n.disk_free)}; publishers wait below ${bytes(n.disk_free_limit)}`],
      ['Sockets', `${count(n.sockets_used)} of ${count(n.sockets_total)}`], ['Files', `${count(n.fd_used)} of ${count(n.fd_total)}`], ['Uptime', n.uptime && duration(n.uptime / 1000)], ['Processors', n.processors],
      ['Warren', n.warren_version], ['As RabbitMQ', n.rabbitmq_version], ['Process', n.os_pid], ['Data directory', n.db_dir], ['Settings from', n.config_files?.join(', ')], ['Log', n.log_files?.join(', ')],
      ['Memory is used for', pairs(Object.fromEntries(Object.entries(memory).filter(([, size]) => typeof size === 'number' && size > 0).map(([name, size]) => [name.replaceAll('_', ' '), bytes(/** @type {number} */ (size))])))],
    ]),
  ];
}

/** @param {Place} at @param {Json} n */
const drain = (at, n) => ask({
  title: `Drain ${n.name}?`, verb: 'Drain it', loses: true, text: h('p', null, 'It hands the queues that it leads to other nodes, closes its connections and takes no new ones, until it is revived. Nothing is lost.'),
  run: () => send('POST', path('warren', 'nodes', n.name, 'drain')),
}).then(at.refresh);

/** @param {Json} n */
const forget = (n) => ask({
  title: `Forget ${n.name}?`, verb: 'Forget it', loses: true, text: h('p', null, 'It is taken out of the cluster, and other nodes get the copies that it held. It cannot come back with its data.'),
  run: () => send('DELETE', path('warren', 'nodes', n.name)),
}).then(() => { location.hash = '#/'; });
