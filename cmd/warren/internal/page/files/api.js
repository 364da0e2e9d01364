// The way to the HTTP API: the same that any program has.

import { address, early } from './first.js';
import { parse, parseExactly } from './json.js';

/** @typedef {Record<string, any>} Json an object of the API */

/** What the API refuses, with its reason. */
export class Refusal extends Error {
  /** @param {number} status @param {string} text the body of the answer */
  constructor(status, text) {
    const { reason, error } = said(text);
    const why = status === 404 && reason === 'Not Found' ? 'This is not there, or you may not see it.' : reason ?? error ?? text;
    super((typeof why === 'string' ? why : JSON.stringify(why)) || { 401: 'You are not logged in.', 404: 'This is not there.' }[status] || `The broker answers ${status}.`);
    this.status = status;
    /** Nobody is logged in any more. Otherwise it is somebody who may not do this. */
    this.loggedOut = status === 401 && error !== 'not_authorised';
  }
}

/** Nobody answers. */
export class Silence extends Error {}

/** Joins the parts of a path: names of users may hold anything. @param {...(string | number)} parts */
export function path(...parts) {
  return parts.map((part) => encodeURIComponent(part)).join('/');
}

/** Marks the names . and .. in an address, which a browser would take for steps. The broker takes the mark off. @param {string} url */
const marked = (url) => url.replace(/^[^?]*/, (at) => at.split('/').map((part) => (part === '.' || part === '..' ? `$${part}` : part)).join('/'));

/** The default exchange has no name, and no path could hold that. @param {string} name */
export const exchangePath = (name) => name || 'amq.default';

/**
 * Asks the API for something.
 * @param {string} at a path below api/
 * @param {Record<string, string | number | boolean | undefined> | null} [query]
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function get(at, query, signal) {
  return request('GET', address(at, query), undefined, signal);
}

/** Asks for bindings, with their numbers as they were written: to a headers exchange 1.0 is not 1. @param {string} at @param {AbortSignal} signal @returns {Promise<Json[]>} */
export const getBindings = (at, signal) => request('GET', address(at), undefined, signal, undefined, parseExactly);

/** Fetches what is too large for the memory. @param {string} at @param {Record<string, string | undefined>} query @returns {Promise<Blob>} */
export async function fetchFile(at, query) {
  try {
    const answer = await fetch(marked(address(at, query)), { headers: { 'X-Warren-Page': '1' }, cache: 'no-store' });
    if (answer.ok) return await answer.blob();
    throw new Refusal(answer.status, await answer.text());
  } catch (error) {
    if (error instanceof Refusal) throw error;
    throw new Silence('The broker does not answer any more: the file is not whole.');
  }
}

/**
 * Changes something.
 * @param {'PUT' | 'POST' | 'DELETE'} method
 * @param {string} at
 * @param {unknown} [body] an object, or a file as it is
 * @param {Record<string, string>} [headers]
 */
export function send(method, at, body, headers) {
  return request(method, `api/${at}`, body, undefined, headers);
}

/** Fails if an object exists: adding it again would replace it. @param {string} at */
export async function mustBeNew(at) {
  try {
    await get(at);
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return;
    throw error;
  }
  throw new RangeError('There is one of this name already. Choose another name, or change the one that is there.');
}

/** Begins a session. @param {{user: string, password: string} | {token: string}} credentials */
export function logIn(credentials) {
  early.clear(); // they were asked for by nobody
  return request('POST', 'page/session', credentials);
}

/** Ends it. */
export const logOut = () => request('DELETE', 'page/session');

/**
 * @param {string} method
 * @param {string} url
 * @param {unknown} [body]
 * @param {AbortSignal} [signal]
 * @param {Record<string, string>} [headers]
 * @param {(text: string) => any} [read]
 */
async function request(method, url, body, signal, headers, read = parse) {
  const given = body === undefined ? undefined : body instanceof Blob ? body : JSON.stringify(body);
  const doubt = method === 'GET' || !url.startsWith('api/') ? '' : ' It may have been done all the same: check before you try again.';
  /** @type {Response} */
  let answer;
  let text = '';
  try {
    const begun = method === 'GET' ? early.get(url) : undefined;
    early.delete(url);
    answer = await (begun ?? fetch(marked(url), { method, body: given, signal: signal ?? null, headers: { 'X-Warren-Page': '1', ...headers }, cache: 'no-store' }));
    text = await answer.text();
  } catch (problem) {
    if (signal?.aborted) throw problem;
    throw new Silence(`The broker does not answer.${doubt}`);
  }
  if (answer.status >= 502 && !said(text).reason) throw new Silence(`Something between here and the broker answers ${answer.status}.${doubt}`);
  if (!answer.ok) throw new Refusal(answer.status, text);
  return text && answer.headers.get('Content-Type')?.startsWith('application/json') ? read(text) : null;
}

/** What the API says of an error, if it is the API that speaks. @param {string} text @returns {{reason?: unknown, error?: unknown}} */
function said(text) {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}
