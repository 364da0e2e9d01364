// Messages that go to a file, and come back from one.

import { fetchFile, path, send } from './api.js';
import { ask, explain, note } from './dialog.js';
import { save } from './download.js';
import { counted, visible } from './format.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** Saves messages of a queue, a line of JSON for each. They stay where they are. @param {Json} q @param {{match?: string, messages?: string[]}} which */
export async function saveMessages(q, { match, messages }) {
  note('The file is on its way. The messages stay in the queue.');
  try {
    save(`${q.name}.jsonl`, await fetchFile(`${path('queues', q.vhost, q.name)}/messages/export`, { match, messages: messages?.join(',') }), 'application/x-ndjson');
  } catch (error) {
    note(explain(error), true);
  }
}

/** The chosen files of which messages are in queues. Their dialog stays open if lines were refused. @type {WeakSet<File>} */
const imported = new WeakSet();

/** Puts the messages of a file into queues. @param {Place} at @param {Json} q */
export const bringBack = (at, q) => ask({
  title: 'Put messages of a file into their queues', verb: 'Put them there', text: h('p', null, 'The file has a line for each message, as this page saves them. A message whose line is handed in twice is there twice.'),
  fields: [
    { name: 'file', label: 'File', kind: 'file', required: true },
    { name: 'to', label: 'Into', kind: 'choice', choices: [['here', `This queue: ${visible(q.name)} in ${visible(q.vhost)}`], ['there', 'The queues that they were in'], ['origin', 'The queues in which they died, as they were before']] },
  ],
  run: async ({ file, to }) => {
    if (imported.has(file)) throw new RangeError('Messages of this file would be there twice. Choose a file that has only the lines that are missing.');
    const where = to === 'here' ? `${path('queues', q.vhost, q.name)}/messages/import` : `messages/import${to === 'origin' ? '?to=origin' : ''}`;
    const { messages, refused, next } = await send('POST', where, file, { 'Content-Type': 'application/x-ndjson' });
    if (messages > 0) imported.add(file);
    const done = `${counted(messages, 'message')} ${messages === 1 ? 'is' : 'are'} in ${to === 'here' ? 'the queue' : 'their queues'}.`;
    if (refused.length === 0) return note(done);
    const list = refused.slice(0, 5).map((/** @type {Json} */ { line, reason }) => `Line ${line}: ${visible(reason)}.`).join(' ');
    throw new RangeError(`${done} ${counted(refused.length, 'line')} ${refused.length === 1 ? 'was' : 'were'} refused. ${list}${refused.length > 5 ? ' …' : ''}${next ? ` The lines from ${next} on were not looked at.` : ''}`);
  },
}).then(() => {
  delete at.state.search;
  return at.refresh();
});
