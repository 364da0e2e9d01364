// Virtual hosts: what is in them, and who may use them.

import { get, mustBeNew, path, send } from './api.js';
import { lengthChart, lengths, rangeChoice, rateChart, recent, sparks } from './chart.js';
import { ask } from './dialog.js';
import { ages } from './first.js';
import { count, counted, rate, visible } from './format.js';
import { go, link, may } from './place.js';
import { button, facts, heading, tag } from './parts.js';
import { table } from './table.js';
import { permissionTables } from './users.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

const shown = ['name', 'description', 'tags', 'encrypted', 'default_queue_type', 'messages', 'messages_ready', 'messages_unacknowledged', 'messages_details',
  'message_stats.publish_details.rate', 'message_stats.deliver_get_details.rate'].join();

/** @type {import('./place.js').Page} */
export const vhosts = {
  title: 'Virtual Hosts',
  load: (at) => get('vhosts', { columns: shown, ...recent('lengths') }, at.signal),
  view: (list, at) => table(at, 'Virtual Hosts', list, [
    { head: 'Name', sort: 'name', show: (v) => (may(at.user, 'administrator') ? link(['vhosts', v.name]) : visible(v.name)) },
    { head: 'Description', sort: 'description', show: (v) => visible(v.description ?? '') },
    { head: 'Tags', show: (v) => [(v.tags ?? []).map((/** @type {string} */ t) => tag(visible(t))), sealed(v)] },
    { head: 'Default queue type', sort: 'default_queue_type', extra: true, show: (v) => v.default_queue_type },
    sparks((v) => lengths(v.messages_details)),
    { head: 'Ready', sort: 'messages_ready', number: true, show: (v) => count(v.messages_ready ?? 0) },
    { head: 'Unacked', sort: 'messages_unacknowledged', number: true, show: (v) => count(v.messages_unacknowledged ?? 0) },
    { head: 'Total', sort: 'messages', number: true, show: (v) => count(v.messages ?? 0) },
    { head: 'Published', sort: 'message_stats.publish_details.rate', number: true, show: (v) => rate(v.message_stats?.publish_details?.rate) },
    { head: 'Delivered', sort: 'message_stats.deliver_get_details.rate', number: true, show: (v) => rate(v.message_stats?.deliver_get_details?.rate) },
  ], may(at.user, 'administrator') && button('Add a virtual host', () => add(), 'main')),
};

/** @param {Json} v */
const sealed = (v) => v.encrypted && tag('encrypted', 'Nobody can read its messages on the disk');

/** @type {[string, string]} */
const unset = ['', 'as the broker is set'];

/** @param {Json} [v] @returns {import('./dialog.js').Field[]} */
const fields = (v) => [
  { name: 'description', label: 'Description', value: v?.description }, { name: 'tags', label: 'Tags', value: v?.tags?.join(', ') },
  { name: 'default_queue_type', label: 'Queues that name no type are', kind: 'choice', value: v?.default_queue_type, choices: [...(v ? [] : [unset]), 'classic', 'quorum', 'stream'] },
];

function add() {
  let made = '';
  return ask({
    title: 'Add a virtual host', verb: 'Add it', fields: [{ name: 'name', label: 'Name', kind: 'name', required: true }, ...fields(), {
      name: 'encrypted', label: 'Encrypted', kind: 'choice', choices: [unset, 'yes', 'no'],
      hint: 'This cannot be changed later. The broker needs a master key.',
    }],
    run: async ({ name, encrypted, default_queue_type: type, ...rest }) => {
      await mustBeNew(path('vhosts', name));
      return send('PUT', path('vhosts', made = name), { ...rest, default_queue_type: type || undefined, encrypted: encrypted ? encrypted === 'yes' : undefined });
    },
  }).then(() => go('vhosts', made));
}

