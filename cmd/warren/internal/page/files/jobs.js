// Moving messages, dead letters home above all. The broker does it, as a job, which goes on when nobody watches.

import { get, path, send } from './api.js';
import { ask, attempt, note } from './dialog.js';
import { count, counted, rate, time, visible } from './format.js';
import { may, queueLink } from './place.js';
import { button, meter, stateOf, tag } from './parts.js';
import { table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 * @typedef {import('./table.js').Column} Column
 */

/** Where messages can go: each its own way, or all to a place that is named. @type {Record<string, [string, string][]>} */
const places = {
  own: [['origin', 'Home: the queue in which each of them died'], ['exchange', 'The exchange that each of them came through']],
  named: [['queue', 'A queue'], ['other', 'An exchange']],
};

/** Whether a user may send each message its own way: a job cannot ask another back end for permissions. @param {import('./place.js').User} user */
export const maySendHome = (user) => user.is_internal_user || may(user, 'administrator');

/** @param {string} to @param {string} name @param {string} key */
function target(to, name, key) {
  if (to === 'queue') return { queue: name };
  if (to === 'other') return { exchange: name, routing_key: key || undefined };
  return to;
}

/**
 * @typedef {object} Which messages of a queue
 * @property {string} [match] conditions
 * @property {string[]} [messages] or single ones
 */

/** Begins a job. @param {Json} q @param {Which} which @param {unknown} to */
const begin = (q, { match, messages }, to) => send('POST', `${path('queues', q.vhost, q.name)}/moves`, { match: match || undefined, messages, to });

/** @param {Place} at @param {string} said */
function begun(at, said) {
  delete at.state.search;
  note(said);
  return at.refresh();
}

/** How long messages are counted before somebody is asked about them, in milliseconds. */
const countingTime = 5000;

/** Says how many messages a job would find now: more may have come since the search. @param {Json} q @param {Which} which */
async function countReady(q, { match = '', messages }) {
  if (messages) return counted(messages.length, 'message');
  const until = Date.now() + countingTime;
  let [found, next] = [0, undefined];
  do {
    const answer = await get(`${path('queues', q.vhost, q.name)}/deaths`, { match: `${match}${match && ' and '}state = ready`, from: next });
    found += answer.matched;
    next = answer.next;
  } while (next && Date.now() < until);
  return `${next ? 'more than ' : ''}${counted(found, 'message')}`;
}

/** Deletes messages, after saying how many will be lost. @param {Place} at @param {Json} q @param {Which} which */
export async function discard(at, q, which) {
  const many = await countReady(q, which);
  await ask({
    title: `Delete messages of ${visible(q.name)}?`, vhost: q.vhost, from: at, verb: `Delete ${many}`, loses: true, run: () => begin(q, which, 'nowhere'),
    text: [which.match && h('p', null, h('code', null, visible(which.match))), h('p', null, `${many} will be lost${which.messages ? '' : ', and those like them that come until you confirm'}. What consumers hold stays.`)],
  });
  await begun(at, 'The messages are being deleted.');
}

/** Asks where messages are to go, and begins the job. @param {Place} at @param {Json} q @param {Which} which */
export const move = async (at, q, which) => ask({
  title: `Move ${await countReady(q, which)} out of ${visible(q.name)}`, vhost: q.vhost, from: at, verb: 'Move',
  text: [which.match && h('p', null, h('code', null, visible(which.match))), h('p', null, 'Each stays here until its new queue has it. What consumers hold is not touched.')],
  fields: [
    { name: 'to', label: 'To', kind: 'choice', choices: [...(maySendHome(at.user) ? places.own : []), ...places.named] },
    { name: 'name', label: 'Name', required: true, only: ['to', ['queue', 'other']] },
    { name: 'key', label: 'Routing key', hint: `Empty: each message keeps its own.${maySendHome(at.user) ? '' : ' For a topic exchange you must give one.'}`, only: ['to', ['other']] },
  ],
  run: ({ to, name, key }) => begin(q, which, target(to, name, key)),
}).then(() => begun(at, 'The messages are on their way.'));

/** @param {Json} job */
const mayGoOn = ({ state }) => state === 'running' || state === 'paused';

/** Why messages stayed. @type {Record<string, string>} */
const reasons = { held: 'consumers had them', nowhere_to_go: 'there is no queue for them', forbidden: 'a permission or a limit forbids it', queue_deleted: 'their new queue was deleted' };

/** @param {Json} j */
const because = (j) => (j.stayed_because ? `: ${Object.entries(j.stayed_because).map(([why, n]) => `${reasons[why] ?? why} (${count(n)})`).join(', ')}` : '');

/** @param {Json | string} to */
function whither(to) {
  if (typeof to === 'string') return { origin: 'home', exchange: 'their exchanges', nowhere: 'nowhere: deleted' }[to] ?? to;
  return to.queue === undefined ? ['exchange ', visible(to.exchange), to.routing_key && h('small', null, visible(to.routing_key))] : ['queue ', visible(to.queue)];
}

/** @param {Place} at @returns {Column[]} */
export const jobColumns = (at) => [
  { head: 'Queue', sort: 'queue', show: (j) => queueLink({ vhost: j.vhost, name: j.queue }) },
  { head: 'Which', show: (j) => (j.match ? h('code', null, visible(j.match)) : j.named ? 'chosen ones' : 'all'), text: (j) => j.match },
  { head: 'To', show: (j) => whither(j.to), text: (j) => j.to },
  { head: 'State', sort: 'state', show: (j) => (j.state === 'done' ? h('span', { class: 'quiet' }, 'done') : mayGoOn(j) ? stateOf(j.state) : tag(j.state)) },
  { head: 'Moved', sort: 'moved', show: (j) => [mayGoOn(j) ? meter(j.looked_at, j.total, `${count(j.moved)} moved`) : `${count(j.moved)} moved`, h('small', null, [j.stayed > 0 && `${count(j.stayed)} stayed${because(j)}`, mayGoOn(j) && rate(j.rate)].filter(Boolean).join(', ')), j.problem && h('p', { class: 'problem' }, visible(j.problem))] },
  { head: 'By', sort: 'user', show: (j) => h('bdi', null, visible(j.user)) },
  { head: 'Began', sort: 'began', show: (j) => time(j.began) },
  { head: '', show: (j) => mayGoOn(j) && [
    button(j.state === 'paused' ? 'Go on' : 'Pause', () => attempt(() => send('PUT', path('jobs', j.id), { state: j.state === 'paused' ? 'running' : 'paused' }), j.state === 'paused' ? 'It goes on.' : 'It waits.').then(at.refresh)),
    button('Cancel', () => attempt(() => send('DELETE', path('jobs', j.id)), 'It is cancelled: what has not begun to move stays.').then(at.refresh))] },
];

/** The jobs of a queue that run, or have ended within the last hour. @param {Json} q @param {AbortSignal} signal @returns {Promise<Json[]>} */
export async function jobsOf(q, signal) {
  /** @type {Json[]} */
  const all = await get('jobs', null, signal).catch(() => []); // the queue is shown all the same
  return all.filter((j) => j.queue === q.name && j.vhost === q.vhost && (mayGoOn(j) || Date.now() - j.ended < 3600000));
}

/** @type {import('./place.js').Page} */
export const jobs = {
  title: 'Jobs',
  load: (at) => get('jobs', null, at.signal),
  view: (list, at) => table(at, 'Jobs', list.filter((/** @type {Json} */ j) => !at.vhost || j.vhost === at.vhost), [{ head: 'Virtual host', sort: 'vhost', show: (j) => visible(j.vhost) }, ...jobColumns(at)]),
};
