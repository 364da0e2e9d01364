// What is shown is described anew with each look at the data, and only what differs is changed in the document: focus, selection and
// scrolling stay. Text is always text: nothing here reads HTML.

import { value } from './format.js';

/** @typedef {Description | string | number | null | undefined | false | Child[]} Child */

/** What an element is to be. It is a class, so that no table that a client sends can pass for one. */
class Description {
  /** @param {string} tag @param {Record<string, any>} attributes @param {Child[]} children */
  constructor(tag, attributes, children) {
    this.tag = tag;
    this.attributes = attributes;
    this.children = children;
  }
}

const svg = 'http://www.w3.org/2000/svg';

/** @type {WeakMap<Node, Description>} */
const drawn = new WeakMap();

/**
 * Describes an element. Attributes that begin with "on" or with a point are properties; key tells it from its neighbours.
 * @param {string} tag
 * @param {Record<string, any> | null} [attributes]
 * @param {...Child} children
 * @returns {Description}
 */
export function h(tag, attributes, ...children) {
  return new Description(tag, attributes ?? {}, children);
}

/**
 * Makes an element that is described once.
 * @param {Description} description
 * @returns {HTMLElement}
 */
export function make(description) {
  return /** @type {HTMLElement} */ (create(description, null));
}

/**
 * Makes the children of an element be as described.
 * @param {Element} host
 * @param {...Child} children
 */
export function draw(host, ...children) {
  /** @type {Map<string, Node>} */
  const keyed = new Map();
  for (const node of host.childNodes) {
    const key = drawn.get(node)?.attributes.key;
    if (key !== undefined) keyed.set(key, node);
  }
  let at = host.firstChild;
  for (const child of flat(children)) {
    const key = typeof child === 'string' ? undefined : child.attributes.key;
    const before = key === undefined ? at : keyed.get(key) ?? null;
    const node = before && fits(before, child) ? before : create(child, host);
    if (node === before) change(node, child);
    if (node === at) at = node.nextSibling;
    else place(host, node, at);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

/** Puts a node in front of another. What is moved loses the focus, and gets it back. @param {Element} host @param {Node} node @param {Node | null} next */
function place(host, node, next) {
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  host.insertBefore(node, next);
  if (node.contains(focused)) focused?.focus({ preventScroll: true });
}

/**
 * Gives children one after another. What is not there is an empty text, so that its neighbours keep their places.
 * @param {Child[]} children
 * @returns {(Description | string)[]}
 */
function flat(children) {
  return children.flatMap((child) => {
    if (Array.isArray(child)) return flat(child);
    if (child === null || child === undefined || child === false) return [''];
    return [child instanceof Description ? child : value(child)];
  });
}

/** @param {Node} node @param {Description | string} child */
function fits(node, child) {
  const was = drawn.get(node);
  if (typeof child === 'string') return node.nodeType === Node.TEXT_NODE;
  return was?.tag === child.tag && was.attributes.key === child.attributes.key;
}

/** @param {Description | string} child @param {Element | null} host @returns {ChildNode} */
function create(child, host) {
  if (typeof child === 'string') return document.createTextNode(child);
  const drawing = child.tag === 'svg' || (host?.namespaceURI === svg && host.tagName !== 'foreignObject');
  const element = drawing ? document.createElementNS(svg, child.tag) : document.createElement(child.tag);
  change(element, child);
  return element;
}

/** @param {Node} node @param {Description | string} child */
function change(node, child) {
  if (typeof child === 'string') {
    if (node.nodeValue !== child) node.nodeValue = child;
    return;
  }
  const element = /** @type {Element} */ (node);
  const before = drawn.get(node)?.attributes ?? {};
  drawn.set(node, child);
  if (!child.tag.includes('-')) draw(element, ...child.children); // custom elements draw themselves
  for (const name of Object.keys(before)) if (!(name in child.attributes)) set(element, name, null);
  for (const [name, value] of Object.entries(child.attributes)) if (value !== before[name]) set(element, name, value);
}

/** @param {any} element @param {string} name @param {any} value */
function set(element, name, value) {
  if (name === 'key') return;
  if (name.startsWith('.')) element[name.slice(1)] = value;
  else if (name.startsWith('on') || name === 'value' || name === 'checked') element[name] = value ?? (name === 'value' ? '' : null);
  else if (value === null || value === undefined || value === false) element.removeAttribute(name);
  else element.setAttribute(name, value === true ? '' : String(value));
}
