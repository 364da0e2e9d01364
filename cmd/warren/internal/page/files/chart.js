// Charts of what the API has sampled: <time-chart> with values where the pointer is, and <spark-line> for rows of lists.

import { rangeOf, ranges } from './first.js';
import { bytes, count, milliseconds, rate } from './format.js';
import { draw, h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {[time: number, value: number | null][]} Points null: there was nothing to measure
 * @typedef {{name: string, points: Points, colour: number}} Line
 */

/** The samples of a length, the oldest first. @param {Json | undefined} details @returns {Points} */
export function lengths(details) {
  return (details?.samples ?? []).map((/** @type {Json} */ s) => [s.timestamp, s.sample]).reverse();
}

/** How fast a counter rose between its samples. @param {Json | undefined} details @returns {Points} */
export function speeds(details) {
  const points = lengths(details);
  return points.slice(1).map(([time, value], i) => [time, Math.max(0, ((Number(value) - Number(points[i][1])) * 1000) / (time - points[i][0]))]);
}

/** The next round number above; bytes are round in units of 1,024. @param {number} n @param {string} unit */
function ceiling(n, unit) {
  if (n <= 0) return 1;
  const size = unit === 'bytes' ? 1024 ** Math.floor(Math.log2(n) / 10) : 1;
  const power = size * 10 ** Math.floor(Math.log10(n / size));
  return (/** @type {number} */ ([1, 2, 5, 10].find((step) => step * power >= n))) * power;
}

/** @param {Points} points @param {number} from @param {number} to @param {number} top @param {number} width @param {number} height */
function trace(points, from, to, top, width, height) {
  const place = (/** @type {number} */ time, /** @type {number} */ value) =>
    `${(((time - from) / Math.max(to - from, 1)) * width).toFixed(1)},${(height - (value / top) * height).toFixed(1)}`;
  return points.map(([time, value], i) => (value === null ? '' : `${i === 0 || points[i - 1][1] === null ? 'M' : 'L'}${place(time, value)}${points[i + 1]?.[1] === null ? 'h.1' : ''}`)).join('');
}

/** A rate that is drawn has a number, however small it is. @param {number | null} n */
const drawnRate = (n) => (n !== null && n >= 1 ? rate(n) : `${Number((n ?? 0).toPrecision(2))}/s`);

const units = { count, rate: drawnRate, bytes, milliseconds };

/** Lines over time. Its properties: label, unit, lines. */
class TimeChart extends HTMLElement {
  /** @type {Line[]} */
  #lines = [];
  /** @type {keyof typeof units} */
  unit = 'count';
  label = '';
  /** @type {number | null} which sample is looked at */
  #at = null;

  connectedCallback() {
    this.onpointermove = (/** @type {PointerEvent} */ event) => {
      const box = /** @type {Element} */ (this.querySelector('svg')).getBoundingClientRect();
      this.#look(((event.clientX - box.left) / box.width) * (this.#times.length - 1));
    };
    this.onpointerleave = () => this.#look(null);
    this.onkeydown = (/** @type {KeyboardEvent} */ event) => {
      const step = event.key === 'ArrowLeft' ? -1 : event.key === 'ArrowRight' ? 1 : 0;
      if (step) this.#look((this.#at ?? this.#times.length - 1) + step);
    };
    this.#draw();
  }

  get #times() {
    return this.#lines[0]?.points.map(([time]) => time) ?? [];
  }

  /** @param {Line[]} lines */
  set lines(lines) {
    this.#lines = lines;
    if (this.isConnected) this.#draw();
  }

  /** @param {number | null} sample */
  #look(sample) {
    this.#at = sample === null ? null : Math.max(0, Math.min(this.#times.length - 1, Math.round(sample)));
    this.#draw();
  }

  #draw() {
    const times = this.#times;
    const [from, to] = [times[0] ?? 0, times[times.length - 1] ?? 1];
    const top = ceiling(Math.max(0, ...this.#lines.flatMap(({ points }) => points.map(([, value]) => value ?? 0))), this.unit);
    const format = units[this.unit];
    const at = this.#at === null ? null : times[this.#at];
    const x = at === null || at === undefined ? null : ((at - from) / Math.max(to - from, 1)) * 600;
    const said = this.#lines.map(({ name, points }) => `${name} ${format(points[points.length - 1]?.[1] ?? null)}`).join(', ');
    draw(this,
      h('h2', null, this.label),
      h('div', { class: 'plot' },
        h('svg', { viewBox: '0 0 600 120', preserveAspectRatio: 'none', role: 'img', 'aria-label': `${this.label}: ${said}`, tabindex: 0, onblur: () => this.#look(null) },
          [0, 60, 120].map((y) => h('line', { class: 'grid', x1: 0, x2: 600, y1: y, y2: y })),
          this.#lines.toReversed().map(({ points, colour }) => h('path', { class: `line c${colour}`, d: trace(points, from, to, top, 600, 120) })),
          x !== null && h('line', { class: 'cursor', x1: x, x2: x, y1: 0, y2: 120 })),
        h('span', { class: 'top' }, format(top)),
        h('span', { class: 'middle' }, this.unit === 'count' && top % 2 ? '' : format(top / 2)),
        h('time', { class: 'from' }, clock(from)),
        h('time', { class: 'to' }, at ? clock(at) : clock(to))),
      h('ul', null, this.#lines.map(({ name, points, colour }) =>
        h('li', { class: `c${colour}` }, name, h('output', null, format(points[this.#at ?? points.length - 1]?.[1] ?? null))))));
  }
}

/** @param {number} ms */
const clock = (ms) => (ms > 1 ? new Date(ms).toTimeString().slice(0, 8) : '');

/** A line as high as a row. Its property: points. */
class SparkLine extends HTMLElement {
  /** @param {Points} points */
  set points(points) {
    const times = points.map(([time]) => time);
    const top = Math.max(1, ...points.map(([, value]) => value ?? 0));
    const line = trace(points, times[0] ?? 0, times[times.length - 1] ?? 1, top, 72, 18);
    draw(this, h('svg', { viewBox: '-1 -1 74 20', 'aria-hidden': 'true' }, h('path', { class: 'line c1', d: line })));
  }
}

customElements.define('time-chart', TimeChart);
customElements.define('spark-line', SparkLine);

/**
 * @param {string} label
 * @param {keyof typeof units} unit
 * @param {[name: string, colour: number, points: Points][]} lines
 */
export function chart(label, unit, lines) {
  return h('time-chart', { key: label, '.label': label, '.unit': unit, '.lines': lines.map(([name, colour, points]) => ({ name, colour, points })) });
}

/** What asks for the samples of small charts. @param {...string} kinds lengths, msg_rates, data_rates or node_stats */
export const recent = (...kinds) => Object.fromEntries(kinds.flatMap((kind) => [[`${kind}_age`, 600], [`${kind}_incr`, 20]]));

/** A column of small charts. @param {(row: Json) => Points} of @returns {import('./table.js').Column} */
export const sparks = (of) => ({ head: 'Last 10 min', show: (row) => h('spark-line', { '.points': of(row) }) });

/** What time charts are of. @param {import('./place.js').Place} at */
export function rangeChoice(at) {
  return h('label', { class: 'range' }, 'Charts of ',
    h('select', { value: rangeOf(at.query), onchange: (/** @type {any} */ event) => at.set({ range: event.target.value }) },
      Object.entries(ranges).map(([key, [text]]) => h('option', { value: key }, text))));
}

/** Messages of a queue, a vhost or all. @param {Json} o */
export function lengthChart(o) {
  return chart('Queued messages', 'count', [
    ['Ready', 1, lengths(o.messages_ready_details)],
    ['Unacked', 2, lengths(o.messages_unacknowledged_details)],
    ['Total', 3, lengths(o.messages_details)],
  ]);
}

/** How long publishers wait for confirms. @param {Json | undefined} latency */
export const latencyChart = (latency) => latency && chart('Confirm latency', 'milliseconds', [
  ['Half of them within', 1, lengths(latency.median_details)], ['99 of 100 within', 2, lengths(latency.p99_details)],
]);

/** What the message_stats of an object say. @param {Json | undefined} stats */
export function rateChart(stats) {
  const known = /** @type {[string, string, number][]} */ ([
    ['Publish', 'publish', 1], ['Publish in', 'publish_in', 1], ['Publish out', 'publish_out', 2], ['Confirm', 'confirm', 5],
    ['Deliver', 'deliver', 2], ['Deliver (auto ack)', 'deliver_no_ack', 4], ['Acknowledge', 'ack', 3], ['Get', 'get', 6],
    ['Get (auto ack)', 'get_no_ack', 6], ['Redelivered', 'redeliver', 7], ['Unroutable', 'drop_unroutable', 8], ['Returned', 'return_unroutable', 8],
  ]);
  const often = ['publish', 'publish_in', 'publish_out', 'deliver', 'ack'];
  const there = known.filter(([, key]) => stats && (often.includes(key) ? `${key}_details` in stats : stats[key] > 0));
  return chart('Message rates', 'rate', there.map(([name, key, colour]) => [name, colour, speeds(stats?.[`${key}_details`])]));
}
