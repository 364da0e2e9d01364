// How the objects of a vhost hang together.

import { value } from './format.js';
import { arrange } from './layout.js';

/**
 * @typedef {import('./api.js').Json} Json
 *
 * @typedef {object} Spot an object in the picture
 * @property {string} id
 * @property {'exchange' | 'queue' | 'client' | 'several'} kind
 * @property {string} name
 * @property {string[]} to the address that it leads to; of several queues, that of the first
 * @property {number} rate messages a second, as far as they are counted
 * @property {boolean} flows
 * @property {number} waiting messages in it
 *
 * @typedef {object} Way
 * @property {string} from
 * @property {string} to
 * @property {'binding' | 'consumer' | 'dead' | 'alternate'} kind
 * @property {string[]} keys
 * @property {number | null} rate null: not known, because its end has others
 * @property {boolean} [flows] something does, however much it is
 */

/** From how many queues on that hang in the same way they are drawn as one. */
const severalMin = 6;

const flowing = (/** @type {Json} */ o, /** @type {string} */ name) => o.message_stats?.[`${name}_details`]?.rate ?? 0;

/**
 * Makes the picture of what the API says.
 * @param {{exchanges: Json[], bindings: Json[], queues: Json[], consumers: Json[], connections: Json[]}} data
 * @param {{name: string, flows: boolean, open: Set<string>}} wanted
 */
export function picture({ exchanges, bindings, queues, consumers, connections }, wanted) {
  /** @type {Map<string, Spot>} */
  const spots = new Map();
  const put = (/** @type {Omit<Spot, 'flows'>} */ spot) => spots.set(spot.id, { ...spot, flows: spot.rate > 0 });
  for (const x of exchanges) put({ id: `x ${x.name}`, kind: 'exchange', name: x.name || '(default exchange)', to: ['exchanges', x.vhost, x.name || 'amq.default'], rate: flowing(x, 'publish_in'), waiting: 0 });
  for (const q of queues) put({ id: `q ${q.name}`, kind: 'queue', name: q.name, to: ['queues', q.vhost, q.name], rate: Math.max(flowing(q, 'publish'), flowing(q, 'deliver_get')), waiting: q.messages ?? 0 });
  const ways = [...bound(bindings), ...consumed(consumers, connections, put), ...lost(queues, exchanges)].filter((way) => spots.has(way.from) && spots.has(way.to));
  rates(spots, ways, queues);
  passOn(spots, ways, new Set(exchanges.filter(({ type }) => type === 'fanout').map(({ name }) => `x ${name}`)));
  keep(spots, ways, wanted);
  const left = ways.filter((way) => spots.has(way.from) && spots.has(way.to));
  return arrange(spots, gather(spots, left, wanted.open));
}

/** @param {Json[]} bindings @returns {Way[]} */
function bound(bindings) {
  /** @type {Map<string, Way>} */
  const ways = new Map();
  for (const b of bindings) {
    if (b.source === '') continue; // every queue has one
    const [from, to] = [`x ${b.source}`, `${b.destination_type === 'queue' ? 'q' : 'x'} ${b.destination}`];
    const way = ways.get(JSON.stringify([from, to])) ?? { from, to, kind: 'binding', keys: [], rate: null };
    way.keys.push(b.routing_key);
    ways.set(JSON.stringify([from, to]), way);
  }
  return [...ways.values()];
}

/** @param {Json[]} consumers @param {Json[]} connections @param {(spot: Omit<Spot, 'flows'>) => void} put @returns {Way[]} */
function consumed(consumers, connections, put) {
  const names = new Map(connections.map((c) => [c.name, value(c.user_provided_name || c.name)]));
  /** @type {Map<string, Way>} */
  const ways = new Map();
  for (const c of consumers) {
    const connection = c.channel_details?.connection_name;
    if (!connection) continue;
    const id = `c ${connection}`;
    put({ id, kind: 'client', name: names.get(connection) ?? connection, to: ['connections', connection], rate: 0, waiting: 0 });
    ways.set(JSON.stringify([c.queue.name, id]), { from: `q ${c.queue.name}`, to: id, kind: 'consumer', keys: [], rate: null });
  }
  return [...ways.values()];
}

