// The frame around all pages: who is logged in, where they are, and a new look at the data every few seconds.

import { get, logIn, logOut, Refusal, Silence } from './api.js';
import { closeDialogs, explain, note } from './dialog.js';
import { frame } from './first.js';
import { issuerChoice, returned } from './issuer.js';
import { may } from './place.js';
import { fetchAll, pageOf, tabs } from './pages.js';
import { draw, h } from './tree.js';

/** @typedef {import('./place.js').Place} Place */

const app = /** @type {Element} */ (document.getElementById('app'));

/** @type {import('./place.js').User | null} */
let user = null;
/** @type {Place | null} */
let place = null;
/** @type {AbortController | null} */
let going = null;
/** @type {{vhosts: string[], cluster: string, version: string}} */
let about = { vhosts: [], cluster: '', version: '' };
/** @type {number | undefined} */
let timer;
let lost = false;
/** How one logs in, as the broker said last. @type {import('./api.js').Json} */
let how = {};

/** How long a page waits for its data before it says so, in milliseconds. A node that is frozen or cut off gives no error. */
const patience = 10000;

const pause = () => Number(localStorage.getItem('refresh') ?? 5) * 1000;
const vhost = () => (about.vhosts.includes(localStorage.getItem('vhost') ?? '') ? localStorage.getItem('vhost') ?? '' : '');

const namesOf = (/** @type {{name: string}[]} */ list) => list.map(({ name }) => name);

/** Finds out who is logged in, and shows the page, or asks for a login. */
async function begin() {
  try {
    await returned();
    const [vhosts, overview, who] = await Promise.all(frame.map(([at, query]) => get(at, query)));
    user = who;
    about = { vhosts: namesOf(vhosts), cluster: overview.cluster_name, version: overview.product_version };
    await move();
    void fetchAll();
  } catch (error) {
    if (error instanceof Refusal && error.status === 401) await showLogin(error.loggedOut ? '' : explain(error));
    else {
      draw(app, h('main', { class: 'login' }, h('h1', null, 'Warren'), h('p', { role: 'alert' }, explain(error)), h('p', null, 'Trying again.')));
      setTimeout(begin, 2000);
    }
  }
}

async function showLogin(/** @type {string} */ problem = '') {
  user = place = null; // whoever comes next sees nothing of what was shown
  going?.abort();
  clearTimeout(timer);
  closeDialogs();
  how = await get('auth').catch(() => how);
  document.title = 'Log in – Warren';
  const submit = async (/** @type {any} */ event) => {
    event.preventDefault();
    const { user, password } = event.target.elements;
    try {
      await logIn({ user: user.value, password: password.value });
      draw(app);
      await begin();
    } catch (error) {
      await showLogin(error instanceof Refusal && error.message === 'Not_Authorized' ? 'No user has this name and password.' : explain(error));
    }
  };
  draw(app, h('main', { class: 'login' },
    h('h1', null, h('img', { src: 'page/icon.svg', alt: '', width: 40, height: 40 }), 'Warren'),
    problem && h('p', { role: 'alert', class: 'problem' }, problem),
    how.oauth_enabled && issuerChoice(how),
    !(how.oauth_enabled && how.oauth_disable_basic_auth) && h('form', { onsubmit: submit },
      h('label', null, 'User name', h('input', { name: 'user', autocomplete: 'username', required: true, autocapitalize: 'none', spellcheck: 'false' })),
      h('label', null, 'Password', h('input', { name: 'password', type: 'password', autocomplete: 'current-password' })),
      h('button', { class: 'main' }, 'Log in'))));
  document.querySelector('input')?.focus();
}

/** Logs out. Only the broker can take the session from the browser. */
async function leave() {
  try {
    await logOut();
  } catch (error) {
    note(`${explain(error)} You are still logged in.`, true);
    return;
  }
  await showLogin();
}

/** Learns of virtual hosts that have come or gone. */
async function listVHosts() {
  if (!user) return;
  const names = await get(...frame[0]).then(namesOf, () => about.vhosts); // the page itself says what is wrong
  if (JSON.stringify(names) === JSON.stringify(about.vhosts)) return;
  about.vhosts = names;
  await move();
}

/** Reads the address: #/queues/%2F/orders?sort=name */
function read() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split(/\?(.*)/s);
  const parts = path.split('/').filter((part) => part !== '').map((part) => {
    try {
      return decodeURIComponent(part);
    } catch {
      return part;
    }
  });
  return { path: parts, query: new URLSearchParams(query) };
}

/** Goes to what the address says. */
async function move() {
  if (!user) return;
  going?.abort();
  going = new AbortController();
  const { path, query } = read();
  const stays = place && JSON.stringify(place.path) === JSON.stringify(path);
  const at = /** @type {Place} */ ({ path, query, signal: going.signal, user, vhost: vhost(), several: about.vhosts.length > 1 && !vhost(), state: stays ? place?.state : {},
    // Callers may have waited, and the query may have changed meanwhile: these act on what is shown now.
    refresh: async () => { if (place && !at.isLeft()) await look(place); }, redraw: () => { if (place && !at.isLeft()) show(place); }, isLeft: () => place?.state !== at.state,
    set: (changes) => {
      const now = read();
      if (JSON.stringify(now.path) !== JSON.stringify(path)) return; // they have gone elsewhere meanwhile
      for (const [name, value] of Object.entries(changes)) value === null ? now.query.delete(name) : now.query.set(name, value);
      const search = now.query.toString();
      history.replaceState(null, '', `#/${path.map(encodeURIComponent).join('/')}${search ? `?${search}` : ''}`);
      void move();
    } });
  place = at;
  document.querySelector('main')?.setAttribute('aria-busy', 'true');
  await look(at);
  if (!stays) {
    scrollTo(0, 0);
    for (const tab of document.querySelectorAll('nav [aria-current]')) tab.scrollIntoView({ block: 'nearest', inline: 'center' });
  }
}

