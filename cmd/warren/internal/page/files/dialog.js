// Questions to the user: forms, and warnings before something is lost.

import { Refusal, Silence } from './api.js';
import './arguments.js';
import { visible } from './format.js';
import { numberOf } from './json.js';
import { draw, h, make } from './tree.js';

/**
 * @typedef {import('./tree.js').Child} Child
 *
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {'text' | 'password' | 'name' | 'number' | 'choice' | 'check' | 'long' | 'arguments' | 'file'} [kind] text if nothing is said; a name is that of something new; a number is whole
 * @property {any} [value]
 * @property {(string | [string, string])[]} [choices]
 * @property {string} [hint]
 * @property {boolean} [required]
 * @property {number} [least] of a number
 * @property {[field: string, values: string[]]} [only] it is asked for when another field has one of these values
 * @property {import('./arguments.js').Known[]} [known] arguments that are offered
 *
 * @typedef {object} Question
 * @property {string} title
 * @property {string} [vhost] of what is about to change: others may have one of the same name
 * @property {import('./place.js').Place} [from] where it was asked for, if the broker had to answer first: whoever has left is not asked
 * @property {Child} [text]
 * @property {Field[]} [fields]
 * @property {string} verb what the button says
 * @property {boolean} [loses] something is lost
 * @property {(values: Record<string, any>, edited: Record<string, any>) => Promise<unknown>} run does it, given all values and those that the user has changed; what it throws is shown
 */

/**
 * Asks, and does what is wanted. Resolves when that is done, or never.
 * @param {Question} question
 * @returns {Promise<void>}
 */
export function ask(question) {
  return new Promise((resolve) => {
    if (document.querySelector('dialog[open]') || question.from?.isLeft()) return; // after a double click or a late answer
    const fields = question.fields ?? [];
    const problem = make(h('p', { class: 'problem', role: 'alert' }));
    const form = h('form', { method: 'dialog' },
      h('h2', { id: 'question' }, question.title),
      question.vhost !== undefined && h('p', { class: 'quiet' }, 'In the virtual host ', h('bdi', null, visible(question.vhost))),
      question.text,
      fields.map(input),
      h('footer', null,
        h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'),
        h('button', { class: question.loses ? 'danger' : 'main', type: 'submit', onclick: (/** @type {MouseEvent} */ event) => !isRepeated(event) }, question.verb)));
    const dialog = /** @type {HTMLDialogElement} */ (make(h('dialog', { 'aria-labelledby': 'question' }, form)));
    const made = /** @type {HTMLFormElement} */ (dialog.firstElementChild);
    made.insertBefore(problem, made.lastElementChild);
    const button = /** @type {HTMLButtonElement} */ (made.querySelector('[type=submit]'));
    const offered = fields.map((f) => JSON.stringify(entered(made, f)));
    made.onsubmit = async (event) => {
      event.preventDefault();
      button.disabled = true;
      try {
        const values = fields.map((f) => [f.name, read(f, entered(made, f))]);
        const edited = values.filter((_, i) => JSON.stringify(entered(made, fields[i])) !== offered[i]);
        for (const [, value] of values) if (value instanceof File) await mustBeUnchanged(value);
        await question.run(Object.fromEntries(values), Object.fromEntries(edited));
        dialog.close();
        resolve();
      } catch (error) {
        if (dialog.open) problem.textContent = explain(error);
        else note(`${question.title} ${explain(error)}`, true); // it was closed while the broker worked
      }
      button.disabled = false;
      if (dialog.open && document.activeElement === document.body) button.focus(); // a disabled button loses it
    };
    made.oninput = () => choose(made, fields);
    choose(made, fields);
    dialog.onclose = () => dialog.remove();
    document.body.append(dialog);
    dialog.showModal();
  });
}

/** Whether this is the second click of a double click. It may hit a button that the first has brought up, or turned into its opposite. @param {MouseEvent} event */
export const isRepeated = (event) => event.detail > 1;

/** Closes whatever is open. */
export function closeDialogs() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
}

/** Hides what need not be asked. @param {HTMLFormElement} form @param {Field[]} fields */
function choose(form, fields) {
  for (const { name, only } of fields) {
    if (!only) continue;
    const [asked, other] = [name, only[0]].map((field) => /** @type {HTMLInputElement} */ (form.elements.namedItem(field)));
    asked.disabled = !only[1].includes(other.value); // so it is not required either
    /** @type {HTMLElement} */ (asked.parentElement).hidden = asked.disabled;
  }
}

/** @param {unknown} error */
export function explain(error) {
  if (error instanceof Refusal || error instanceof Silence || error instanceof RangeError) return error.message;
  console.error(error);
  return `This page has a fault: ${error}`;
}

