// Lists: filtered, sorted, cut into pages, by the broker where it can, else here. What is chosen stands in the address.

import { get, Refusal } from './api.js';
import { note, explain } from './dialog.js';
import { saveTable } from './download.js';
import { count } from './format.js';
import { may } from './place.js';
import { h } from './tree.js';

/**
 * @typedef {import('./api.js').Json} Json
 * @typedef {import('./tree.js').Child} Child
 * @typedef {import('./place.js').Place} Place
 *
 * @typedef {object} Column
 * @property {string} head
 * @property {string} [sort] the field that it is sorted by, as a path
 * @property {(row: Json) => Child} show
 * @property {(row: Json) => unknown} [text] what a file gets and the filter sees; the field if nothing is said
 * @property {boolean} [number]
 * @property {boolean} [wide] it holds sentences
 * @property {boolean} [extra] shown when it is chosen
 *
 * @typedef {object} Cut a page of a list
 * @property {Json[]} items
 * @property {number} page
 * @property {number} page_count
 * @property {number} filtered_count
 * @property {number} total_count
 */

const sizes = ['50', '100', '200', '500'];

/** Asks the broker for a page. @param {Place} at @param {string} path @param {Json} [more] @returns {Promise<Cut>} */
export async function listed(at, path, more) {
  const q = at.query;
  const ask = (/** @type {string | number} */ page, /** @type {string | number} */ size = q.get('size') ?? 100) => get(path, {
    page, page_size: size, name: q.get('name') ?? undefined, use_regex: q.get('regex') ?? undefined,
    sort: q.get('sort') ?? undefined, sort_reverse: q.get('reverse') ?? undefined, ...more,
  }, at.signal);
  at.state.more = (/** @type {number} */ page) => ask(page, 500);
  try {
    return await ask(q.get('page') ?? 1);
  } catch (error) {
    if (error instanceof Refusal && error.message.startsWith('Page out of range')) return ask(1);
    throw error;
  }
}

/** Makes a page of a list that is here. @param {Place} at @param {Json[]} rows @param {Column[]} shown the filter looks at these @returns {Cut} */
function cut(at, rows, shown) {
  const q = at.query;
  const name = q.get('name') ?? '';
  const fits = filterOf(name, q.get('regex') === 'true');
  const found = rows.filter((row) => !name || cells(row, shown).some((value) => typeof value === 'string' && fits(value)));
  const by = q.get('sort');
  if (by) found.sort((a, b) => compare(dig(a, by), dig(b, by)));
  if (q.get('reverse') === 'true') found.reverse();
  const size = Number(q.get('size') ?? 100);
  const pages = Math.max(1, Math.ceil(found.length / size));
  at.state.more = async () => ({ items: found, page_count: 1 });
  const page = Math.min(pages, Number(q.get('page') ?? 1));
  return { items: found.slice((page - 1) * size, page * size), page, page_count: pages, filtered_count: found.length, total_count: rows.length };
}

/** What a row has in some columns. @param {Json} row @param {Column[]} columns @returns {unknown[]} */
const cells = (row, columns) => columns.map(({ sort, text }) => (text ? text(row) : sort ? dig(row, sort) : ''));

/** Tells what a filter lets through. @param {string} wanted @param {boolean} regex @returns {(text: string) => boolean} */
function filterOf(wanted, regex) {
  if (!regex) return (text) => text.toLowerCase().includes(wanted.toLowerCase());
  try {
    const pattern = new RegExp(wanted, 'i');
    return (text) => pattern.test(text);
  } catch {
    return () => false; // it is still being typed
  }
}

/** @param {any} a @param {any} b */
const compare = (a, b) => (typeof a === 'number' && typeof b === 'number' ? a - b : String(a ?? '').localeCompare(String(b ?? '')));

/** A field of a field: a.b.c @param {any} value @param {string} path */
export const dig = (value, path) => path.split('.').reduce((inner, name) => inner?.[name], value);

/**
 * Shows a page of a list, with what chooses it.
 * @param {Place} at
 * @param {string} what of what it is a list, as the heading says it
 * @param {Cut | Json[]} rows a page from the broker, or a whole list
 * @param {Column[]} columns
 * @param {Child} [actions] buttons beside the heading
 */
export function table(at, what, rows, columns, actions) {
  const chosen = chosenColumns(at, what, columns);
  const shown = columns.filter(({ head }) => chosen.has(head));
  const list = Array.isArray(rows) ? cut(at, rows, shown) : rows;
  const { filtered_count: found, total_count: all } = list;
  return h('section', { class: 'list', 'aria-label': what },
    h('header', null,
      h('h1', null, what, ' ', h('span', { class: 'count' }, found === all ? count(all) : `${count(found)} of ${count(all)}`)),
      filter(at), actions,
      chooser(at, what, columns, chosen),
      h('button', { type: 'button', onclick: () => saveAll(at, what, shown.filter(({ head }) => head)) }, 'CSV')),
    plainTable(what, shown, list.items, (column) => heading(at, column)),
    list.items.length === 0 && h('p', { class: 'empty' }, all > 0 ? 'Nothing fits the filter.' : may(at.user, 'administrator') ? 'There are none.' : `There are none that ${at.user.name} may see.`),
    list.page_count > 1 && pager(at, list));
}

