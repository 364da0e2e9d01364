// What several pages show in the same way.

import { explain, isRepeated, note } from './dialog.js';
import { value } from './format.js';
import { h } from './tree.js';

/** @typedef {import('./tree.js').Child} Child */

/** Facts with their names; those without a value are left out. @param {[string, Child][]} list */
export function facts(list) {
  return h('dl', { class: 'facts' }, list.filter(([, text]) => text !== undefined && text !== null && text !== '' && text !== false).map(([name, text]) =>
    h('div', { key: name }, h('dt', null, name), h('dd', null, text))));
}

/** Names with values: arguments, headers, definitions. @param {Record<string, unknown> | undefined} table */
export function pairs(table) {
  const list = Object.entries(table ?? {});
  return list.length > 0 && h('ul', { class: 'pairs' }, list.map(([name, v]) => h('li', null, h('b', null, name), ' ', h('bdi', null, value(v)))));
}

/** The name of a page that does not show it: for those who hear it. @param {string} title */
export const unseen = (title) => h('h1', { class: 'unseen' }, title);

/** A part of a page. @param {string} title @param {...Child} content */
export const section = (title, ...content) => h('section', { 'aria-label': title }, h('h2', null, title), content);

/** A part that is closed until somebody wants it. @param {string} title @param {boolean} open @param {...Child} content */
export const more = (title, open, ...content) => h('details', { class: 'more', open, key: title }, h('summary', null, h('h2', null, title)), content);

/** How much of something is used. @param {number} used @param {number} limit @param {string} text @param {boolean} [alarm] */
export const meter = (used, limit, text, alarm) =>
  h('span', { class: alarm ? 'meter alarm' : 'meter' }, text, h('progress', { max: 1, value: Math.min(1, limit > 0 ? used / limit : 0), 'aria-label': text }));

/** A word that stands out. @param {string} text @param {string} [title] @param {string} [kind] */
export const tag = (text, title, kind) => h('span', { class: `tag ${kind ?? ''}`, title }, text);

/** The state of something: only what is not usual stands out. @param {string | undefined} state */
export const stateOf = (state) => (state === 'running' || !state ? h('span', { class: 'quiet' }, state ?? '') : tag(state, undefined, state === 'idle' ? '' : 'warn'));

/** A button that does something, or says why it could not. @param {Child} text @param {() => unknown} run @param {string} [kind] */
export const button = (text, run, kind) => h('button', { type: 'button', class: kind, onclick: async (/** @type {MouseEvent} */ event) => {
  if (isRepeated(event)) return;
  try {
    await run();
  } catch (error) {
    note(explain(error), true);
  }
} }, text);

/** The heading of an object with what can be done to it. @param {string} kind @param {Child} name @param {Child} tags @param {Child} actions */
export const heading = (kind, name, tags, actions) =>
  h('header', { class: 'object' }, h('h1', null, h('small', null, kind), ' ', h('bdi', null, name)), h('span', { class: 'tags' }, tags), h('span', { class: 'actions' }, actions));
