// The messages of a queue, looked at and searched without taking any.

import { get, path, send } from './api.js';
import { ask, closeDialogs, explain } from './dialog.js';
import { bytes, count, counted, duration, time, visible } from './format.js';
import { discard, maySendHome, move } from './jobs.js';
import { bringBack, saveMessages } from './messagefile.js';
import { death, glimpse, show } from './message.js';
import { link } from './place.js';
import { button, tag } from './parts.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 *
 * @typedef {object} Search
 * @property {string} match conditions, as docs/messages.md has them
 * @property {Json[]} found
 * @property {number} looked how many messages were looked at
 * @property {string | undefined} next where to go on
 * @property {AbortController | null} running
 * @property {string} problem
 * @property {Set<string>} chosen the messages that are to be moved, by their ids
 * @property {Map<string, Death> | null} deaths what died, by where and why, if that was asked for
 *
 * @typedef {{died_in: string, reason: string, count: number, first: number, last: number}} Death
 */

const pageSize = 50;

/** How much of a body a list shows. */
const glimpseSize = 200;

/** @param {Json} q */
const messagesOf = (q) => `${path('queues', q.vhost, q.name)}/messages`;

/** What is shown of a queue's messages: a search, what it has found, and what died. @param {Place} place @param {Json} q */
export function messages(place, q) {
  const search = /** @type {Search | undefined} */ (place.state.search);
  const match = place.query.get('match')?.trim() ?? '';
  if (match !== (search?.match ?? '')) queueMicrotask(() => begin(place, q, match));
  const submit = (/** @type {any} */ event) => {
    event.preventDefault();
    const wanted = typed();
    place.state.search?.running?.abort();
    delete place.state.search;
    if (wanted !== match) place.set({ match: wanted || null });
    if (wanted === match || !wanted) void begin(place, q, wanted);
  };
  return [
    h('form', { class: 'try', onsubmit: submit },
      h('input', { id: 'match', class: 'wide', type: 'search', 'aria-label': 'Conditions', placeholder: 'All, or: body ~ "teapot" and age > 1h', value: match, spellcheck: 'false', list: 'conditions' }),
      h('datalist', { id: 'conditions' }, conditions.map(([text, hint]) => h('option', { value: text }, hint))),
      h('button', { class: 'main' }, 'Look'),
      button('Why did they die?', () => gather(place, q, typed())),
      q.type !== 'stream' && button('Take out …', () => take(place, q)),
      button('From a file …', () => bringBack(place, q)),
      h('small', null, 'Looking takes nothing: consumers do not notice, and the order stays.')),
    search && results(place, q, search),
  ];
}

/** The conditions in the field. */
const typed = () => /** @type {HTMLInputElement} */ (document.getElementById('match')).value.trim();

/** Selects the messages that match, unless the field shows other conditions by now. @param {string} match of what was found */
function matching(match) {
  if (typed() !== match.replace(/[\r\n]/g, '')) throw new RangeError('The conditions have changed since the search. Press Look first.'); // a field holds no line breaks
  return { match };
}

/** Selects the messages that are chosen, if they are still there. @param {Json} q @param {Search} search */
async function chosenOf(q, { found, chosen }) {
  for (const m of found.filter(({ id }) => chosen.has(id))) {
    if (!await isThere(q, m)) throw new RangeError('A chosen message is not in the queue any more. Press Look, and choose again.');
  }
  return { messages: [...chosen] };
}

/** Whether a message that was found is still there. Its id does not tell: a new queue of the same name may use it again. @param {Json} q @param {Json} m */
async function isThere(q, m) {
  const mark = (/** @type {Json} */ o = {}) => JSON.stringify([o.id, o.came, o.exchange, o.routing_key, o.properties, o.payload, o.payload_bytes]);
  return mark((await get(messagesOf(q), { from: m.id, count: 1, truncate: glimpseSize })).messages[0]) === mark(m);
}

/** What can be asked for. @type {[string, string][]} */
const conditions = [
  ['body ~ "text"', 'the body contains it'], ['routing_key = order.new', 'the routing key'], ['headers.customer = 42', 'a header'], ['age > 1h', 'came more than an hour ago'],
  ['reason = rejected', 'dead letters: rejected, expired, maxlen, delivery_limit'], ['died_in = orders', 'dead letters of a queue'], ['state = unacked', 'what consumers hold'], ['size > 100000', 'large ones, in bytes'],
];

/** @param {Place} place @param {Json} q @param {Search} search */
function results(place, q, search) {
  const { match, found, running, problem, deaths, looked, next } = search;
  const said = running ? `Looking: ${count(looked)} of ${counted(q.messages, 'message')} so far.`
    : found.length > 0 ? `${counted(found.length, 'message')}${next ? ', and there may be more' : ''}.` : deaths ? (match ? '' : alive(looked, deaths)) : looked > 0 ? 'None of them is like this.' : 'There are no messages.';
  return h('div', { class: 'answer' },
    problem && h('p', { class: 'problem', role: 'alert' }, problem),
    deaths && deathTable(place, q, deaths, match),
    found.length > 0 && plainTable('Messages', columnsOf(place, q, search), found),
    h('p', { class: 'more-line', role: 'status' }, !problem && said, ' ',
      running ? button('Stop', () => running.abort()) : next && !deaths && button('Show more', () => lookOn(place, q, search)), ' ',
      !running && found[0]?.id && [q.type !== 'stream' && mover(place, q, search), ' ', saver(q, search), ' ', q.type !== 'stream' && discarder(place, q, search)]));
}

