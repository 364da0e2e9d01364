// What the first page needs of the broker, asked while the other modules are still on their way.

/** What charts can be of: how many seconds, and how far apart the samples are. */
export const ranges = /** @type {Record<string, [string, number, number]>} */ ({
  '1m': ['the last minute', 60, 5],
  '10m': ['the last 10 minutes', 600, 10],
  '1h': ['the last hour', 3600, 60],
  '8h': ['the last 8 hours', 28800, 480],
  '1d': ['the last day', 86400, 1440],
});

/** Which of them an address chooses. @param {URLSearchParams} query */
export const rangeOf = (query) => Object.keys(ranges).find((key) => key === query.get('range')) ?? '10m';

/** What asks the API for samples. @param {URLSearchParams} query */
export function ages(query) {
  const [, age, step] = ranges[rangeOf(query)];
  const kinds = ['lengths', 'msg_rates', 'data_rates', 'node_stats'];
  return Object.fromEntries(kinds.flatMap((kind) => [[`${kind}_age`, age], [`${kind}_incr`, step]]));
}

/** @typedef {Record<string, string | number | boolean | undefined> | null} Query */

/** The address of something in the API. @param {string} at a path below api/ @param {Query} [query] */
export function address(at, query) {
  const given = Object.entries(query ?? {}).filter(([, value]) => value !== undefined && value !== '');
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  return `api/${at}${given.length > 0 ? `?${search}` : ''}`;
}

/** What is needed before anything can be shown. */
export const frame = /** @type {[string, Query][]} */ ([['vhosts', { columns: 'name' }], ['overview', { disable_stats: true }], ['whoami', null]]);

/** Answers that are on their way, by their addresses. @type {Map<string, Promise<Response>>} */
export const early = new Map();

/** What the overview shows. Only who monitors sees the last two. @param {URLSearchParams} query @param {boolean} monitors */
export const glance = (query, monitors) => /** @type {[string, Query][]} */ ([['overview', ages(query)], ...(monitors ? [['nodes', { node_stats_age: 600, node_stats_incr: 20 }], ['warren/doctor', null]] : [])]);

/** Where the browser keeps whether whoever was here last monitors. */
export const monitored = 'monitors';

const [path, query] = location.hash.replace(/^#\/?/, '').split('?');
const wanted = path ? frame : [...frame, ...glance(new URLSearchParams(query), localStorage.getItem(monitored) === 'true')];
for (const [at, more] of wanted) {
  const answer = fetch(address(at, more), { headers: { 'X-Warren-Page': '1' }, cache: 'no-store' });
  answer.catch(() => undefined); // whoever takes it is told
  early.set(address(at, more), answer);
}
