// Which page is at which address.

import { Silence } from './api.js';
import { overview } from './overview.js';

/** @typedef {import('./place.js').Page} Page */

/** The tabs, each with its pages by their addresses; those without a title are reached from others. @type {{title: string, pages: [string, string][]}[]} */
export const tabs = [
  { title: 'Overview', pages: [['Overview', ''], ['', 'nodes'], ['Cluster', 'cluster'], ['', 'cluster-name']] },
  { title: 'Connections', pages: [['Connections', 'connections']] },
  { title: 'Channels', pages: [['Channels', 'channels']] },
  { title: 'Exchanges', pages: [['Exchanges', 'exchanges']] },
  { title: 'Queues and Streams', pages: [['All', 'queues'], ['Streams', 'streams'], ['Jobs', 'jobs']] },
  { title: 'Flow', pages: [['Flow', 'flow']] },
  { title: 'Admin', pages: [
    ['Users', 'users'], ['Virtual Hosts', 'vhosts'], ['Policies', 'policies'], ['Operator Policies', 'operator-policies'], ['Limits', 'limits'], ['Usage', 'usage'],
    ['Definitions', 'definitions'], ['Settings', 'settings'], ['Feature Flags', 'feature-flags'], ['Deprecated Features', 'deprecated-features'],
  ] },
];

const first = async () => overview;

/** Pages are fetched when somebody goes there, or has seen the first. @type {Record<string, () => Promise<Page>>} */
const lists = {
  '': first, nodes: first,
  cluster: async () => (await import('./cluster.js')).cluster,
  'cluster-name': async () => (await import('./cluster.js')).cluster,
  connections: async () => (await import('./connections.js')).connections,
  channels: async () => (await import('./connections.js')).channels,
  exchanges: async () => (await import('./exchanges.js')).exchanges,
  queues: async () => (await import('./queues.js')).queues,
  streams: async () => (await import('./queues.js')).streams,
  jobs: async () => (await import('./jobs.js')).jobs,
  flow: async () => (await import('./flow.js')).flow,
  users: async () => (await import('./users.js')).users,
  vhosts: async () => (await import('./vhosts.js')).vhosts,
  policies: async () => (await import('./policies.js')).policies,
  'operator-policies': async () => (await import('./policies.js')).operatorPolicies,
  limits: async () => (await import('./limits.js')).limits,
  usage: async () => (await import('./usage.js')).usage,
  definitions: async () => (await import('./definitions.js')).definitions,
  settings: async () => (await import('./definitions.js')).settings,
  'feature-flags': async () => (await import('./definitions.js')).features,
  'deprecated-features': async () => (await import('./definitions.js')).deprecated,
};

/** @type {Record<string, () => Promise<Page>>} */
const objects = {
  nodes: async () => (await import('./cluster.js')).node,
  connections: async () => (await import('./connections.js')).connection,
  channels: async () => (await import('./connections.js')).channel,
  exchanges: async () => (await import('./exchanges.js')).exchange,
  queues: async () => (await import('./queue.js')).queue,
  users: async () => (await import('./users.js')).user,
  vhosts: async () => (await import('./vhosts.js')).vhost,
};

/** @type {Page} */
const nowhere = { title: 'Nothing here', load: async () => ({}), view: () => 'There is no page at this address.' };

/** @param {string[]} path @returns {Promise<Page>} */
export async function pageOf(path) {
  const [kind = ''] = path;
  const page = (path.length > 1 ? [objects, lists] : [lists]).find((pages) => Object.hasOwn(pages, kind))?.[kind];
  try {
    return page ? await page() : nowhere;
  } catch {
    throw new Silence('The broker does not answer.');
  }
}

/** Fetches what is not there yet, so that nobody waits for it later. */
export async function fetchAll() {
  for (const page of [...Object.values(lists), ...Object.values(objects)]) await page().catch(() => undefined);
}
