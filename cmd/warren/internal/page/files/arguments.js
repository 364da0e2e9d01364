// <argument-list>: names with values and their types, as queues, exchanges, bindings and policies have them. Its value is an object.

import { isNumber, parseExactly } from './json.js';
import { draw, h } from './tree.js';

/**
 * @typedef {'text' | 'number' | 'yes or no' | 'JSON'} Type
 * @typedef {[name: string, type: Type, hint: string]} Known
 * @typedef {{name: string, text: string, type: Type}} Row
 */

/** @type {Type[]} */
const types = ['text', 'number', 'yes or no', 'JSON'];

let lists = 0;

class ArgumentList extends HTMLElement {
  /** @type {Known[]} */
  known = [];
  /** @type {Row[]} */
  #rows = [];
  #list = `arguments-${++lists}`;

  connectedCallback() {
    this.#draw();
  }

  /** @param {Record<string, unknown>} value */
  set value(value) {
    this.#rows = Object.entries(value).map(([name, v]) => {
      const type = typeof v === 'string' ? 'text' : isNumber(v) ? 'number' : typeof v === 'boolean' ? 'yes or no' : 'JSON';
      return { name, text: typeof v === 'string' ? v : JSON.stringify(v), type };
    });
    if (this.isConnected) this.#draw();
  }

  get value() {
    const rows = this.#rows.filter(({ name, text }) => name || text);
    for (const [i, { name, text }] of rows.entries()) {
      if (!name) throw new RangeError(`The value ${text} has no name.`);
      if (name !== name.trim()) throw new RangeError(`The name "${name}" begins or ends with a blank.`);
      if (rows.findIndex((other) => other.name === name) < i) throw new RangeError(`${name} is there twice.`);
    }
    return Object.fromEntries(rows.map((row) => [row.name, read(row)]));
  }

  #draw() {
    const known = (/** @type {string} */ name) => this.known.find(([other]) => other === name);
    draw(this,
      h('datalist', { id: this.#list }, this.known.map(([name, , hint]) => h('option', { value: name }, hint))),
      this.#rows.map((row) => {
        const hint = known(row.name)?.[2];
        return h('div', { class: 'argument' },
          h('input', {
            'aria-label': 'Name', placeholder: 'name', list: this.#list, value: row.name, spellcheck: 'false',
            oninput: (/** @type {any} */ event) => {
              row.name = event.target.value;
              row.type = known(row.name)?.[1] ?? row.type;
              this.#draw();
            },
          }),
          row.type === 'yes or no'
            ? h('select', { 'aria-label': 'Value', value: String(read(row)), oninput: (/** @type {any} */ event) => { row.text = event.target.value; } }, ['true', 'false'].map((word) => h('option', { value: word }, word)))
            : h('input', { 'aria-label': 'Value', placeholder: 'value', value: row.text, spellcheck: 'false', oninput: (/** @type {any} */ event) => { row.text = event.target.value; } }),
          h('select', { 'aria-label': 'Type', value: row.type, oninput: (/** @type {any} */ event) => { row.type = event.target.value; this.#draw(); } }, types.map((type) => h('option', { value: type }, type))),
          h('button', { type: 'button', 'aria-label': `Remove ${row.name || 'this line'}`, onclick: () => { this.#rows = this.#rows.filter((other) => other !== row); this.#draw(); } }, '×'),
          hint && h('small', null, hint));
      }),
      h('button', { type: 'button', onclick: () => { this.#rows.push({ name: '', text: '', type: 'text' }); this.#draw(); this.querySelectorAll('input')[this.#rows.length * 2 - 2]?.focus(); } }, 'Add a line'));
  }
}

/** @param {Row} row */
function read({ name, text, type }) {
  const wrong = () => new RangeError(`${name}: ${text || 'nothing'} is not ${{ number: 'a number', JSON: 'JSON', text: '', 'yes or no': '' }[type]}`);
  if (type === 'text') return text;
  if (type === 'yes or no') return text !== 'false';
  let value;
  try {
    value = parseExactly(text); // 1.000 must not become 1: where a whole number is needed, the broker refuses it
  } catch {
    throw wrong();
  }
  if (type === 'number' && !isNumber(value)) throw wrong();
  if (/^-?\d+$/.test(text.trim()) && BigInt.asIntN(64, BigInt(text)) !== BigInt(text)) throw new RangeError(`${name}: ${text} does not fit into 64 bits. Send it as text.`);
  return value;
}

customElements.define('argument-list', ArgumentList);
