// The bindings of an exchange or a queue: shown, added, deleted.

import { exchangePath, path, send } from './api.js';
import { ask } from './dialog.js';
import { visible } from './format.js';
import { exchangeLink, queueLink } from './place.js';
import { button, pairs } from './parts.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @param {Json} b */
const end = (b) => path('bindings', b.vhost, 'e', exchangePath(b.source), b.destination_type === 'queue' ? 'q' : 'e', b.destination);

/** @param {Json} b */
const destination = (b) => (b.destination_type === 'queue' ? queueLink({ vhost: b.vhost, name: b.destination }) : exchangeLink({ vhost: b.vhost, name: b.destination }));

/**
 * @param {Place} at
 * @param {Json[]} bindings
 * @param {'from' | 'to'} side which end is not known yet
 * @param {Set<Json>} [taken] those that a message goes along
 */
export function bindingTable(at, bindings, side, taken) {
  return bindings.length === 0 ? h('p', { class: 'empty' }, 'There are none.') : plainTable('Bindings', [
    side === 'from' ? { head: 'From', show: (b) => exchangeLink({ vhost: b.vhost, name: b.source }) }
      : { head: 'To', show: (b) => [taken?.has(b) && h('mark', null, '→ '), destination(b), b.destination_type === 'exchange' && h('small', null, 'exchange')] },
    { head: 'Routing key', show: (b) => h('code', { dir: 'auto' }, visible(b.routing_key)) },
    { head: 'Arguments', show: (b) => pairs(b.arguments) },
    { head: '', show: (b) => b.source !== '' && button('Unbind', () => unbind(at, b)) },
  ], bindings);
}

/** @param {Place} at @param {Json} b */
const unbind = (at, b) => ask({
  title: 'Delete this binding?', vhost: b.vhost, verb: 'Unbind', loses: true,
  text: h('p', null, 'Messages to ', h('b', null, visible(b.source)), ' with the routing key ', h('code', null, visible(b.routing_key) || '(none)'), ' no longer go to ', h('b', null, visible(b.destination)), ' this way.'),
  run: () => send('DELETE', `${end(b)}/${path(b.properties_key)}`),
}).then(at.refresh);

/**
 * Makes a binding.
 * @param {Place} at
 * @param {{vhost: string, source?: string, destination?: string, key?: string}} known
 */
export const bind = (at, { vhost, source, destination, key }) => ask({
  title: source !== undefined ? `Bind ${visible(source)} to …` : `Bind ${visible(destination ?? '')} to an exchange`, vhost, verb: 'Bind',
  fields: [
    ...(source === undefined ? [{ name: 'source', label: 'From exchange', required: true }] : [
      { name: 'kind', label: 'To', kind: /** @type {const} */ ('choice'), choices: /** @type {[string, string][]} */ ([['queue', 'a queue'], ['exchange', 'an exchange']]) },
      { name: 'destination', label: 'Name', value: destination, required: true },
    ]),
    { name: 'routing_key', label: 'Routing key', value: key ?? '', hint: 'Of topic exchanges: * is one word, # any number of them.' },
    { name: 'arguments', label: 'Arguments', kind: 'arguments', known: [['x-match', 'text', 'of headers exchanges: all or any of the headers that follow']] },
  ],
  run: (values) => send('POST', end({ vhost, source: source ?? values.source, destination_type: values.kind ?? 'queue', destination: values.destination ?? destination }),
    { routing_key: values.routing_key, arguments: values.arguments }),
}).then(at.refresh);