/**
 * A table that scrolls by itself where it is wider than the window.
 * @param {string} what of what
 * @param {Column[]} columns
 * @param {Json[]} rows
 * @param {(column: Column) => Child} [head]
 */
export function plainTable(what, columns, rows, head = plainHeading) {
  return h('div', { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': `${what}: table` }, h('table', null,
    h('thead', null, h('tr', null, columns.map(head))),
    h('tbody', null, rows.map((row, i) => h('tr', { key: rowKey(row, i) },
      columns.map((column) => h('td', { class: column.number ? 'number' : column.head === 'Virtual host' ? 'vhost' : column.wide ? 'wide' : null }, column.show(row))))))));
}

/** Over buttons there is nothing to read. @param {Column} column */
const plainHeading = ({ head, number }) => (head ? h('th', { scope: 'col', class: number ? 'number' : null }, head) : h('td'));

/** @param {Json} row @param {number} i */
const rowKey = (row, i) => (row.name === undefined ? String(row.id ?? i) : JSON.stringify([row.vhost, row.name, row.component]));

/** @param {Place} at @param {Column} column */
function heading(at, column) {
  const by = column.sort;
  const cell = (/** @type {Child} */ content, /** @type {string | null} */ order) =>
    h('th', { scope: 'col', class: column.number ? 'number' : null, 'aria-sort': order }, content);
  if (!by) return plainHeading(column);
  const sorted = at.query.get('sort') === by;
  const reverse = at.query.get('reverse') === 'true';
  const turn = () => at.set({ sort: by, reverse: String(sorted ? !reverse : Boolean(column.number)), page: null });
  return cell(h('button', { type: 'button', onclick: turn }, column.head), sorted ? (reverse ? 'descending' : 'ascending') : null);
}

/** @type {number | undefined} */
let typing;

/** @param {Place} at */
function filter(at) {
  const wait = (/** @type {any} */ event) => {
    clearTimeout(typing);
    typing = setTimeout(() => at.set({ name: event.target.value || null, page: null }), 250);
  };
  return h('span', { class: 'filter' },
    h('input', { type: 'search', 'aria-label': 'Filter by name', placeholder: 'Filter', value: at.query.get('name') ?? '', oninput: wait, spellcheck: 'false' }),
    h('label', { title: 'The filter is a regular expression' }, h('input', { type: 'checkbox', checked: at.query.get('regex') === 'true',
      onchange: (/** @type {any} */ event) => at.set({ regex: event.target.checked ? 'true' : null, page: null }) }), 'Regex'));
}

/** @param {Place} at @param {string} what @param {Column[]} columns @returns {Set<string>} */
function chosenColumns(at, what, columns) {
  const kept = localStorage.getItem(`columns:${what}`);
  return new Set(kept ? JSON.parse(kept) : columns.filter(({ head, extra }) => !extra && (at.several || head !== 'Virtual host')).map(({ head }) => head));
}

/** @param {Place} at @param {string} what @param {Column[]} columns @param {Set<string>} chosen */
function chooser(at, what, columns, chosen) {
  const turn = (/** @type {string} */ head) => {
    if (!chosen.delete(head)) chosen.add(head);
    localStorage.setItem(`columns:${what}`, JSON.stringify([...chosen]));
    at.redraw();
  };
  return h('details', { class: 'menu' }, h('summary', null, 'Columns'),
    h('div', null, columns.filter(({ head }) => head).map(({ head }) => h('label', null, h('input', { type: 'checkbox', checked: chosen.has(head), onchange: () => turn(head) }), head))));
}

/** @param {Place} at @param {Cut} list */
function pager(at, list) {
  const to = (/** @type {number} */ page) => () => at.set({ page: String(page) });
  const { page, page_count: pages } = list;
  return h('nav', { class: 'pager', 'aria-label': 'Pages of the list' },
    h('button', { type: 'button', disabled: page <= 1, onclick: to(1) }, 'First'),
    h('button', { type: 'button', disabled: page <= 1, onclick: to(page - 1) }, 'Previous'),
    h('span', null, `Page ${count(page)} of ${count(pages)}`),
    h('button', { type: 'button', disabled: page >= pages, onclick: to(page + 1) }, 'Next'),
    h('button', { type: 'button', disabled: page >= pages, onclick: to(pages) }, 'Last'),
    h('label', null, 'Rows ', h('select', { value: at.query.get('size') ?? '100', onchange: (/** @type {any} */ event) => at.set({ size: event.target.value, page: null }) },
      sizes.map((size) => h('option', { value: size }, size)))));
}

/** Saves what the filter lets through: all pages of it. @param {Place} at @param {string} what @param {Column[]} columns */
async function saveAll(at, what, columns) {
  try {
    const rows = [];
    for (let page = 1, pages = 1; page <= pages; page++) {
      const part = await at.state.more(page);
      pages = part.page_count;
      rows.push(...part.items);
    }
    saveTable(what, columns.map(({ head }) => head), rows.map((row) => cells(row, columns)));
  } catch (error) {
    note(explain(error), true);
  }
}
