// Exchanges: the list, one of them with its bindings, and where a message would go.

import { exchangePath, get, getBindings, path, send } from './api.js';
import { bind, bindingTable } from './bindings.js';
import { rangeChoice, rateChart, recent, sparks, speeds } from './chart.js';
import { ask, explain, note } from './dialog.js';
import { ages } from './first.js';
import { counted, inLine, rate, visible } from './format.js';
import { publish } from './message.js';
import { exchangeLink, go, link, queueLink } from './place.js';
import { button, facts, heading, pairs, section, tag } from './parts.js';
import { bindingsFrom, follow, routingOf } from './routing.js';
import { listed, table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @type {import('./place.js').Page} */
export const exchanges = {
  title: 'Exchanges',
  load: (at) => listed(at, at.vhost ? path('exchanges', at.vhost) : 'exchanges', recent('msg_rates')),
  view: (list, at) => table(at, 'Exchanges', list, columns, button('Add an exchange', () => add(at), 'main')),
};

/** @param {Json} x */
const features = (x) => [
  x.durable ? tag('D', 'Durable: it is there after a restart') : tag('T', 'Transient: it is gone after a restart'), x.auto_delete && tag('AD', 'Deleted with its last binding'),
  x.internal && tag('I', 'Internal: nobody can publish to it'), x.arguments?.['alternate-exchange'] && tag('AE', `Alternate exchange: ${x.arguments['alternate-exchange']}`),
  x.policy && tag(visible(x.policy), 'Policy', 'policy'),
];

/** @type {import('./table.js').Column[]} */
const columns = [
  { head: 'Virtual host', sort: 'vhost', show: (x) => link(['vhosts', x.vhost]) },
  { head: 'Name', sort: 'name', show: exchangeLink },
  { head: 'Type', sort: 'type', show: (x) => x.type },
  { head: 'Features', show: features, text: (x) => inLine(x.arguments) },
  sparks((x) => speeds(x.message_stats?.publish_in_details)),
  { head: 'Messages in', sort: 'message_stats.publish_in_details.rate', number: true, show: (x) => rate(x.message_stats?.publish_in_details?.rate) },
  { head: 'Messages out', sort: 'message_stats.publish_out_details.rate', number: true, show: (x) => rate(x.message_stats?.publish_out_details?.rate) },
];

/** @param {Place} at */
function add(at) {
  let made = ['', ''];
  return ask({
    title: 'Add an exchange', verb: 'Add it',
    fields: [
      { name: 'vhost', label: 'Virtual host', value: at.vhost || '/', required: true },
      { name: 'name', label: 'Name', kind: 'name', required: true },
      { name: 'type', label: 'Type', kind: 'choice', choices: ['direct', 'fanout', 'topic', 'headers', 'x-consistent-hash', 'x-delayed-message', 'x-jms-topic', 'x-local-random', 'x-message-deduplication', 'x-modulus-hash', 'x-random', 'x-recent-history'] },
      { name: 'durable', label: 'Durable', kind: 'check', value: true, hint: 'It is there after a restart.' },
      { name: 'auto_delete', label: 'Delete with its last binding', kind: 'check' },
      { name: 'internal', label: 'Internal', kind: 'check', hint: 'Nobody can publish to it; other exchanges can be bound to it.' },
      { name: 'more', label: 'Arguments', kind: 'arguments', known: [['alternate-exchange', 'text', 'where messages go that no binding selects'], ['x-delayed-type', 'text', 'of delayed-message exchanges: how they route']] },
    ],
    run: ({ vhost, name, more, ...rest }) => {
      made = [vhost, name];
      return send('PUT', path('exchanges', vhost, name), { ...rest, arguments: more });
    },
  }).then(() => go('exchanges', ...made));
}

/** @type {import('./place.js').Page} */
export const exchange = {
  title: 'Exchange',
  load: async (at) => {
    const [, vhost, name] = at.path;
    const own = path('exchanges', vhost, exchangePath(name));
    const key = at.query.get('key');
    const [x, from, to] = await Promise.all([
      get(own, ages(at.query), at.signal), bindingsFrom(vhost, name === exchangePath('') ? '' : name, key, at.signal), getBindings(`${own}/bindings/destination`, at.signal),
    ]);
    return { x, from, to, tried: key === null ? null : await follow(x, from, key, at.state.headers ?? {}, at.signal) };
  },
  view: ({ x, from, to, tried }, at) => {
    const own = x.name === '' || x.name.startsWith('amq.');
    return [
      heading('Exchange', visible(x.name) || '(default exchange)', features(x), [
        !x.internal && button('Publish', () => publish(at, x.vhost, { exchange: x.name, key: at.query.get('key') ?? undefined }), 'main'), !own && button('Delete', () => remove(x, from.length + to.length), 'danger')]),
      h('div', { class: 'charts' }, rateChart(x.message_stats ?? { publish_in_details: {}, publish_out_details: {} })),
      rangeChoice(at),
      facts([['Virtual host', link(['vhosts', x.vhost])], ['Type', x.type], ['Arguments', pairs(x.arguments)], ['Policy', x.policy && link(['policies', x.vhost, x.policy])]]),
      whither(at, x, tried),
      section('Bindings from here', x.name === '' ? h('p', null, 'Every queue is bound to the default exchange with its name as the routing key. This cannot be changed.') : [bindingTable(at, from, 'to', tried?.taken), button('Add a binding', () => bind(at, { vhost: x.vhost, source: x.name }))]),
      to.length > 0 && section('Bindings to here', bindingTable(at, to, 'from')),
    ];
  },
};

/** Where would a message go? @param {Place} at @param {Json} x @param {import('./routing.js').Route | null} tried */
function whither(at, x, tried) {
  const submit = (/** @type {any} */ event) => {
    event.preventDefault();
    try {
      at.state.headers = event.target.querySelector('argument-list')?.value;
      at.set({ key: event.target.elements.key.value });
    } catch (error) {
      note(explain(error), true);
    }
  };
  const key = at.query.get('key') ?? '';
  at.state.asksHeaders ||= routingOf(x) === 'headers' || tried?.readsHeaders; // what was typed stays when another key is tried
  return section('Where does a message go?', h('form', { class: 'try', onsubmit: submit },
    h('label', null, 'Routing key ', h('input', { name: 'key', value: key, spellcheck: 'false' })),
    at.state.asksHeaders && h('argument-list', {}), h('button', null, 'Try')),
    tried && h('div', { role: 'status', class: 'answer' },
      tried.queues.size > 0 ? h('p', null, `It goes to ${counted(tried.queues.size, 'queue')}: `, [...tried.queues].map((name) => [queueLink({ vhost: x.vhost, name }), ' ']))
        : tried.unsure.length === 0 && h('p', { class: 'problem' }, 'It goes nowhere: no binding to a queue selects it. The broker drops it, or returns it if it is mandatory. ',
          button('Bind this key to a queue', () => bind(at, { vhost: x.vhost, source: x.name, key }))),
      tried.alternates.map(({ of, name, exists }) => h('p', null, 'No binding of ', h('bdi', null, visible(of)), ' selects it, ',
        exists ? 'so it goes through the alternate exchange ' : 'and its alternate exchange ', h('bdi', null, visible(name)), exists ? '.' : ' does not exist.')),
      tried.unsure.map((name) => h('p', null, 'It comes to the exchange ', h('bdi', null, visible(name)), ', which may pass it on: what that chooses is not known here.'))));
}

/** @param {Json} x @param {number} bindings */
const remove = (x, bindings) => ask({
  title: `Delete the exchange ${visible(x.name)}?`, vhost: x.vhost, verb: 'Delete it', loses: true,
  text: h('p', null, `${counted(bindings, 'binding')} ${bindings === 1 ? 'goes' : 'go'} with it. Whoever publishes to it then gets an error, and their channel is closed.`),
  run: () => send('DELETE', path('exchanges', x.vhost, x.name)),
}).then(() => go('exchanges'));