/** Asks for the data, shows them, and does so again after a while. @param {Place} at */
async function look(at) {
  clearTimeout(timer);
  const overdue = setTimeout(() => {
    if (at.signal.aborted) return;
    lost = true;
    show(at);
  }, patience);
  try {
    const page = at.state.page ??= await pageOf(at.path);
    at.state.data = page.needs && !may(at.user, page.needs) ? null : await page.load(at);
    at.state.problem = null;
    if (lost) note('The broker answers again.');
    lost = false;
  } catch (error) {
    if (at.signal.aborted) return;
    if (error instanceof Refusal && error.loggedOut) {
      await showLogin('Your session is over. Log in again, and you are back where you were.');
      return;
    }
    lost = error instanceof Silence;
    if (!lost) at.state.problem = explain(error);
    if (error instanceof Refusal && [401, 404].includes(error.status)) at.state.data = null; // what is gone or forbidden has no buttons
  } finally {
    clearTimeout(overdue);
  }
  if (at.signal.aborted) return;
  show(at);
  if (pause() > 0 || lost) timer = setTimeout(() => (document.hidden ? undefined : look(at)), lost ? 1000 : pause());
}

/** @param {Place} at */
function show(at) {
  if (at !== place) return;
  const page = /** @type {import('./place.js').Page | undefined} */ (at.state.page);
  const { data, problem } = at.state;
  const name = at.path[1] === undefined ? page?.title ?? '' : at.path[at.path.length - 1];
  document.title = `${name} – ${about.cluster} – Warren`;
  const allowed = !page?.needs || may(at.user, page.needs);
  draw(app,
    h('a', { class: 'skip', href: '#main', onclick: (/** @type {Event} */ event) => { event.preventDefault(); document.querySelector('main')?.focus(); } }, 'Skip to the content'),
    header(at),
    h('p', { id: 'lost', role: 'status', hidden: !lost }, lost ? 'The broker does not answer. What is shown is from before; it goes on by itself.' : ''),
    h('main', { id: 'main', tabindex: -1, key: at.path.join('/') },
      problem && h('p', { class: 'problem', role: 'alert' }, problem),
      !allowed && h('p', { class: 'empty' }, `This is for users with the tag ${[...new Set([page.needs, 'administrator'])].join(' or ')}. ${at.user.name} has ${at.user.tags.join(', ') || 'none'}.`),
      page && allowed && data !== undefined && data !== null && viewOf(page, at)));
  document.querySelector('main')?.removeAttribute('aria-busy');
}

/** If a page fails, it says so: the one before must not stay under its address. @param {import('./place.js').Page} page @param {Place} at */
function viewOf(page, at) {
  try {
    return page.view(at.state.data, at);
  } catch (error) {
    return h('p', { class: 'problem', role: 'alert' }, explain(error));
  }
}

/** @param {Place} at */
function header(at) {
  const here = tabs.find(({ pages }) => pages.some(([, address]) => address === (at.path[0] ?? ''))) ?? tabs[0];
  const item = (/** @type {[string, string]} */ [title, address], /** @type {boolean} */ current) =>
    h('a', { href: `#/${address}`, 'aria-current': current ? 'page' : null }, title);
  return h('header', { class: 'top' },
    h('div', { class: 'bar' },
      h('a', { class: 'brand', href: '#/' }, h('img', { src: 'page/icon.svg', alt: '', width: 24, height: 24 }), 'Warren'),
      h('span', { class: 'cluster', title: 'Cluster' }, about.cluster),
      h('label', null, h('span', null, 'Virtual host '), h('select', { value: at.vhost, onfocus: listVHosts, onchange: (/** @type {any} */ event) => { localStorage.setItem('vhost', event.target.value); void move(); } },
        h('option', { value: '' }, 'All'), about.vhosts.map((name) => h('option', { value: name }, name)))),
      h('label', null, h('span', null, 'Refresh '), h('select', { value: String(pause() / 1000), onchange: (/** @type {any} */ event) => { localStorage.setItem('refresh', event.target.value); void at.refresh(); } },
        [['5', 'every 5 s'], ['30', 'every 30 s'], ['0', 'by hand']].map(([value, text]) => h('option', { value }, text)))),
      h('span', { class: 'user' }, at.user.name),
      h('button', { type: 'button', onclick: leave }, 'Log out')),
    h('nav', { 'aria-label': 'Pages' }, tabs.map((tab) => item([tab.title, tab.pages[0][1]], tab === here))),
    here.pages.length > 1 && h('nav', { class: 'sub', 'aria-label': here.title }, here.pages.filter(([title]) => title).map((page) => item(page, page[1] === (at.path[0] ?? '')))));
}

addEventListener('hashchange', () => { closeDialogs(); void move().then(listVHosts); });
document.addEventListener('visibilitychange', () => { if (!document.hidden && place && user) void place.refresh(); });
void begin();