/** How many of those that were looked at have not died. @param {number} looked @param {Map<string, Death>} deaths */
function alive(looked, deaths) {
  const others = looked - [...deaths.values()].reduce((total, d) => total + d.count, 0);
  return others > 0 ? `${counted(others, 'message')} ${others === 1 ? 'has' : 'have'} not died.` : '';
}

/** Moves those that are chosen, or all. @param {Place} place @param {Json} q @param {Search} search */
const mover = (place, q, search) => (search.chosen.size > 0
  ? button(`Move ${search.chosen.size} chosen …`, async () => move(place, q, await chosenOf(q, search)))
  : button(search.match ? 'Move all that match …' : 'Move all …', () => move(place, q, matching(search.match))));

/** Deletes those that are chosen, or all. @param {Place} place @param {Json} q @param {Search} search */
const discarder = (place, q, search) => (search.chosen.size > 0
  ? button(`Delete ${search.chosen.size} chosen …`, async () => discard(place, q, await chosenOf(q, search)), 'danger')
  : button(search.match ? 'Delete all that match …' : 'Delete all …', () => discard(place, q, matching(search.match)), 'danger'));

/** Saves those that are chosen, or all. @param {Json} q @param {Search} search */
const saver = (q, search) => (search.chosen.size > 0
  ? button(`Save ${search.chosen.size} chosen`, async () => saveMessages(q, await chosenOf(q, search)))
  : button(search.match ? 'Save all that match' : 'Save all', () => saveMessages(q, matching(search.match))));

/** @param {Place} place @param {Search} search @param {Json} m */
const choice = (place, { chosen }, m) => h('input', { type: 'checkbox', 'aria-label': 'Choose this message', checked: chosen.has(m.id), disabled: m.state !== 'ready',
  onchange: () => { if (!chosen.delete(m.id)) chosen.add(m.id); place.redraw(); } });

/** @param {Place} place @param {Json} q @param {Search} search @returns {import('./table.js').Column[]} */
const columnsOf = (place, q, search) => [
  ...(q.type === 'stream' || !search.found[0]?.id ? [] : [{ head: '', show: (/** @type {Json} */ m) => choice(place, search, m) }]),
  ...(q.type === 'stream' ? [{ head: 'Offset', number: true, show: (/** @type {Json} */ m) => count(m.offset) }] : []),
  { head: 'Body', show: (m) => button(h('bdi', null, glimpse(m) || '(empty)'), () => open(place, q, m), 'text') },
  { head: 'Routing key', show: (m) => h('code', { dir: 'auto' }, visible(m.routing_key)) },
  ...(search.found.some((m) => m.state && m.state !== 'ready') ? [{ head: 'State', show: state }] : []),
  ...(search.found.some(death) ? [{ head: 'Died', show: death }] : []),
  ...(search.found.some((m) => m.came) ? [{ head: 'Came', show: came }] : []),
  { head: 'Size', number: true, show: (m) => bytes(m.payload_bytes) },
];

/** @param {Json} m */
const came = (m) => h('span', { title: time(m.came), class: 'quiet' }, m.came ? `${duration(Math.max(0, Math.floor((Date.now() - m.came) / 1000)))} ago` : '–');

/** Who holds a message. @param {Json} m */
function state(m) {
  const holder = m.consumer_details?.channel_details?.name;
  return m.state === 'ready' ? '' : [tag(m.state, m.due ? `until ${time(m.due)}` : undefined, 'warn'), holder && h('small', null, link(['channels', holder], m.consumer_details.consumer_tag || 'basic.get'))];
}

/** Shows a message whole. One that was taken out of the queue has no id, and is here as a whole. @param {Place} place @param {Json} q @param {Json} m */
async function open(place, q, m) {
  const [whole] = m.id && await isThere(q, m) ? (await get(messagesOf(q), { from: m.id, count: 1 })).messages : [];
  if (place.isLeft()) return;
  const there = whole && whole.id === m.id;
  const instead = (/** @type {typeof move} */ ask) => () => {
    closeDialogs();
    return ask(place, q, { messages: [m.id] });
  };
  await show(there ? whole : m, there && whole.state === 'ready' && q.type !== 'stream' && [button('Move it …', instead(move), 'main'), button('Delete it …', instead(discard), 'danger')]);
}

/** @param {Place} place @param {Json} q @param {string} match */
function begin(place, q, match) {
  /** @type {Search} */
  const search = { match, found: [], looked: 0, next: undefined, running: null, problem: '', chosen: new Set(), deaths: null };
  place.state.search = search;
  return lookOn(place, q, search);
}

