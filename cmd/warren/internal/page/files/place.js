// Where somebody is, and links to elsewhere. The addresses are those of RabbitMQ's page, so that bookmarks work.

import { path } from './api.js';
import { visible } from './format.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./tree.js').Child} Child
 *
 * @typedef {object} User
 * @property {string} name
 * @property {string[]} tags
 * @property {boolean} is_internal_user the permissions are the broker's own, not those of another back end
 *
 * @typedef {object} Place
 * @property {string[]} path the parts of the address
 * @property {URLSearchParams} query what follows them
 * @property {AbortSignal} signal ends when somebody goes elsewhere
 * @property {User} user
 * @property {string} vhost which vhost lists are about, '' for all
 * @property {boolean} several whether lists have objects of several vhosts
 * @property {Json} state what is kept as long as the place is shown
 * @property {(changes: Record<string, string | null>) => void} set changes the query, and looks again
 * @property {() => Promise<void>} refresh looks again
 * @property {() => void} redraw shows the same data again
 * @property {() => boolean} isLeft whether another object or list is shown by now
 *
 * @typedef {object} Page
 * @property {string} title
 * @property {(at: Place) => Promise<any>} load asks for the data
 * @property {(data: any, at: Place) => Child} view shows them
 * @property {string} [needs] a tag that users need besides administrator
 */

const administrator = 'administrator';

/** Whether a user has a tag, or all of them. @param {User} user @param {string} tag */
export const may = (user, tag) => user.tags.includes(administrator) || user.tags.includes(tag);

/** A link to an object. @param {string[]} parts @param {string} [text] */
export function link(parts, text = parts[parts.length - 1]) {
  return h('a', { href: `#/${path(...parts)}`, dir: 'auto' }, visible(text));
}

/** @param {Json} o an exchange */
export const exchangeLink = (o) => link(['exchanges', o.vhost, o.name || 'amq.default'], o.name || '(default exchange)');

/** @param {Json} o a queue */
export const queueLink = (o) => link(['queues', o.vhost, o.name]);

/** Goes elsewhere. @param {...string} parts */
export function go(...parts) {
  location.hash = `#/${path(...parts)}`;
}
