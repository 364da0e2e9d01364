// The list of queues and streams, and how they are declared.

import { path, send } from './api.js';
import { lengths, recent, sparks } from './chart.js';
import { ask } from './dialog.js';
import { bytes, count, inLine, rate, value, visible } from './format.js';
import { go, link, queueLink } from './place.js';
import { button, stateOf, tag } from './parts.js';
import { listed, table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./arguments.js').Known} Known
 * @typedef {import('./place.js').Place} Place
 */

const shown = ['name', 'vhost', 'type', 'state', 'durable', 'auto_delete', 'exclusive', 'arguments', 'policy', 'operator_policy', 'consumers', 'messages', 'messages_ready',
  'messages_unacknowledged', 'messages_details', 'message_bytes', 'memory', 'node', 'leader', 'members', 'online', 'consumer_utilisation',
  'message_stats.publish_details.rate', 'message_stats.deliver_get_details.rate', 'message_stats.ack_details.rate', 'message_stats.redeliver_details.rate'].join();

const samples = { columns: shown, ...recent('lengths') };

/** @type {import('./place.js').Page} */
export const queues = {
  title: 'Queues',
  load: (at) => listed(at, at.vhost ? path('queues', at.vhost) : 'queues', samples),
  view: (list, at) => table(at, 'Queues', list, columns, button('Add a queue', () => add(at), 'main')),
};

/** @type {import('./place.js').Page} */
export const streams = {
  title: 'Streams',
  load: (at) => listed(at, at.vhost ? path('queues', at.vhost) : 'queues', { ...samples, type: 'stream' }),
  view: (list, at) => table(at, 'Streams', list, columns, [button('Add a stream', () => add(at, 'stream'), 'main'), button('Add a super stream', () => addParts(at))]),
};

/** What is special about a queue, in the abbreviations that people know. @param {Json} q */
export function features(q) {
  const known = /** @type {[string, string][]} */ ([
    ['x-message-ttl', 'TTL'], ['x-expires', 'Exp'], ['x-max-length', 'Lim'], ['x-max-length-bytes', 'Lim B'], ['x-max-priority', 'Pri'],
    ['x-dead-letter-exchange', 'DLX'], ['x-dead-letter-routing-key', 'DLK'], ['x-single-active-consumer', 'SAC'], ['x-overflow', 'Ovfl'], ['x-max-age', 'Age'],
  ]);
  const args = q.arguments ?? {};
  return [
    q.durable ? tag('D', 'Durable: it is there after a restart') : tag('T', 'Transient: it is gone after a restart'),
    q.auto_delete && tag('AD', 'Deleted when its last consumer has gone'), q.exclusive && tag('Excl', 'Of one connection'),
    known.filter(([key]) => key in args).map(([key, text]) => tag(text, `${key}: ${value(args[key])}`)),
    q.policy && tag(visible(q.policy), 'Policy', 'policy'), q.operator_policy && tag(visible(q.operator_policy), 'Operator policy', 'policy'),
  ];
}

const flows = (/** @type {string} */ name) => (/** @type {Json} */ q) => rate(q.message_stats?.[`${name}_details`]?.rate);

/** @type {import('./table.js').Column[]} */
const columns = [
  { head: 'Virtual host', sort: 'vhost', show: (q) => link(['vhosts', q.vhost]) },
  { head: 'Name', sort: 'name', show: queueLink },
  { head: 'Type', sort: 'type', show: (q) => q.type },
  { head: 'Features', show: features, text: (q) => inLine(q.arguments) },
  { head: 'Node', sort: 'node', extra: true, show: (q) => [q.node, q.members?.length > 1 && h('small', null, ` +${q.members.length - 1}`)] },
  { head: 'State', sort: 'state', show: (q) => stateOf(q.state) },
  sparks((q) => lengths(q.messages_details)),
  { head: 'Ready', sort: 'messages_ready', number: true, show: (q) => count(q.messages_ready) },
  { head: 'Unacked', sort: 'messages_unacknowledged', number: true, show: (q) => count(q.messages_unacknowledged) },
  { head: 'Total', sort: 'messages', number: true, show: (q) => count(q.messages) },
  { head: 'Bytes', sort: 'message_bytes', number: true, extra: true, show: (q) => bytes(q.message_bytes) },
  { head: 'Memory', sort: 'memory', number: true, extra: true, show: (q) => bytes(q.memory) },
  { head: 'Consumers', sort: 'consumers', number: true, show: (q) => count(q.consumers) },
  { head: 'Incoming', sort: 'message_stats.publish_details.rate', number: true, show: flows('publish') },
  { head: 'Deliver / get', sort: 'message_stats.deliver_get_details.rate', number: true, show: flows('deliver_get') },
  { head: 'Redelivered', sort: 'message_stats.redeliver_details.rate', number: true, extra: true, show: flows('redeliver') },
  { head: 'Ack', sort: 'message_stats.ack_details.rate', number: true, show: flows('ack') },
];

/** @type {Known[]} */
const queueArguments = [
  ['x-dead-letter-exchange', 'text', 'where messages go that are rejected, expire or have no room'],
  ['x-dead-letter-routing-key', 'text', 'with this routing key; without it they keep theirs'],
  ['x-message-ttl', 'number', 'milliseconds after which messages expire'],
  ['x-expires', 'number', 'milliseconds without use after which the queue is deleted'],
  ['x-max-length', 'number', 'the most messages that it holds'],
  ['x-max-length-bytes', 'number', 'the most bytes that its messages have'],
  ['x-overflow', 'text', 'what happens when it is full: drop-head, reject-publish, reject-publish-dlx'],
  ['x-single-active-consumer', 'yes or no', 'one consumer gets everything, until it goes'],
  ['x-max-priority', 'number', 'classic queues: priorities from 0 to this'],
  ['x-delivery-limit', 'number', 'quorum queues: how often a message is delivered before it is a dead letter'],
  ['x-quorum-initial-group-size', 'number', 'quorum queues: how many nodes have it'],
  ['x-max-age', 'text', 'streams: how long messages stay: 7D, 12h'],
  ['x-stream-max-segment-size-bytes', 'number', 'streams: how much is dropped at a time'],
];

/** Refuses arguments that are named as in a policy: the broker would keep them, without effect. @param {Json} args */
function prefixed(args) {
  const meant = queueArguments.find(([name]) => name.slice('x-'.length) in args);
  if (meant) throw new RangeError(`An argument of a queue has no effect without its x-: write ${meant[0]}.`);
  return args;
}

/** Adds a stream in partitions. @param {Place} at */
const addParts = (at) => ask({
  title: 'Add a super stream', verb: 'Add it', text: h('p', null, 'One stream for each partition, and an exchange before them: messages are spread by their routing keys.'),
  fields: [
    { name: 'vhost', label: 'Virtual host', value: at.vhost || '/', required: true }, { name: 'name', label: 'Name', kind: 'name', required: true },
    { name: 'partitions', label: 'Partitions', kind: 'number', value: 3, least: 1 }, { name: 'keys', label: 'or their routing keys', hint: 'With commas between them.' },
    { name: 'more', label: 'Arguments', kind: 'arguments', known: queueArguments.filter(([name]) => /max-age|max-length-bytes|segment/.test(name)) },
  ],
  run: ({ vhost, name, partitions, keys, more }) => send('PUT', path('stream', 'super-streams', vhost, name), { ...(keys.trim() ? { 'binding-keys': keys } : { partitions }), arguments: prefixed(more) }),
}).then(at.refresh);

/** @param {Place} at @param {string} [type] */
function add(at, type) {
  let made = ['', ''];
  return ask({
    title: type === 'stream' ? 'Add a stream' : 'Add a queue', verb: 'Add it',
    fields: [
      { name: 'vhost', label: 'Virtual host', value: at.vhost || '/', required: true },
      { name: 'name', label: 'Name', kind: 'name', required: true },
      { name: 'type', label: 'Type', kind: 'choice', value: type ?? '', choices: [['', 'Default of the virtual host'], ['classic', 'Classic'], ['quorum', 'Quorum: on several nodes'], ['stream', 'Stream: read many times']] },
      { name: 'durable', label: 'Durable', kind: 'check', value: true, hint: 'It is there after a restart.' },
      { name: 'auto_delete', label: 'Delete when its last consumer has gone', kind: 'check' },
      { name: 'more', label: 'Arguments', kind: 'arguments', known: queueArguments },
    ],
    run: ({ vhost, name, type, durable, auto_delete, more }) => {
      made = [vhost, name];
      return send('PUT', path('queues', vhost, name), { durable, auto_delete, arguments: { ...(type && { 'x-queue-type': type }), ...prefixed(more) } });
    },
  }).then(() => go('queues', ...made));
}
