// The graph of how messages flow through a vhost.

import { get, path } from './api.js';
import { count, rate, visible } from './format.js';
import { picture } from './graph.js';
import { heading } from './parts.js';
import { exchangesOf } from './routing.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./place.js').Place} Place
 * @typedef {import('./graph.js').Spot} Spot
 * @typedef {import('./layout.js').Line} Line
 * @typedef {import('./layout.js').Stop} Stop
 */

/** How large everything is drawn. */
const size = { column: 300, row: 46, width: 170, height: 34, edge: 20 };

/** The most queues that are drawn: more would be slow, and nobody could read them. */
const queuesMax = 500;

/** @type {import('./place.js').Page} */
export const flow = {
  title: 'Flow',
  load: async (at) => {
    const vhost = at.path[1] ?? (at.vhost || await firstVHost(at.signal));
    if (vhost === undefined) return { vhost: '', exchanges: [], bindings: [], queues: [], total: 0, consumers: [], connections: [] };
    const of = (/** @type {string} */ kind, /** @type {string} */ columns, /** @type {Json} */ more = {}) => get(path(kind, vhost), { columns, ...more }, at.signal);
    const busiest = (/** @type {string} */ name) => of('queues', 'name,vhost,messages,arguments,effective_policy_definition,message_stats.publish_details.rate,message_stats.deliver_get_details.rate',
      { name, page: 1, page_size: queuesMax, sort: 'message_stats.publish_details.rate', sort_reverse: true });
    const [exchanges, queues, consumers, connections] = await Promise.all([
      exchangesOf(vhost, 'vhost,message_stats.publish_in_details.rate', at.signal),
      busiest(''),
      of('consumers', 'queue,channel_details.connection_name'), get(`${path('vhosts', vhost)}/connections`, { columns: 'name,user_provided_name' }, at.signal),
    ]);
    const bindings = await bindingsOf(exchanges.filter((/** @type {Json} */ x) => x.name !== ''), vhost, queues.total_count, at.signal);
    const name = at.query.get('name');
    const named = name && queues.total_count > queuesMax ? (await busiest(name)).items : [];
    return { vhost, exchanges, bindings, queues: byName([...queues.items, ...named]), total: queues.total_count, consumers, connections };
  },
  view: (data, at) => {
    const name = at.query.get('name') ?? '';
    const flows = at.query.get('flows') === 'true';
    at.state.open ??= new Set();
    const graph = picture(data, { name, flows, open: at.state.open });
    return [
      heading('How messages flow in', visible(data.vhost), null, null),
      h('form', { class: 'try', onsubmit: (/** @type {Event} */ event) => event.preventDefault() },
        h('label', null, 'Only what hangs together with ', h('input', { type: 'search', value: name, spellcheck: 'false', onchange: (/** @type {any} */ event) => at.set({ name: event.target.value || null }) })),
        h('label', null, h('input', { type: 'checkbox', checked: flows, onchange: (/** @type {any} */ event) => at.set({ flows: event.target.checked ? 'true' : null }) }), ' Only what flows'),
        at.state.open.size > 0 && h('button', { type: 'button', onclick: () => { at.state.open.clear(); at.redraw(); } }, 'Draw many as one again')),
      graph.stops.length === 0 ? h('p', { class: 'empty' }, 'There is nothing to draw.') : h('div', { class: 'scroll graph', tabindex: 0, role: 'region', 'aria-label': 'Graph' }, draw(graph, at)),
      data.total > queuesMax && h('p', { class: 'quiet' }, `Of ${count(data.total)} queues, only the ${queuesMax} busiest are looked at${name && `, and up to ${queuesMax} that have this in their name`}.`),
      h('p', { class: 'key' }, h('span', { class: 'binding' }, 'bindings, with routing keys'), h('span', { class: 'dead' }, 'dead letters'), h('span', { class: 'alternate' }, 'what no binding selects')),
    ];
  },
};

/** Each queue once, in an order that does not change with their rates. @param {Json[]} queues */
const byName = (queues) => [...new Map(queues.map((q) => [q.name, q])).values()].sort((a, b) => (a.name < b.name ? -1 : 1));

/** The first vhost that the user may look into: who monitors is told the names of others too. @param {AbortSignal} signal @returns {Promise<string | undefined>} */
const firstVHost = async (signal) => (await get('exchanges', { page: 1, page_size: 1, columns: 'vhost' }, signal)).items[0]?.vhost;

/**
 * All bindings, in one answer; but every queue has one to the default exchange, so where there are very many each exchange is asked for its own.
 * @param {Json[]} exchanges @param {string} vhost @param {number} queues @param {AbortSignal} signal
 */
async function bindingsOf(exchanges, vhost, queues, signal) {
  const columns = 'source,destination,destination_type,routing_key';
  if (queues < 2000 || exchanges.length > 200) return get(path('bindings', vhost), { columns }, signal);
  const lists = await Promise.all(exchanges.map((x) => get(`${path('exchanges', vhost, x.name)}/bindings/source`, { columns }, signal)));
  return lists.flat();
}

