// Limits of virtual hosts and users.

import { get, path, send } from './api.js';
import { ask } from './dialog.js';
import { count, visible } from './format.js';
import { button, section, unseen } from './parts.js';
import { plainTable } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

const common = ['max-connections', 'max-publish-rate', 'max-publish-bytes-rate', 'max-deliver-rate', 'max-deliver-bytes-rate', 'max-declare-rate', 'max-connection-rate', 'max-request-rate',
  'max-stored-messages', 'max-stored-bytes', 'max-message-size', 'max-headers', 'max-headers-size'];

/** @type {import('./place.js').Page} */
export const limits = {
  title: 'Limits',
  needs: 'administrator',
  load: async (at) => {
    const [vhosts, users] = await Promise.all([get('vhost-limits', null, at.signal), get('user-limits', null, at.signal)]);
    return { vhosts, users };
  },
  view: ({ vhosts, users }, at) => [
    unseen('Limits'),
    part(at, 'Limits of virtual hosts', 'vhost', vhosts, [...common, 'max-queues']),
    part(at, 'Limits of users', 'user', users, [...common, 'max-channels']),
  ],
};

/** @param {Place} at @param {string} title @param {'vhost' | 'user'} kind @param {Json[]} list @param {string[]} names */
function part(at, title, kind, list, names) {
  const rows = list.flatMap((o) => Object.entries(o.value).map(([limit, n]) => ({ of: o[kind], limit, n })));
  /** @type {import('./dialog.js').Field[]} */
  const which = [{ name: 'of', label: kind === 'user' ? 'User' : 'Virtual host', value: kind === 'vhost' ? at.vhost || '/' : '', required: true }, { name: 'limit', label: 'Limit', kind: 'choice', choices: names }];
  const set = (/** @type {Json} */ row = {}) => ask({
    title: row.limit ? `Change ${row.limit} of ${visible(row.of)}` : title, verb: 'Set it',
    fields: [...(row.limit ? [] : which),
      { name: 'value', label: 'Value', kind: 'number', value: row.n, required: true, hint: '-1 is no limit. Rates are by the second, sizes in bytes.' }],
    run: ({ of = row.of, limit = row.limit, value }) => send('PUT', path(`${kind}-limits`, of, limit), { value }),
  }).then(at.refresh);
  const remove = (/** @type {Json} */ row) => ask({ title: `Take ${row.limit} of ${visible(row.of)} away?`, verb: 'Take it away', loses: true, run: () => send('DELETE', path(`${kind}-limits`, row.of, row.limit)) }).then(at.refresh);
  return section(title, rows.length === 0 ? h('p', { class: 'empty' }, 'There are none.') : plainTable(title, [
    { head: kind === 'user' ? 'User' : 'Virtual host', show: (row) => h('bdi', null, visible(row.of)) }, { head: 'Limit', show: (row) => row.limit }, { head: 'Value', number: true, show: (row) => count(row.n) },
    { head: '', show: (row) => [button('Change', () => set(row)), button('Take away', () => remove(row))] },
  ], rows), button('Set a limit', () => set()));
}