/** Goes on until there is a page more, or nothing more. @param {Place} place @param {Json} q @param {Search} search */
async function lookOn(place, q, search) {
  const wanted = search.found.length + pageSize;
  await readOn(place, search, messagesOf(q), () => ({ match: search.match, count: wanted - search.found.length, truncate: glimpseSize }), ({ messages: list }) => {
    search.found.push(...list);
    return search.found.length < wanted;
  });
}

/** Sorts all messages that match by where and why they died. @param {Place} place @param {Json} q @param {string} match */
async function gather(place, q, match) {
  /** @type {Map<string, Death>} */
  const deaths = new Map();
  /** @type {Search} */
  const search = { match, found: [], looked: 0, next: undefined, running: null, problem: '', chosen: new Set(), deaths };
  place.state.search?.running?.abort();
  place.state.search = search;
  if (match !== (place.query.get('match') ?? '')) place.set({ match: match || null });
  await readOn(place, search, `${path('queues', q.vhost, q.name)}/deaths`, () => ({ match }), ({ deaths: list }) => {
    for (const d of list) {
      const key = JSON.stringify([d.died_in, d.reason]);
      const known = deaths.get(key) ?? { ...d, count: 0 };
      deaths.set(key, { ...d, count: known.count + d.count, first: Math.min(known.first, d.first), last: Math.max(known.last, d.last) });
    }
    return true;
  });
}

/**
 * Asks about messages again and again, as long as there are more and they are wanted.
 * @param {Place} place @param {Search} search
 * @param {string} what
 * @param {() => Json} query
 * @param {(answer: Json) => boolean} take
 */
async function readOn(place, search, what, query, take) {
  const running = new AbortController();
  search.running = running;
  place.redraw();
  try {
    do {
      const answer = await get(what, { ...query(), from: search.next }, running.signal);
      search.looked += answer.looked_at;
      search.next = answer.next;
      if (!take(answer)) break;
      place.redraw();
    } while (search.next);
  } catch (error) {
    if (!running.signal.aborted) search.problem = explain(error);
  }
  search.running = null;
  place.redraw();
}

/** A value in a condition. Publishers can choose the texts of a death. @param {string} text */
const quoted = (text) => `"${text.replace(/["\\]/g, '\\$&')}"`;

/** The conditions for the messages that a row of deaths counts. @param {Json} d @param {string} match of the search */
const conditionOf = (d, match) => `${match}${match && ' and '}reason = ${quoted(d.reason)} and died_in = ${quoted(d.died_in)}`;

/** @param {Place} place @param {Json} q @param {Map<string, Death>} deaths @param {string} match */
function deathTable(place, q, deaths, match) {
  const list = [...deaths.values()].sort((a, b) => b.count - a.count);
  const look = (/** @type {Json} */ d) => {
    delete place.state.search;
    place.set({ match: conditionOf(d, match) });
  };
  const group = (/** @type {Json} */ d) => ({ match: conditionOf(d, matching(match).match) });
  return plainTable('Deaths', [
    { head: 'Died in', show: (d) => link(['queues', q.vhost, d.died_in]) },
    { head: 'Because', show: (d) => reasons[d.reason] ?? d.reason },
    { head: 'Messages', number: true, show: (d) => count(d.count) },
    { head: 'First', show: (d) => time(d.first) }, { head: 'Last', show: (d) => time(d.last) },
    { head: '', show: (d) => [button('Look at them', () => look(d)), button(maySendHome(place.user) ? 'Send them home …' : 'Move them …', () => move(place, q, group(d))),
      button('Delete …', () => discard(place, q, group(d)), 'danger')] },
  ], list);
}

/** @type {Record<string, string>} */
const reasons = {
  rejected: 'a consumer rejected them', expired: 'nobody took them in time', maxlen: 'the queue was full', delivery_limit: 'they came back too often',
};

/** @param {Place} place @param {Json} q */
function take(place, q) {
  if (typed() || place.state.search?.match || place.state.search?.chosen.size > 0) {
    throw new RangeError('This takes the first messages of the queue, not those that are searched for or chosen. Use Move or Delete, or press Look without conditions first.');
  }
  return takeFirst(place, q);
}

/** @param {Place} place @param {Json} q */
const takeFirst = (place, q) => ask({
  title: `Take messages out of ${visible(q.name)}`, vhost: q.vhost, verb: 'Take them out', loses: true, text: h('p', null, 'The first messages of the queue are taken, and shown here.'),
  fields: [
    { name: 'count', label: 'How many', kind: 'number', value: 1, least: 1, required: true },
    { name: 'ackmode', label: 'And then', kind: 'choice', choices: [['ack_requeue_false', 'They are gone'], ['reject_requeue_false', 'They are rejected: dead letters, if the queue has a place for these'], ['reject_requeue_true', 'They go back, as delivered before']] },
  ],
  run: async (values) => {
    const found = await send('POST', `${path('queues', q.vhost, q.name)}/get`, { ...values, encoding: 'auto' });
    place.state.search = { match: '', found, looked: found.length, next: undefined, running: null, problem: '', chosen: new Set(), deaths: null };
  },
}).then(place.refresh);