/** Where messages go that no consumer took, or no binding. @param {Json[]} queues @param {Json[]} exchanges @returns {Way[]} */
function lost(queues, exchanges) {
  const setting = (/** @type {Json} */ q, /** @type {string} */ name) => q.arguments?.[`x-${name}`] ?? q.effective_policy_definition?.[name];
  const dead = queues.map((q) => ({ from: `q ${q.name}`, x: setting(q, 'dead-letter-exchange'), key: setting(q, 'dead-letter-routing-key'), kind: /** @type {const} */ ('dead') }));
  const alternate = exchanges.map((x) => ({ from: `x ${x.name}`, x: x.alternate, key: undefined, kind: /** @type {const} */ ('alternate') }));
  return [...dead, ...alternate].filter(({ x, key }) => (x === '' ? key : x) !== undefined).map(({ from, x, key, kind }) =>
    ({ from, to: x === '' ? `q ${key}` : `x ${x}`, kind, keys: [], rate: null }));
}

/** What flows on a way is known where its queue has no other. @param {Map<string, Spot>} spots @param {Way[]} ways @param {Json[]} queues */
function rates(spots, ways, queues) {
  // The default exchange feeds queues without a way: while it does, exchanges that nothing comes to are not taken for their source.
  const fed = new Set([...spots.values()].filter(({ kind, flows }) => kind === 'exchange' && flows).map(({ id }) => id));
  const direct = fed.has('x ');
  for (const way of ways) if (way.kind === 'dead') fed.add(way.to);
  reach(fed, ways.filter((way) => way.to.startsWith('x ')), 'from', 'to');
  // Nor does a way carry more than its exchange gets, which is known if only publishers feed that.
  const ends = new Set(ways.map((way) => way.to));
  const most = (/** @type {string} */ id) => (direct && !ends.has(id) ? /** @type {Spot} */ (spots.get(id)).rate : Infinity);
  const to = Map.groupBy(ways.filter(({ kind }) => kind !== 'dead'), (way) => way.to);
  const from = Map.groupBy(ways.filter(({ kind }) => kind === 'consumer'), (way) => way.from);
  for (const q of queues) {
    const [ins, outs] = [to.get(`q ${q.name}`) ?? [], from.get(`q ${q.name}`) ?? []];
    if (ins.length === 1 && (!direct || fed.has(ins[0].from))) ins[0].rate = Math.min(flowing(q, 'publish'), most(ins[0].from));
    if (outs.length === 1) outs[0].rate = flowing(q, 'deliver_get');
  }
  for (const way of ways) way.flows = Boolean(way.rate);
}

/**
 * What exchanges get from others is not counted, but shows in what leaves them. A fanout sends everything each way: then it is known how much that is.
 * @param {Map<string, Spot>} spots @param {Way[]} ways @param {Set<string>} fanouts
 */
function passOn(spots, ways, fanouts) {
  const from = Map.groupBy(ways, (way) => way.from);
  const to = Map.groupBy(ways.filter(({ kind }) => kind !== 'dead'), (way) => way.to);
  const waiting = [...spots.values()].filter(({ kind, flows }) => kind === 'exchange' && !flows);
  for (let spot = waiting.pop(); spot; spot = waiting.pop()) {
    const out = (from.get(spot.id) ?? []).filter(({ flows }) => flows);
    if (spot.flows || out.length === 0) continue;
    spot.flows = true;
    const ins = to.get(spot.id) ?? [];
    if (ins.length !== 1) continue;
    ins[0].flows = true;
    if (fanouts.has(spot.id)) ins[0].rate = Math.max(...out.map(({ rate }) => rate ?? 0));
    waiting.push(/** @type {Spot} */ (spots.get(ins[0].from)));
  }
}

