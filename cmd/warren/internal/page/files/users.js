// Users, their tags, and what they may do where.

import { get, mustBeNew, path, Refusal, send } from './api.js';
import { ask } from './dialog.js';
import { counted, visible } from './format.js';
import { go, link } from './place.js';
import { button, facts, heading, pairs, section, tag } from './parts.js';
import { plainTable, table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 * @typedef {import('./dialog.js').Field} Field
 */

/** @type {import('./place.js').Page} */
export const users = {
  title: 'Users',
  needs: 'administrator',
  load: async (at) => {
    const [list, permissions] = await Promise.all([get('users', null, at.signal), get('permissions', null, at.signal)]);
    return list.map((/** @type {Json} */ u) => ({ ...u, vhosts: permissions.filter((/** @type {Json} */ p) => p.user === u.name).map((/** @type {Json} */ p) => p.vhost) }));
  },
  view: (list, at) => table(at, 'Users', list, [
    { head: 'Name', sort: 'name', show: (u) => link(['users', u.name]) },
    { head: 'Tags', sort: 'tags', show: (u) => u.tags.map((/** @type {string} */ t) => tag(visible(t))) },
    { head: 'Virtual hosts', show: (u) => (u.vhosts.length > 0 ? u.vhosts.map(visible).join(', ') : tag('none', 'They cannot use any virtual host', 'warn')), text: (u) => u.vhosts.join(' ') },
    { head: 'Limits', show: (u) => pairs(u.limits) },
    { head: 'Password', show: (u) => (u.password_hash ? 'yes' : 'none') },
  ], button('Add a user', () => add(), 'main')),
};

/** @param {Json} [u] @returns {Field[]} */
const secrets = (u) => [
  { name: 'password', label: u ? 'New password' : 'Password', kind: 'password', hint: u ? 'Empty: it stays.' : 'Empty: they log in with a certificate or a token.' },
  { name: 'tags', label: 'Tags', value: u?.tags.join(', ') ?? '', hint: 'What they see of this page: administrator, monitoring, policymaker, management; or none.' },
];

/** @param {string} name @param {Json} values @param {Json} [u] */
const put = (name, { password, tags }, u) => send('PUT', path('users', name), {
  tags: tags?.split(/[\s,]+/).filter(Boolean) ?? u?.tags, ...(password ? { password } : u?.password_hash ? { password_hash: u.password_hash, hashing_algorithm: u.hashing_algorithm } : { password_hash: '' }),
});

function add() {
  let made = '';
  return ask({
    title: 'Add a user', verb: 'Add them', fields: [{ name: 'name', label: 'Name', kind: 'name', required: true }, ...secrets()],
    run: (values) => mustBeNew(path('users', values.name)).then(() => put(made = values.name, values)),
  }).then(() => go('users', made));
}

/** @type {import('./place.js').Page} */
export const user = {
  title: 'User',
  needs: 'administrator',
  load: async (at) => {
    const own = path('users', at.path[1]);
    const [u, permissions, topics] = await Promise.all([get(own, null, at.signal), get(`${own}/permissions`, null, at.signal), get(`${own}/topic-permissions`, null, at.signal)]);
    return { u, permissions, topics };
  },
  view: ({ u, permissions, topics }, at) => [
    heading('User', visible(u.name), u.tags.map((/** @type {string} */ t) => tag(visible(t))), [button('Change', () => change(at, u)), button('Delete', () => remove(at, u), 'danger')]),
    facts([['Password', u.password_hash ? 'yes' : 'none'], ['Limits', pairs(u.limits)]]),
    permissionTables(at, permissions, topics, { user: u.name }),
  ],
};

/**
 * What users may do: of a user or in a vhost.
 * @param {Place} at @param {Json[]} permissions @param {Json[]} topics @param {{user?: string, vhost?: string}} known
 */
export const permissionTables = (at, permissions, topics, known) => [
  section('Permissions', plainTable('Permissions', [...ends(known), ...['configure', 'write', 'read'].map((what) => ({ head: what, show: (/** @type {Json} */ p) => h('code', null, visible(p[what])) })),
    { head: '', show: (p) => [button('Change', () => permit(at, known, p)), button('Take away', () => forbid(at, p, 'permissions'))] }], permissions),
  permissions.length === 0 && h('p', { class: 'problem' }, known.user === undefined ? 'Nobody may use it.' : 'They cannot use any virtual host.'), button('Allow', () => permit(at, known))),
  section('Topic permissions', topics.length === 0 && h('p', { class: 'empty' }, 'There are none: all routing keys may be used.'),
    topics.length > 0 && plainTable('Topic permissions', [...ends(known), { head: 'Exchange', show: (p) => visible(p.exchange) }, ...['write', 'read'].map((what) => ({ head: what, show: (/** @type {Json} */ p) => h('code', null, visible(p[what])) })),
      { head: '', show: (p) => [button('Change', () => narrow(at, known, p)), button('Take away', () => forbid(at, p, 'topic-permissions'))] }], topics), button('Narrow the routing keys', () => narrow(at, known))),
];

/** @param {{user?: string}} known @returns {import('./table.js').Column[]} */
const ends = (known) => [known.user === undefined ? { head: 'User', show: (p) => link(['users', p.user]) } : { head: 'Virtual host', show: (p) => link(['vhosts', p.vhost]) }];

/** @param {Place} at @param {{user?: string, vhost?: string}} known @returns {Field} */
const whose = (at, known) => (known.user === undefined ? { name: 'user', label: 'User', required: true } : { name: 'vhost', label: 'Virtual host', value: at.vhost || '/', required: true });

/** @param {Place} at @param {{user?: string, vhost?: string}} known @param {Json} [p] */
const permit = (at, known, p) => ask({
  title: p ? `Permissions of ${visible(p.user)}` : 'Permissions', vhost: p?.vhost, verb: 'Allow', text: h('p', null, 'Regular expressions for the names of queues and exchanges: .* is all of them, nothing is none.'),
  fields: [...(p ? [] : [whose(at, known)]), { name: 'configure', label: 'Configure: declare and delete', value: p?.configure ?? '.*' }, { name: 'write', label: 'Write: publish, bind queues', value: p?.write ?? '.*' },
    { name: 'read', label: 'Read: consume, purge, bind exchanges', value: p?.read ?? '.*' }],
  run: (values, edited) => (p ? regrant('permissions', p, edited) : grant('permissions', { ...known, ...values })),
}).then(at.refresh);

/** @param {Place} at @param {{user?: string, vhost?: string}} known @param {Json} [p] */
const narrow = (at, known, p) => ask({
  title: p ? `Topic permissions of ${visible(p.user)} for ${visible(p.exchange)}` : 'Topic permissions', vhost: p?.vhost, verb: 'Narrow them',
  text: h('p', null, 'Regular expressions for the routing keys that may be used with a topic exchange.'),
  fields: [...(p ? [] : [whose(at, known), { name: 'exchange', label: 'Exchange', kind: /** @type {const} */ ('name'), value: 'amq.topic', required: true }]),
    { name: 'write', label: 'Publish with', value: p?.write ?? '.*' }, { name: 'read', label: 'Bind with', value: p?.read ?? '.*' }],
  run: (values, edited) => (p ? regrant('topic-permissions', p, edited) : grant('topic-permissions', { ...known, ...values })),
}).then(at.refresh);

/** Adds permissions. The form begins with .*, so it must not replace narrower ones. @param {string} kind @param {Json} p */
async function grant(kind, p) {
  if (await granted(kind, p)) throw new RangeError('Such permissions are there already. Cancel, and change them.');
  return send('PUT', path(kind, p.vhost, p.user), p);
}

/** Changes permissions. What was taken away meanwhile does not come back. @param {string} kind @param {Json} p @param {Json} edited */
async function regrant(kind, p, edited) {
  const now = await granted(kind, p);
  if (!now) throw new RangeError('These permissions are not there any more.');
  return send('PUT', path(kind, p.vhost, p.user), { ...now, ...edited });
}

/** The permissions that a user has now in a vhost, or for an exchange of it. @param {string} kind @param {Json} p @returns {Promise<Json | undefined>} */
async function granted(kind, { vhost, user, exchange }) {
  try {
    return [await get(path(kind, vhost, user))].flat().find((p) => p.exchange === exchange);
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return undefined;
    throw error;
  }
}

/** @param {Place} at @param {Json} p @param {string} kind */
const forbid = (at, p, kind) => ask({
  title: `Take this from ${visible(p.user)}?`, verb: 'Take it away', loses: true,
  text: h('p', null, kind === 'permissions' ? `${visible(p.user)} can no longer use the virtual host ${visible(p.vhost)}.` : `${visible(p.user)} may use all routing keys with ${visible(p.exchange)}.`),
  run: () => send('DELETE', kind === 'permissions' ? path(kind, p.vhost, p.user) : `${path(kind, p.vhost, p.user, p.exchange)}/`), // the slash keeps an empty name a name
}).then(at.refresh);

/** The API takes only a whole user, so what is not edited is read anew: it may have been changed since it was shown. @param {Place} at @param {Json} u */
const change = (at, u) => ask({
  title: `Change ${visible(u.name)}`, verb: 'Change', fields: secrets(u), run: async (_, edited) => put(u.name, edited, await get(path('users', u.name))),
}).then(at.refresh);

/** @param {Place} at @param {Json} u */
async function remove(at, u) {
  const connections = await get(path('connections', 'username', u.name), { columns: 'name' });
  await ask({
    title: `Delete the user ${visible(u.name)}?`, from: at, verb: 'Delete them', loses: true,
    text: h('p', null, connections.length > 0 ? `${counted(connections.length, 'connection')} of theirs will be closed.` : 'They are not connected.', ' Their queues stay.'),
    run: () => send('DELETE', path('users', u.name)),
  });
  go('users');
}
