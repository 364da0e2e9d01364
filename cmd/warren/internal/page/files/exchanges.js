// Exchanges: the list, one of them with its bindings, and where a message would go.

import { exchangePath, get, path, send } from './api.js';
import { bind, bindingTable } from './bindings.js';
import { rangeChoice, rateChart, recent, sparks, speeds } from './chart.js';
import { ask, explain, note } from './dialog.js';
import { ages } from './first.js';
import { counted, inLine, rate, visible } from './format.js';
import { publish } from './message.js';
import { exchangeLink, go, link, queueLink } from './place.js';
import { button, facts, heading, pairs, section, tag } from './parts.js';
import { exchangesOf, follow, routingOf } from './routing.js';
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
    if (at.query.has('key')) at.state.tried ??= { key: at.query.get('key'), headers: {} };
    const [x, from, to, all] = await Promise.all([
      get(own, ages(at.query), at.signal), bindingsFrom(at, vhost, exchangePath(name), at.state.tried?.key), get(`${own}/bindings/destination`, null, at.signal),
      at.state.tried ? exchangesOf(vhost, 'vhost', at.signal) : [],
    ]);
    return { x, from, to, all, bindings: at.state.tried ? await ahead(at, vhost, from, all) : [] };
  },
  view: ({ x, from, to, all, bindings }, at) => {
    const tried = at.state.tried && all.length > 0 ? follow(all, bindings, x.name, at.state.tried.key, at.state.tried.headers) : null;
    const taken = new Set(tried ? from.filter((/** @type {Json} */ b) => [...tried.taken].some((t) => t.source === b.source && t.destination === b.destination && t.destination_type === b.destination_type && t.properties_key === b.properties_key)) : []);
    const own = x.name === '' || x.name.startsWith('amq.');
    return [
      heading('Exchange', visible(x.name) || '(default exchange)', features(x), [
        !x.internal && button('Publish', () => publish(at, x.vhost, { exchange: x.name, key: at.state.tried?.key }), 'main'), !own && button('Delete', () => remove(x, from.length + to.length), 'danger')]),
      h('div', { class: 'charts' }, rateChart(x.message_stats ?? { publish_in_details: {}, publish_out_details: {} })),
      rangeChoice(at),
      facts([['Virtual host', link(['vhosts', x.vhost])], ['Type', x.type], ['Arguments', pairs(x.arguments)], ['Policy', x.policy && link(['policies', x.vhost, x.policy])]]),
      whither(at, x, tried),
      section('Bindings from here', x.name === '' ? h('p', null, 'Every queue is bound to the default exchange with its name as the routing key. This cannot be changed.') : [bindingTable(at, from, 'to', taken), button('Add a binding', () => bind(at, { vhost: x.vhost, source: x.name }))]),
      to.length > 0 && section('Bindings to here', bindingTable(at, to, 'from')),
    ];
  },
};

/**
 * The bindings of an exchange. The default exchange has one for each queue: of these, that of the queue which the key names.
 * @param {Place} at @param {string} vhost @param {string} name @param {string} [key] @returns {Promise<Json[]>}
 */
async function bindingsFrom(at, vhost, name, key) {
  if (name !== exchangePath('')) return get(`${path('exchanges', vhost, name)}/bindings/source`, null, at.signal);
  const there = key && (await get(path('queues', vhost), { page: 1, page_size: 500, columns: 'name', name: key }, at.signal)).items.some((/** @type {Json} */ q) => q.name === key);
  return there ? [{ vhost, source: '', destination: key, destination_type: 'queue', routing_key: key, arguments: {} }] : [];
}

/**
 * All bindings that a message can come to behind those of its exchange.
 * @param {Place} at @param {string} vhost @param {Json[]} from @param {Json[]} exchanges
 */
async function ahead(at, vhost, from, exchanges) {
  const found = [...from];
  const known = new Set([at.path[2]]);
  const next = () => [...found.filter((b) => b.destination_type === 'exchange').map((b) => b.destination), ...exchanges.filter((x) => known.has(x.name)).map((x) => x.alternate)]
    .find((name) => typeof name === 'string' && !known.has(name) && exchanges.some((x) => x.name === name));
  for (let name = next(); name !== undefined; name = next()) {
    known.add(name);
    found.push(...await bindingsFrom(at, vhost, exchangePath(name), at.state.tried.key));
  }
  return found;
}

/** Where would a message go? @param {Place} at @param {Json} x @param {ReturnType<typeof follow> | null} tried */
function whither(at, x, tried) {
  const submit = (/** @type {any} */ event) => {
    event.preventDefault();
    const key = event.target.elements.key.value;
    try {
      at.state.tried = { key, headers: event.target.querySelector('argument-list')?.value ?? {} };
      at.set({ key: key || null });
    } catch (error) {
      note(explain(error), true);
    }
  };
  const key = at.state.tried?.key ?? '';
  return section('Where does a message go?', h('form', { class: 'try', onsubmit: submit },
    h('label', null, 'Routing key ', h('input', { name: 'key', value: key, spellcheck: 'false' })),
    routingOf(x) === 'headers' && h('argument-list', {}), h('button', null, 'Try')),
    tried && h('div', { role: 'status', class: 'answer' },
      tried.queues.size > 0 ? h('p', null, `It goes to ${counted(tried.queues.size, 'queue')}: `, [...tried.queues].map((name) => [queueLink({ vhost: x.vhost, name }), ' ']))
        : !tried.unsure && h('p', { class: 'problem' }, 'It goes nowhere: no binding selects it. The broker drops it, or returns it if it is mandatory. ',
          button('Bind this key to a queue', () => bind(at, { vhost: x.vhost, source: x.name, key }))),
      tried.alternate.length > 0 && h('p', null, `No binding selects it, so it goes through the alternate exchange ${tried.alternate.map(visible).join(', ')}.`),
      tried.unsure && h('p', null, 'An exchange on its way chooses anew for each message; what it chooses is not known here.')));
}

/** @param {Json} x @param {number} bindings */
const remove = (x, bindings) => ask({
  title: `Delete the exchange ${visible(x.name)}?`, vhost: x.vhost, verb: 'Delete it', loses: true,
  text: h('p', null, `${counted(bindings, 'binding')} ${bindings === 1 ? 'goes' : 'go'} with it. Whoever publishes to it then gets an error, and their channel is closed.`),
  run: () => send('DELETE', path('exchanges', x.vhost, x.name)),
}).then(() => go('exchanges'));