/** Leaves out what is not wanted: what does not flow, what neither has the name nor hangs together with it. @param {Map<string, Spot>} spots @param {Way[]} ways @param {{name: string, flows: boolean}} wanted */
function keep(spots, ways, { name, flows }) {
  const ends = new Set(ways.flatMap(({ from, to }) => [from, to]));
  const fed = new Set(ways.filter(({ from, kind }) => kind === 'consumer' && spots.get(from)?.flows).map(({ to }) => to));
  for (const { id, kind, flows: own } of [...spots.values()]) {
    if (flows ? !own && !fed.has(id) : kind !== 'queue' && !ends.has(id)) spots.delete(id);
  }
  if (!name) return;
  const left = ways.filter(({ from, to }) => spots.has(from) && spots.has(to));
  const named = [...spots.values()].filter((spot) => spot.name.toLowerCase().includes(name.toLowerCase())).map(({ id }) => id);
  const kept = new Set(named);
  reach(kept, left, 'from', 'to');
  reach(kept, left, 'to', 'from', new Set(named));
  for (const id of [...spots.keys()]) if (!kept.has(id)) spots.delete(id);
}

/** Adds what can be reached. @param {Set<string>} all @param {Way[]} ways @param {'from' | 'to'} here @param {'from' | 'to'} there @param {Set<string>} [start] */
function reach(all, ways, here, there, start = new Set(all)) {
  for (const id of start) {
    for (const way of ways) {
      if (way[here] === id && way.kind !== 'dead') start.add(way[there]);
    }
  }
  for (const id of start) all.add(id);
}

/** Makes one spot of many queues that hang in the same way. @param {Map<string, Spot>} spots @param {Way[]} ways @param {Set<string>} open @returns {Way[]} */
function gather(spots, ways, open) {
  /** @type {Map<string, string[]>} */
  const alike = new Map();
  /** @type {Map<string, string[]>} */
  const ends = new Map();
  for (const { from, to, kind } of ways) {
    if (from.startsWith('q ')) ends.set(from, [...(ends.get(from) ?? []), `${kind} ${to}`]);
    if (to.startsWith('q ')) ends.set(to, [...(ends.get(to) ?? []), from]);
  }
  for (const spot of spots.values()) {
    if (spot.kind !== 'queue') continue;
    const shape = JSON.stringify((ends.get(spot.id) ?? []).sort());
    alike.set(shape, [...(alike.get(shape) ?? []), spot.id]);
  }
  /** @type {Map<string, string>} */
  const into = new Map();
  for (const [shape, ids] of alike) {
    if (ids.length < severalMin || open.has(shape)) continue;
    const all = ids.map((id) => /** @type {Spot} */ (spots.get(id)));
    for (const id of ids) into.set(id, shape) && spots.delete(id);
    spots.set(shape, { id: shape, kind: 'several', name: `${ids.length} queues: ${all[0].name} …`, to: all[0].to, rate: sum(all, 'rate'), flows: all.some(({ flows }) => flows), waiting: sum(all, 'waiting') });
  }
  /** @type {Map<string, Way>} */
  const merged = new Map();
  for (const way of ways) {
    const [from, to] = [into.get(way.from) ?? way.from, into.get(way.to) ?? way.to];
    const key = JSON.stringify([from, to, way.kind]);
    const other = merged.get(key);
    merged.set(key, { ...way, from, to, keys: [...new Set([...(other?.keys ?? []), ...way.keys])], rate: other ? (other.rate ?? 0) + (way.rate ?? 0) : way.rate, flows: way.flows || other?.flows });
  }
  return [...merged.values()];
}

/** @param {Spot[]} all @param {'rate' | 'waiting'} what */
const sum = (all, what) => all.reduce((total, spot) => total + spot[what], 0);