/** @type {import('./place.js').Page} */
export const vhost = {
  title: 'Virtual host',
  needs: 'administrator',
  load: async (at) => {
    const own = path('vhosts', at.path[1]);
    const [v, permissions, topics] = await Promise.all([get(own, ages(at.query), at.signal), get(`${own}/permissions`, null, at.signal), get(`${own}/topic-permissions`, null, at.signal)]);
    return { v, permissions, topics, key: v.encrypted && await get(`${own}/key`, null, at.signal) };
  },
  view: ({ v, permissions, topics, key }, at) => [
    heading('Virtual host', visible(v.name), [(v.tags ?? []).map((/** @type {string} */ t) => tag(visible(t))), sealed(v), v.tracing && tag('traced', 'All messages are copied to amq.rabbitmq.trace', 'warn'), v.protected_from_deletion && tag('protected', 'It cannot be deleted')], [
      button('Change', () => ask({ title: `Change ${visible(v.name)}`, verb: 'Change', fields: fields(v), run: (_, edited) => change(v, edited) }).then(at.refresh)),
      button(v.protected_from_deletion ? 'Let it be deleted again' : 'Protect from deletion', () => send(v.protected_from_deletion ? 'DELETE' : 'POST', `${path('vhosts', v.name)}/deletion/protection`).then(at.refresh)),
      button(v.tracing ? 'Stop tracing' : 'Trace', () => trace(v).then(at.refresh)),
      key && button('Renew the key', () => renewKey(v).then(at.refresh)),
      button('Delete', () => remove(at, v), 'danger')]),
    h('div', { class: 'charts' }, lengthChart(v), rateChart(v.message_stats)),
    rangeChoice(at),
    facts([['Description', visible(v.description ?? '')], ['Messages', count(v.messages)], ['Queues that name no type are', v.default_queue_type], ['Keys', key && keys(key)], ['How messages flow', link(['flow', v.name], 'see the graph')]]),
    permissionTables(at, permissions, topics, { vhost: v.name }),
  ],
};

/** How many keys there are, and how far the nodes are with the newest. @param {Json} key */
function keys(key) {
  const busy = key.nodes.filter((/** @type {Json} */ n) => !n.done).map((/** @type {Json} */ n) => `${visible(n.node)}${n.silent ? ' (does not answer)' : ''}`);
  return busy.length === 0 ? count(key.keys) : `${count(key.keys)}; older ones may still be in use on ${busy.join(', ')}`;
}

/** @param {Json} v */
const renewKey = (v) => ask({
  title: `Renew the key of ${visible(v.name)}?`, verb: 'Renew it', run: () => send('POST', `${path('vhosts', v.name)}/key`),
  text: h('p', null, 'New messages are sealed with a new key, and those that are on the disk are sealed anew in the background. Old backups can still be read with the old one.'),
});

/** Changes some settings. The API takes only all of them, so the others are read anew. @param {Json} v @param {Json} values */
async function change(v, values) {
  const own = path('vhosts', v.name);
  return send('PUT', own, { ...await get(own, { columns: 'description,tags,default_queue_type' }), ...values });
}

/** @param {Json} v */
async function trace(v) {
  const turn = () => change(v, { tracing: !v.tracing });
  if (v.tracing) return turn();
  return ask({
    title: `Trace ${visible(v.name)}?`, verb: 'Trace it', run: turn,
    text: h('p', null, 'Each message that is published or delivered is copied to the exchange amq.rabbitmq.trace, with the keys publish.EXCHANGE and deliver.QUEUE: bind a queue to it. This costs, until it is stopped.'),
  });
}

/** @param {Place} at @param {Json} v */
async function remove(at, v) {
  /** @type {Json[]} */
  const queues = await get(path('queues', v.name), { columns: 'name,messages' });
  const silent = queues.filter(({ messages }) => messages === undefined).length;
  const many = `${silent > 0 ? 'at least ' : ''}${counted(queues.reduce((sum, { messages = 0 }) => sum + messages, 0), 'message')}`;
  await ask({
    title: `Delete the virtual host ${visible(v.name)}?`, from: at, verb: `Delete it with ${many}`, loses: true,
    text: h('p', null, `${counted(queues.length, 'queue')} with ${many} will be lost, and all exchanges, bindings, policies and permissions in it. Its clients are disconnected.`,
      silent > 0 && ` The messages of ${counted(silent, 'queue that does', 'queues that do')} not answer cannot be counted.`),
    fields: [{ name: 'name', label: 'To go on, type its name', required: true }],
    run: async ({ name }) => {
      if (name !== v.name) throw new RangeError('This is not its name.');
      await send('DELETE', path('vhosts', v.name));
    },
  });
  go('vhosts');
}
