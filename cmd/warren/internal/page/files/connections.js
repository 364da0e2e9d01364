// Who is connected, and over which channels.

import { get, path, send } from './api.js';
import { chart, rangeChoice, rateChart, recent, sparks, speeds } from './chart.js';
import { ask } from './dialog.js';
import { ages } from './first.js';
import { bytes, count, counted, rate, time, visible } from './format.js';
import { go, link, may } from './place.js';
import { button, facts, heading, pairs, section, stateOf, tag } from './parts.js';
import { listed, plainTable, table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 * @typedef {import('./table.js').Column} Column
 */

/** The path of a list in the vhost that is looked at. @param {string} kind @param {Place} at */
const within = (kind, at) => (at.vhost ? `${path('vhosts', at.vhost)}/${kind}` : kind);

/** @type {import('./place.js').Page} */
export const connections = {
  title: 'Connections',
  load: (at) => listed(at, within('connections', at), recent('data_rates')),
  view: (list, at) => table(at, 'Connections', list, connectionColumns),
};

/** @type {Column[]} */
const connectionColumns = [
  { head: 'Virtual host', sort: 'vhost', show: (c) => visible(c.vhost ?? '') },
  { head: 'Name', sort: 'name', show: (c) => [link(['connections', c.name]), c.user_provided_name && h('small', null, h('bdi', null, visible(c.user_provided_name)))] },
  { head: 'User', sort: 'user', show: (c) => visible(c.user ?? '') },
  { head: 'State', sort: 'state', show: (c) => stateOf(c.state) },
  { head: 'TLS', sort: 'ssl', show: (c) => (c.ssl ? tag('TLS', c.ssl_protocol) : '') },
  { head: 'Protocol', sort: 'protocol', extra: true, show: (c) => c.protocol },
  { head: 'Node', sort: 'node', extra: true, show: (c) => c.node },
  { head: 'Client', sort: 'client_properties.product', show: (c) => [c.client_properties?.product, h('small', null, c.client_properties?.version)] },
  { head: 'Since', sort: 'connected_at', extra: true, show: (c) => time(c.connected_at) },
  { head: 'Channels', sort: 'channels', number: true, show: (c) => count(c.channels) },
  sparks((c) => speeds(c.recv_oct_details)),
  { head: 'From client', sort: 'recv_oct_details.rate', number: true, show: (c) => c.recv_oct_details?.rate > 0 && `${bytes(c.recv_oct_details.rate)}/s` },
  { head: 'To client', sort: 'send_oct_details.rate', number: true, show: (c) => c.send_oct_details?.rate > 0 && `${bytes(c.send_oct_details.rate)}/s` },
];

/** @type {import('./place.js').Page} */
export const connection = {
  title: 'Connection',
  load: async (at) => {
    const one = path('connections', at.path[1]);
    const [c, list] = await Promise.all([get(one, ages(at.query), at.signal), get(`${one}/channels`, null, at.signal)]);
    return { c, list };
  },
  view: ({ c, list }, at) => [
    heading('Connection', visible(c.user_provided_name || c.name), [stateOf(c.state), c.ssl && tag('TLS')],
      button('Close', () => close(c, at.user.name), 'danger')),
    h('div', { class: 'charts' }, chart('Data rates', 'bytes', [['From client', 1, speeds(c.recv_oct_details)], ['To client', 2, speeds(c.send_oct_details)]])),
    rangeChoice(at),
    facts([
      ['Name', c.name], ['Virtual host', link(['vhosts', c.vhost])], ['User', may(at.user, 'administrator') ? link(['users', c.user]) : c.user], ['Node', c.node], ['Protocol', c.protocol], ['Logged in by', c.auth_mechanism],
      ['Connected', time(c.connected_at)], ['Heartbeat', c.timeout ? `${c.timeout} s` : 'none'], ['Largest frame', bytes(c.frame_max)], ['Channels', `${count(c.channels)} of ${count(c.channel_max)}`],
      ['TLS', c.ssl && `${c.ssl_protocol} ${c.ssl_cipher ?? ''}`], ['Certificate of', c.peer_cert_subject], ['The client says', pairs(c.client_properties)],
    ]),
    section('Channels', plainTable('Channels', channelColumns, list)),
  ],
};

/** @param {Json} c @param {string} user */
const close = (c, user) => ask({
  title: `Close the connection of ${visible(c.user_provided_name || c.name)}?`, verb: 'Close the connection', loses: true,
  text: h('p', null, `${counted(c.channels, 'channel')} ${c.channels === 1 ? 'ends' : 'end'} with it. What its consumers have not acknowledged goes back to the queues. Most clients connect again at once.`),
  fields: [{ name: 'reason', label: 'Reason, as the client is told it', value: `Closed by ${user}` }],
  run: ({ reason }) => send('DELETE', path('connections', c.name), undefined, { 'X-Reason': String.fromCharCode(...new TextEncoder().encode(reason)) }), // a header takes bytes
}).then(() => go('connections'));

const shown = ['name', 'vhost', 'user', 'confirm', 'transactional', 'state', 'consumer_count', 'prefetch_count', 'messages_unacknowledged', 'messages_unconfirmed', 'message_stats.publish_details',
  'message_stats.deliver_get_details', 'message_stats.confirm_details.rate', 'message_stats.drop_unroutable_details.rate', 'message_stats.ack_details.rate'].join();

/** @type {import('./place.js').Page} */
export const channels = {
  title: 'Channels',
  load: (at) => listed(at, within('channels', at), { columns: shown, ...recent('msg_rates') }),
  view: (list, at) => table(at, 'Channels', list, channelColumns),
};

const flows = (/** @type {string} */ name) => (/** @type {Json} */ c) => rate(c.message_stats?.[`${name}_details`]?.rate);

/** @type {Column[]} */
export const channelColumns = [
  { head: 'Channel', sort: 'name', show: (c) => link(['channels', c.name]) },
  { head: 'Virtual host', sort: 'vhost', extra: true, show: (c) => visible(c.vhost ?? '') },
  { head: 'User', sort: 'user', show: (c) => visible(c.user ?? '') },
  { head: 'Mode', show: (c) => [c.confirm && tag('C', 'Confirms what is published'), c.transactional && tag('T', 'Has transactions')], text: (c) => (c.confirm ? 'confirm' : c.transactional ? 'transactional' : '') },
  { head: 'State', sort: 'state', show: (c) => stateOf(c.state) },
  { head: 'Consumers', sort: 'consumer_count', number: true, show: (c) => count(c.consumer_count) },
  { head: 'Prefetch', sort: 'prefetch_count', number: true, show: (c) => (c.prefetch_count > 0 ? count(c.prefetch_count) : '') },
  { head: 'Unacked', sort: 'messages_unacknowledged', number: true, show: (c) => count(c.messages_unacknowledged) },
  { head: 'Unconfirmed', sort: 'messages_unconfirmed', number: true, show: (c) => count(c.messages_unconfirmed) },
  sparks((c) => speeds(c.message_stats?.publish_details?.samples?.some((/** @type {Json} */ s) => s.sample > 0) ? c.message_stats.publish_details : c.message_stats?.deliver_get_details)),
  { head: 'Publish', sort: 'message_stats.publish_details.rate', number: true, show: flows('publish') },
  { head: 'Confirm', sort: 'message_stats.confirm_details.rate', number: true, extra: true, show: flows('confirm') },
  { head: 'Unroutable', sort: 'message_stats.drop_unroutable_details.rate', number: true, extra: true, show: flows('drop_unroutable') },
  { head: 'Deliver / get', sort: 'message_stats.deliver_get_details.rate', number: true, show: flows('deliver_get') },
  { head: 'Ack', sort: 'message_stats.ack_details.rate', number: true, show: flows('ack') },
];

/** @type {import('./place.js').Page} */
export const channel = {
  title: 'Channel',
  load: (at) => get(path('channels', at.path[1]), ages(at.query), at.signal),
  view: (c, at) => [
    heading('Channel', visible(c.name), stateOf(c.state), null),
    h('div', { class: 'charts' }, rateChart(c.message_stats)),
    rangeChoice(at),
    facts([
      ['Connection', link(['connections', c.connection_details.name])], ['Virtual host', visible(c.vhost)], ['User', visible(c.user)], ['Node', c.node], ['Prefetch', c.prefetch_count ? count(c.prefetch_count) : 'no limit'],
      ['Unacked', count(c.messages_unacknowledged)], ['Unconfirmed', count(c.messages_unconfirmed)], ['Uncommitted', count(c.messages_uncommitted)],
      ['Confirms', c.confirm ? 'yes' : 'no'], ['Transactions', c.transactional ? 'yes' : 'no'],
    ]),
    section('Consumers', plainTable('Consumers', consumerColumns, c.consumer_details ?? [])),
  ],
};

/** @type {Column[]} */
export const consumerColumns = [
  { head: 'Queue', show: (c) => c.queue && link(['queues', c.queue.vhost, c.queue.name]) },
  { head: 'Channel', show: (c) => c.channel_details?.name && link(['channels', c.channel_details.name]) },
  { head: 'Consumer tag', show: (c) => h('bdi', null, visible(c.consumer_tag)) },
  { head: 'Acknowledges', show: (c) => (c.ack_required ? 'yes' : 'no') },
  { head: 'Exclusive', show: (c) => (c.exclusive ? 'yes' : 'no') },
  { head: 'Prefetch', number: true, show: (c) => (c.prefetch_count ? count(c.prefetch_count) : 'no limit') },
  { head: 'Active', show: (c) => (c.active === false ? tag('waits', c.activity_status) : 'yes') },
  { head: 'Arguments', show: (c) => pairs(c.arguments) },
];