/** The upper left corner of a stop. @param {Stop} stop */
const corner = ({ column, y }) => [size.edge + column * size.column, size.edge + y * size.row];

/** @param {ReturnType<typeof picture>} graph @param {Place} at */
function draw({ stops, lines, columns, rows }, at) {
  const [width, height] = [(columns - 1) * size.column + size.width + 2 * size.edge, rows * size.row + 2 * size.edge - (size.row - size.height)];
  return h('svg', { width, height, viewBox: `0 0 ${width} ${height}` }, lines.map(drawLine), stops.map(({ spot }, i) => spot && box(spot, corner(stops[i]), at)));
}

/** A path through a line's stops, to the right, or back. @param {Line} line */
function trace({ stops, port }) {
  const middle = size.height / 2;
  const first = stops[0];
  const back = stops[stops.length - 1].column <= first.column;
  const [near, far] = back ? [size.width, 0] : [0, size.width];
  const bend = back ? -60 : 60;
  let [x, y] = corner(first);
  let path = `M${x + far},${y + middle}`;
  [x, y] = [x + far, y + middle];
  for (const stop of stops.slice(1)) {
    const [left, top] = corner(stop);
    const end = [left + near, top + middle + (stop.spot ? port * 22 : 0)];
    path += `C${x + bend},${y} ${end[0] - bend},${end[1]} ${end[0]},${end[1]}`;
    [x, y] = end;
    if (!stop.spot) path += `H${x = left + far}`;
  }
  return { path, x, y, back };
}

/** @param {Line} line */
function drawLine(line) {
  const { way, stops } = line;
  const { path: d, x, y, back } = trace(line);
  const thick = way.flows ? Math.min(7, 1.5 + Math.log10(1 + (way.rate ?? 0)) * 1.5) : 1.2;
  const keys = way.keys.filter((key) => key !== '');
  // the mark keeps the numbers out of a key that is written from right to left
  const key = keys.length > 0 && `${cutTo(visible(keys[0]), 85, 11)}\u200e${keys.length > 1 ? ` +${keys.length - 1}` : ''}`;
  const label = [key, way.rate && rate(way.rate)].filter(Boolean).join(' · ');
  const [startX, startY] = corner(stops[0]);
  // what several ways lead to has its labels where they end; a queue's consumers where they begin
  const place = way.kind === 'consumer' ? { x: startX + size.width + 8, y: startY + size.height / 2 - 6 } : { x: x - 8, y: y - thick / 2 - 3, 'text-anchor': 'end' };
  return h('g', { key: `${way.kind} ${way.from} ${way.to}`, class: `way ${way.kind}${way.flows ? ' flows' : ''}` },
    h('title', null, [way.kind === 'dead' ? 'Dead letters' : keys.map(visible).join(', '), rate(way.rate)].filter(Boolean).join(' · ')),
    h('path', { d, 'stroke-width': thick }), label && !back && Math.abs(line.port) <= 0.5 && h('text', place, label));
}

const ruler = /** @type {CanvasRenderingContext2D} */ (document.createElement('canvas').getContext('2d'));

/** As much of a text as fits into a width. @param {string} text @param {number} widthPx @param {number} fontPx as in the style sheet */
function cutTo(text, widthPx, fontPx) {
  ruler.font = `${fontPx}px system-ui, sans-serif`;
  const fits = (/** @type {string} */ part) => ruler.measureText(part).width <= widthPx;
  if (fits(text)) return text;
  const letters = [...text];
  const length = letters.findIndex((_, i) => !fits(`${letters.slice(0, i + 1).join('')}…`));
  return `${letters.slice(0, length).join('')}…`;
}

/** @param {Spot} spot @param {number[]} corner @param {Place} at */
function box(spot, [x, y], at) {
  const name = visible(spot.name);
  const numbers = [spot.waiting > 0 && count(spot.waiting), rate(spot.rate)].filter(Boolean).join(' · ');
  const said = `${{ exchange: 'Exchange', queue: 'Queue', client: 'Client', several: '' }[spot.kind]} ${name}${numbers ? `, ${numbers}` : ''}`;
  const href = `#/${path(...spot.to)}`;
  const open = (/** @type {Event} */ event) => {
    if (spot.kind !== 'several') return;
    event.preventDefault();
    at.state.open.add(spot.id);
    at.redraw();
    /** @type {SVGElement | null} */ (document.querySelector(`.spot[href="${href}"]`))?.focus();
  };
  return h('a', { key: spot.id, class: `spot ${spot.kind}`, href, onclick: open, 'aria-label': said },
    h('title', null, said), h('rect', { x, y, width: size.width, height: size.height, rx: spot.kind === 'exchange' ? 17 : 5 }),
    h('text', { x: x + 14, y: y + (numbers ? 15 : 21), class: 'name' }, cutTo(name, size.width - 22, 12.5)),
    numbers && h('text', { x: x + 14, y: y + 28, class: 'numbers' }, numbers));
}
