// Definitions up and down, settings, and features that can be switched.

import { fetchFile, get, path, Refusal, send } from './api.js';
import { ask, attempt, note } from './dialog.js';
import { save } from './download.js';
import { counted, visible } from './format.js';
import { indent } from './json.js';
import { may } from './place.js';
import { button, section, tag, unseen } from './parts.js';
import { table } from './table.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 */

/** @type {import('./place.js').Page} */
export const definitions = {
  title: 'Definitions',
  needs: 'administrator',
  load: async () => ({}),
  view: (_, at) => {
    const where = at.vhost ? path('definitions', at.vhost) : 'definitions';
    const what = at.vhost ? `the virtual host ${visible(at.vhost)}` : 'the broker';
    return [
      unseen('Definitions'),
      section('Export', h('p', null, at.vhost ? `Policies, parameters, exchanges, queues and bindings of ${what}, without messages, users or permissions.`
        : 'Users, virtual hosts, permissions, policies, exchanges, queues and bindings of the broker, without messages. The file holds the hashes of passwords: keep it as you keep those.'),
        button('Save the definitions', () => attempt(async () => save(`definitions${at.vhost ? `-${at.vhost}` : ''}.json`, indent(await (await fetchFile(where, {})).text()), 'application/json'), 'The definitions are saved.'), 'main')),
      section('Import', h('p', null, 'What the file has and the broker has not is added; users, policies and parameters of the same name are replaced. Nothing is deleted. Files of RabbitMQ are taken as they are.'),
        button('Import definitions …', () => ask({
          title: `Import definitions into ${what}`, verb: 'Import', fields: [{ name: 'file', label: 'File', kind: 'file', required: true }],
          run: async ({ file }) => {
            const there = summary(listsOf(await textOf(file)), Boolean(at.vhost));
            await handIn(where, file);
            note(there);
          },
        }))),
    ];
  },
};

/** Reads a file, also in UTF-16, as PowerShell saves it. @param {File} file */
async function textOf(file) {
  const data = new Uint8Array(await file.arrayBuffer());
  return new TextDecoder({ 0xff: 'utf-16le', 0xfe: 'utf-16be' }[data[0]] ?? 'utf-8').decode(data);
}

/** The lists that an import into one virtual host reads, and those that an import into the broker does. */
const ofVHost = ['parameters', 'policies', 'warren_policies', 'queues', 'exchanges', 'warren_vhost_limits', 'bindings'];
const ofBroker = [...ofVHost, 'users', 'vhosts', 'permissions', 'global_parameters', 'topic_permissions', 'warren_topic_permissions', 'warren_user_limits'];

/** The lists of a file of definitions, with their names. @param {string} text @returns {[string, Json[]][]} */
function listsOf(text) {
  try {
    return Object.entries(JSON.parse(text) ?? {}).filter(([, list]) => Array.isArray(list));
  } catch (error) {
    throw new RangeError(`The file is not JSON: ${/** @type {Error} */ (error).message}`);
  }
}

/** What will be imported from a file, and what not. A file for another place is refused. @param {[string, Json[]][]} all @param {boolean} intoOne into one virtual host */
function summary(all, intoOne) {
  const read = intoOne ? ofVHost : ofBroker;
  if (!all.some(([name]) => read.includes(name))) throw new RangeError(`The file has no definitions${intoOne ? ' of a virtual host' : ''}.`);
  const filled = all.filter(([, list]) => list.length > 0);
  const vhosts = new Set(filled.filter(([name]) => ofVHost.includes(name)).flatMap(([, list]) => list.map((o) => o?.vhost)).filter(Boolean));
  if (intoOne && vhosts.size > 1) {
    throw new RangeError('The file has several virtual hosts, which would all be put into this one. Select all virtual hosts, and import it then.');
  }
  const taken = filled.filter(([name]) => read.includes(name));
  if (!intoOne && vhosts.size === 0 && taken.length > 0 && taken.every(([name]) => ofVHost.includes(name))) {
    throw new RangeError('The file names no virtual host. Select the virtual host that it is for, and import it then.');
  }
  const counts = taken.map(([name, list]) => counted(list.length, name.replaceAll('_', ' ').replace(/ies$/, 'y').replace(/s$/, ''), name.replaceAll('_', ' ')));
  const left = filled.filter(([name]) => !read.includes(name)).map(([name]) => visible(name));
  return `Imported: ${counts.join(', ') || 'nothing'}.${left.length > 0 ? ` Left out: ${left.join(', ')}.` : ''}`;
}

/** Imports a file. The broker stops at what it refuses, and keeps the rest. @param {string} where @param {File} file */
async function handIn(where, file) {
  try {
    await send('POST', where, file, { 'Content-Type': 'application/json' });
  } catch (error) {
    const begun = error instanceof Refusal && [400, 503].includes(error.status) && !error.message.startsWith('failed_to_parse_json');
    throw begun ? new RangeError(`${error.message.replace(/\.$/, '')}. Other parts of the file may have been imported.`) : error;
  }
}

/** @type {import('./place.js').Page} */
export const settings = {
  title: 'Settings',
  needs: 'administrator',
  load: (at) => get('config/effective', null, at.signal),
  view: (all, at) => table(at, 'Settings of this node', Object.entries(all).map(([name, value]) => ({ name, value })), [
    { head: 'Name', sort: 'name', show: (s) => h('code', null, s.name) }, { head: 'Value', sort: 'value', show: (s) => visible(s.value) },
  ]),
};

/** @type {import('./place.js').Page} */
export const features = {
  title: 'Feature Flags',
  load: (at) => get('feature-flags', null, at.signal),
  view: (list, at) => table(at, 'Feature Flags', list, [
    { head: 'Name', sort: 'name', show: (f) => f.name }, { head: 'State', sort: 'state', show: (f) => (f.state === 'enabled' ? h('span', { class: 'quiet' }, f.state) : tag(f.state, undefined, 'warn')) }, { head: 'About', sort: 'desc', wide: true, show: (f) => f.desc },
    { head: '', show: (f) => f.state !== 'enabled' && may(at.user, 'administrator') && button('Enable', () => ask({
      title: `Enable ${f.name}?`, verb: 'Enable it', loses: true, text: h('p', null, 'Older versions of the broker cannot go on with the data after this. It cannot be undone.'), run: () => send('PUT', `${path('feature-flags', f.name)}/enable`, {}),
    }).then(at.refresh)) },
  ]),
};

/** @type {import('./place.js').Page} */
export const deprecated = {
  title: 'Deprecated Features',
  load: (at) => get('deprecated-features', null, at.signal),
  view: (list, at) => table(at, 'Deprecated Features', list, [
    { head: 'Name', sort: 'name', show: (f) => f.name }, { head: 'State', sort: 'state', show: (f) => f.state }, { head: 'Phase', sort: 'deprecation_phase', show: (f) => f.deprecation_phase.replaceAll('_', ' ') }, { head: 'About', sort: 'desc', wide: true, show: (f) => f.desc },
  ]),
};
