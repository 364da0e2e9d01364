// A queue or a stream, with its messages, and what can be done to it.

import { get, getBindings, path, send } from './api.js';
import { bind, bindingTable } from './bindings.js';
import { lengthChart, rangeChoice, rateChart } from './chart.js';
import { consumerColumns } from './connections.js';
import { ask } from './dialog.js';
import { ages } from './first.js';
import { bytes, count, counted, time, timestamp, visible } from './format.js';
import { jobColumns, jobsOf } from './jobs.js';
import { publish } from './message.js';
import { messages } from './messages.js';
import { go, link, may } from './place.js';
import { button, facts, heading, pairs, section, stateOf, tag } from './parts.js';
import { features } from './queues.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @type {import('./place.js').Page} */
export const queue = {
  title: 'Queue',
  load: async (at) => {
    const own = path('queues', at.path[1], at.path[2]);
    const [q, bindings, jobs] = await Promise.all([get(own, ages(at.query), at.signal), getBindings(`${own}/bindings`, at.signal), jobsOf({ vhost: at.path[1], name: at.path[2] }, at.signal)]);
    return { q, bindings, jobs };
  },
  view: ({ q, bindings, jobs }, at) => [
    heading(q.type === 'stream' ? 'Stream' : 'Queue', visible(q.name), [tag(q.type), features(q), stateOf(q.state)], [
      button('Publish', () => publish(at, q.vhost, { queue: q.name }), 'main'),
      q.type !== 'stream' && button('Purge', () => purge(at, q), 'danger'), button('Delete', () => remove(at, q), 'danger')]),
    h('div', { class: 'charts' }, lengthChart(q), rateChart(q.message_stats)),
    rangeChoice(at),
    facts(about(q, at)),
    jobs.length > 0 && section('Jobs', plainTable('Jobs', jobColumns(at).slice(1), jobs)),
    section('Messages', messages(at, q)),
    section(`Consumers (${count(q.consumers)})`, q.consumers > 0
      ? plainTable('Consumers', consumerColumns.slice(1), q.consumer_details ?? [])
      : h('p', { class: 'empty' }, 'Nobody consumes from it.')),
    section('Bindings to here', bindingTable(at, bindings.filter((/** @type {Json} */ b) => b.source !== ''), 'from'), button('Bind it to an exchange', () => bind(at, { vhost: q.vhost, destination: q.name }))),
  ],
};

/** @param {Json} q @param {Place} at @returns {[string, import('./tree.js').Child][]} */
const about = (q, at) => [
  ['Virtual host', link(['vhosts', q.vhost])], ['Ready', count(q.messages_ready)], ['Unacked', count(q.messages_unacknowledged)], ['Total', count(q.messages)],
  ['In the bodies', q.message_bytes !== undefined && bytes(q.message_bytes)], ['Memory', bytes(q.memory)],
  ['Oldest message', q.head_message_timestamp && timestamp(q.head_message_timestamp)], ['Idle since', q.idle_since && time(Date.parse(q.idle_since))],
  ['Consumer capacity', q.consumers > 0 && typeof q.consumer_utilisation === 'number' && `${Math.round(q.consumer_utilisation * 100)} %`],
  ['Node', may(at.user, 'monitoring') ? link(['nodes', q.leader ?? q.node]) : q.leader ?? q.node], ['On the nodes', q.members?.length > 1 && q.members.map((/** @type {string} */ n) => tag(n, undefined, q.online?.includes(n) ? '' : 'warn'))],
  ['Policy', q.policy && link(['policies', q.vhost, q.policy])], ['Operator policy', q.operator_policy && link(['operator-policies', q.vhost, q.operator_policy])],
  ['In force by policies', pairs(q.effective_policy_definition)], ['Arguments', pairs(q.arguments)],
];

/** Asks anew how much there is: what is shown may be old. A queue that does not answer has no numbers. @param {Json} q @returns {Promise<Json>} */
const newest = (q) => get(path('queues', q.vhost, q.name), { columns: 'messages,messages_ready,messages_unacknowledged,consumers' });

const uncounted = 'It does not answer, so its messages cannot be counted. ';

/** @param {Place} at @param {Json} q */
async function purge(at, q) {
  const { messages_ready: ready, messages_unacknowledged: held } = await newest(q);
  const many = ready === undefined ? 'all messages' : counted(ready, 'message');
  await ask({
    title: `Purge ${visible(q.name)}?`, vhost: q.vhost, from: at, verb: `Drop ${many}`, loses: true,
    text: h('p', null, ready === undefined ? `${uncounted}All` : many, ` that ${ready === 1 ? 'is' : 'are'} ready will be lost, and those that come until you confirm. `,
      held > 0 && `${counted(held, 'that a consumer holds stays', 'that consumers hold stay')}.`),
    run: () => send('DELETE', `${path('queues', q.vhost, q.name)}/contents`),
  });
  delete at.state.search;
  await at.refresh();
}

/** @param {Place} at @param {Json} q */
async function remove(at, q) {
  const { messages, consumers } = await newest(q);
  const [verb, loss] = messages === undefined ? ['Delete it with all its messages', `${uncounted}All of them will be lost. `]
    : messages > 0 ? [`Delete it with ${counted(messages, 'message')}`, `${counted(messages, 'message')} will be lost. `] : ['Delete it', 'It is empty. '];
  await ask({
    title: `Delete ${visible(q.name)}?`, vhost: q.vhost, from: at, verb, loses: true,
    text: h('p', null, loss, consumers > 0 && `${counted(consumers, 'consumer')} will be cancelled. `, 'Its bindings go with it.'),
    fields: [{ name: 'empty', label: 'Only if it is empty', kind: 'check' }, { name: 'unused', label: 'Only if nobody consumes from it', kind: 'check' }],
    run: async ({ empty, unused }) => {
      // Quorum queues and streams have no if-empty.
      if (messages === 0 && (await newest(q)).messages !== 0) throw new RangeError('It is not empty any more, or does not answer. Cancel, and look at it again.');
      await send('DELETE', `${path('queues', q.vhost, q.name)}?if-empty=${empty}&if-unused=${unused}`);
    },
  });
  go('queues');
}
