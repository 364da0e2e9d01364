// What the page says and offers when nodes fail, the one that serves it too.
'use strict';

const assert = require('node:assert/strict');
const { go, logIn } = require('./browser.js');
const { api, dialog, does, press, visitor } = require('./stage.js');

/** A test with a page of its own, which has these answers in place of the broker's. */
const given = (name, answers, run) => does(name, async ({ broker }) => {
  const page = await visitor();
  await page.clock.install();
  for (const [at, json] of Object.entries(answers)) await page.route((url) => url.pathname === `/api/${at}`, (route) => route.fulfill({ json }));
  await logIn(page, broker.page);
  await run(page);
  await page.context().close();
});

/** Holds the next request for an address. Resolves once it is watched for; held resolves to its route. */
async function hold(page, address) {
  const { promise: held, resolve } = Promise.withResolvers();
  await page.route(address, (route) => resolve(route), { times: 1 });
  return { held };
}

given('a node that hangs is not taken for one that is well', {}, async (page) => {
  await go(page, 'cluster');
  const { held } = await hold(page, '**/api/warren/doctor');
  await page.clock.fastForward(5000);
  const request = await held;
  await page.clock.fastForward(10000);
  await page.getByText('What is shown is from before').waitFor();
  await request.continue();
  await page.getByText('What is shown is from before').waitFor({ state: 'hidden' });
});

given('logging out and in say that the node does not answer', {}, async (page) => {
  await page.route('**/page/session', (route) => route.abort(), { times: 1 });
  await press('Log out', page);
  await page.getByText('You are still logged in.').waitFor();
  await press('Log out', page);
  await page.getByLabel('User name').fill('guest');
  await page.route('**/*', (route) => route.abort());
  await press('Log in', page);
  await page.getByRole('alert').getByText('does not answer').waitFor();
});

given('the keyboard is in the form whenever a session ends', {}, async (page) => {
  await page.context().clearCookies();
  await page.clock.fastForward(5000);
  await page.getByText('Your session is over').waitFor();
  assert.equal(await page.evaluate(() => document.activeElement.name), 'user');
});

given('what is no longer allowed is no longer shown', {}, async (page) => {
  await go(page, 'cluster');
  await page.route('**/api/warren/doctor', (route) => route.fulfill({ status: 401, json: { error: 'not_authorised', reason: 'Not monitor user' } }));
  await page.clock.fastForward(5000);
  await page.getByText('Not monitor user').waitFor();
  assert.equal(await page.locator('main button').count(), 0);
});

given('a user of another back end is offered only targets with a name', { whoami: { name: 'ann', tags: ['management'], is_internal_user: false } }, async (page) => {
  await go(page, 'queues/%2F/dead-letters');
  await press('Look', page);
  await press('Move all …', page);
  await page.getByRole('dialog').waitFor();
  assert.deepEqual(await page.getByRole('dialog').getByRole('option').allTextContents(), ['A queue', 'An exchange']);
});

const group = (number, states) => ({ group: number, status: 'ok', leader: 'n0', queues: 1, members: states.map((state, i) => ({ node: `n${i}`, state, lag: 0 })) });

given('a leader is moved only to a follower', { 'warren/groups': [group(1, ['leader']), group(2, ['leader', 'down', 'follower'])] }, async (page) => {
  await go(page, 'cluster');
  assert.equal(await page.getByRole('button', { name: 'Move the leader' }).count(), 1);
  await press('Move the leader', page);
  assert.deepEqual(await page.getByRole('dialog').getByRole('option').allTextContents(), ['n2']);
});

given('a node that is down has no figures', { 'nodes/n1': { name: 'n1', running: false } }, async (page) => {
  await go(page, 'nodes/n1');
  await page.getByRole('button', { name: 'Forget' }).waitFor();
  assert.equal(await page.locator('.charts, .facts').count(), 0);
});

const renewal = { keys: 2, nodes: [{ node: 'n0', done: true }, { node: 'n1', done: false }, { node: 'n2', done: false, silent: true }] };

given('a new key is not said to be in use where it is not', { 'vhosts/renewed/key': renewal }, async (page) => {
  await api('PUT', 'vhosts/renewed', { encrypted: true });
  await go(page, 'vhosts/renewed');
  assert.equal(await page.locator('.facts div', { hasText: 'Keys' }).getByRole('definition').textContent(), '2; older ones may still be in use on n1, n2 (does not answer)');
});

does('a new name of the cluster is shown everywhere, and is not blank', async ({ page }) => {
  await go(page, 'cluster');
  await press('Rename');
  await dialog().getByLabel('Name').fill(' ');
  await press('Rename', dialog());
  await dialog().getByText('ends with a blank').waitFor();
  await dialog().getByLabel('Name').fill('west');
  await press('Rename', dialog());
  await page.getByRole('banner').getByText('west').waitFor();
});

does('the keyboard stays in a question that was refused', async ({ page }) => {
  const { held } = await hold(page, '**/drain');
  await go(page, `nodes/${(await api('GET', 'nodes'))[0].name}`);
  await press('Drain');
  await dialog().getByRole('button', { name: 'Drain it' }).press('Enter');
  const request = await held;
  await page.waitForFunction(() => document.activeElement === document.body);
  await request.fulfill({ status: 400, json: { reason: 'not now' } });
  await dialog().getByText('not now').waitFor();
  assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Drain it');
});
