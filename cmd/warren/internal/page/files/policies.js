// Policies, and those of the operator.

import { get, mustBeNew, path, send } from './api.js';
import { ask } from './dialog.js';
import { count, counted, visible } from './format.js';
import { may } from './place.js';
import { button, pairs } from './parts.js';
import { table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @param {string} kind @param {string} title @param {string} tag who may change them @returns {import('./place.js').Page} */
const page = (kind, title, tag) => ({
  title,
  load: (at) => get(at.vhost ? path(kind, at.vhost) : kind, null, at.signal),
  view: (list, at) => {
    const changes = may(at.user, tag);
    const only = at.path[2]; // a link to one of them
    return table(at, title, only ? list.filter((/** @type {Json} */ p) => p.name === only && p.vhost === at.path[1]) : list, [
      { head: 'Virtual host', sort: 'vhost', show: (p) => visible(p.vhost) },
      { head: 'Name', sort: 'name', show: (p) => h('bdi', null, visible(p.name)) },
      { head: 'Names that match', sort: 'pattern', show: (p) => h('code', null, visible(p.pattern)) },
      { head: 'Of', sort: 'apply-to', show: (p) => p['apply-to'] },
      { head: 'Definition', show: (p) => pairs(p.definition), text: (p) => p.definition },
      { head: 'Priority', sort: 'priority', number: true, show: (p) => String(p.priority) },
      { head: '', show: (p) => changes && [button('Change', () => edit(at, kind, p)), button('Delete', () => remove(at, kind, p))] },
    ], changes && button('Add a policy', () => edit(at, kind), 'main'));
  },
});

export const policies = page('policies', 'Policies', 'policymaker');
export const operatorPolicies = page('operator-policies', 'Operator Policies', 'administrator');

/** @type {import('./arguments.js').Known[]} */
const known = [
  ['message-ttl', 'number', 'milliseconds after which messages expire'], ['expires', 'number', 'milliseconds without use after which queues are deleted'],
  ['max-length', 'number', 'the most messages of a queue'], ['max-length-bytes', 'number', 'the most bytes of a queue'], ['overflow', 'text', 'drop-head, reject-publish, reject-publish-dlx'],
  ['dead-letter-exchange', 'text', 'where messages go that are rejected, expire or have no room'], ['dead-letter-routing-key', 'text', 'with this routing key'],
  ['delivery-limit', 'number', 'quorum queues: how often a message is delivered'], ['consumer-timeout', 'number', 'milliseconds to acknowledge in'], ['alternate-exchange', 'text', 'exchanges: where messages go that no binding selects'],
  ['max-age', 'text', 'streams: how long messages stay: 7D, 12h'], ['max-publish-rate', 'number', 'messages a second'], ['max-publish-bytes-rate', 'number', 'bytes a second'],
  ['max-deliver-rate', 'number', 'messages a second'], ['max-message-size', 'number', 'bytes of a body'], ['publish-limit-action', 'text', 'delay, block, reject'],
  ['name-pattern', 'text', 'the names that new ones may have'], ['argument-pattern', 'text', 'the arguments that new ones may have'],
];

/** @param {Place} at @param {string} kind @param {Json} [p] */
const edit = (at, kind, p) => ask({
  title: p ? `Change ${visible(p.name)}` : 'Add a policy', vhost: p?.vhost, verb: p ? 'Change it' : 'Add it',
  fields: [
    ...(p ? [] : [{ name: 'vhost', label: 'Virtual host', value: at.vhost || '/', required: true }, { name: 'name', label: 'Name', kind: /** @type {const} */ ('name'), required: true }]),
    { name: 'pattern', label: 'Names that match', value: p?.pattern ?? '', required: p?.pattern !== '', hint: 'A regular expression: ^orders\\. is what begins with orders.' },
    { name: 'apply-to', label: 'Of', kind: 'choice', value: p?.['apply-to'] ?? 'all', choices: ['all', 'queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges'] },
    { name: 'definition', label: 'Definition', kind: 'arguments', value: p?.definition, known }, { name: 'priority', label: 'Priority', kind: 'number', value: p?.priority ?? 0, hint: 'Of several that match, the highest holds.' },
  ],
  run: async ({ vhost, name, ...policy }, edited) => {
    const own = path(kind, p?.vhost ?? vhost, p?.name ?? name);
    if (p) return send('PUT', own, { ...await get(own), ...edited }); // what was changed or deleted meanwhile does not come back
    await mustBeNew(own);
    return send('PUT', own, policy);
  },
}).then(at.refresh);

/** @param {Place} at @param {string} kind @param {Json} p */
async function remove(at, kind, p) {
  const field = kind === 'policies' ? 'policy' : 'operator_policy';
  const total = async (/** @type {Json} */ which) => (await get(path('queues', p.vhost), { page: 1, page_size: 1, columns: 'name', ...which })).total_count;
  const [affected, all] = await Promise.all([total({ [field]: p.name }), total({})]);
  await ask({ title: `Delete the policy ${visible(p.name)}?`, from: at, verb: 'Delete it', loses: true, text: h('p', null, `It is in force for ${count(affected)} of ${counted(all, 'queue')} in ${visible(p.vhost)}.`), run: () => send('DELETE', path(kind, p.vhost, p.name)) });
  await at.refresh();
}