/** @param {Field} f @returns {Child} */
function input(f) {
  const id = `field-${f.name}`;
  const common = { id, name: f.name, required: f.required, 'aria-describedby': f.hint ? `${id}-hint` : null };
  const hint = f.hint && h('small', { id: `${id}-hint` }, f.hint);
  const label = h('label', { for: id }, f.label);
  switch (f.kind) {
    case 'check':
      return h('div', { class: 'field check' }, h('input', { ...common, type: 'checkbox', checked: Boolean(f.value) }), label, hint);
    case 'choice': {
      const choices = (f.choices ?? []).map((choice) => (typeof choice === 'string' ? [choice, choice] : choice));
      return h('div', { class: 'field' }, label, h('select', { ...common, value: f.value ?? choices[0]?.[0] },
        choices.map(([value, text]) => h('option', { value }, text))), hint);
    }
    case 'long':
      return h('div', { class: 'field' }, label, h('textarea', { ...common, rows: 5, value: f.value ?? '', spellcheck: 'false' }), hint);
    case 'arguments':
      return h('fieldset', { class: 'field' }, h('legend', null, f.label), h('argument-list', { 'data-name': f.name, '.known': f.known ?? [], '.value': f.value ?? {} }), hint);
    default: // numbers are text too: a browser's field for numbers swallows commas and units
      return h('div', { class: 'field' }, label, h('input', {
        ...common, type: f.kind === 'password' || f.kind === 'file' ? f.kind : 'text', value: f.kind === 'file' ? undefined : f.value ?? '',
        autocomplete: f.kind === 'password' ? 'new-password' : 'off', spellcheck: 'false',
      }), hint);
  }
}

/** What a field holds. @param {HTMLFormElement} form @param {Field} f */
function entered(form, { name, kind }) {
  const element = /** @type {any} */ (kind === 'arguments' ? form.querySelector(`[data-name="${name}"]`) : form.elements.namedItem(name));
  return kind === 'check' ? element.checked : kind === 'file' ? element.files[0] : element.value;
}

/** The value of a field. What is probably a slip is refused. @param {Field} f @param {any} given */
function read({ kind, label, least }, given) {
  if (kind === 'name' && given !== given.trim()) throw new RangeError(`${label}: it begins or ends with a blank.`);
  if (kind === 'password' && given && !given.trim()) throw new RangeError(`${label}: it has only blanks.`);
  if (kind !== 'number') return given;
  if (given === '') return undefined;
  if (!/^-?\d+$/.test(given.trim()) || Number(given) < (least ?? -Infinity)) {
    throw new RangeError(`${label}: ${given.trim() || 'a blank'} is not a whole number${least === undefined ? '' : ` from ${least} on`}. Write digits, without a unit or a separator.`);
  }
  return numberOf(given);
}

/**
 * Refuses a file that has changed since it was chosen. Chromium would not send it, which looks like a broker that does not answer.
 * Firefox would send as many bytes as it had then: only its beginning, or a request that never ends.
 * @param {File} file
 */
async function mustBeUnchanged(file) {
  if (await lengthOf(file).catch(() => undefined) !== file.size) throw new RangeError(`${visible(file.name)} has changed, or cannot be read. Choose it again.`);
}

/** How many bytes a file has now. @param {File} file */
async function lengthOf(file) {
  let length = 0;
  await file.stream().pipeTo(new WritableStream({ write: (part) => { length += part.length; } }));
  return length;
}

/** Says for a moment what was done, or what was not. @param {string} text @param {boolean} [failed] */
export function note(text, failed = false) {
  const host = /** @type {Element} */ (document.getElementById('notes'));
  const line = make(h('p', { class: failed ? 'failed' : null }, text));
  host.append(line);
  setTimeout(() => line.remove(), failed ? 10000 : 4000);
}

/** Copies text. Browsers keep the clipboard from pages without TLS, but not what is selected in a field. @param {string} text */
export async function copy(text) {
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(text);
    return;
  }
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  const field = /** @type {HTMLTextAreaElement} */ (make(h('textarea', { value: text })));
  (focused?.closest('dialog') ?? document.body).append(field);
  field.select();
  const copied = document.execCommand('copy');
  field.remove();
  focused?.focus();
  if (!copied) throw new RangeError('The browser does not let this page copy anything.');
}

/** Does something that needs no question. @param {() => Promise<unknown>} work @param {string} done */
export async function attempt(work, done) {
  try {
    await work();
    note(done);
  } catch (error) {
    note(explain(error), true);
  }
}

/** Shows something until it is closed. @param {string} title @param {...Child} content */
export function showMore(title, ...content) {
  const dialog = /** @type {HTMLDialogElement} */ (make(h('dialog', { class: 'wide', 'aria-labelledby': 'more' })));
  draw(dialog, h('form', { method: 'dialog' }, h('h2', { id: 'more' }, title), content, h('footer', null, h('button', { class: 'main' }, 'Close'))));
  dialog.onclose = () => dialog.remove();
  document.body.append(dialog);
  dialog.showModal();
}
