// What the page shows may be old, or unknown: what it does and says is right all the same.
'use strict';

const assert = require('node:assert/strict');
const { go, logIn, startBroker } = require('./browser.js');
const { api, dialog, does, press, visitor } = require('./stage.js');

const statusOf = async ({ page }, path, login = 'guest:guest') => (await fetch(`${page}api/${path}`, { headers: { Authorization: `Basic ${btoa(login)}` } })).status;

does('a queue that does not answer is not called empty', async ({ page }) => {
  await api('PUT', 'vhosts/remote', {});
  for (const name of ['away', 'here']) await api('PUT', `queues/remote/${name}`, {});
  await api('POST', 'exchanges/remote/amq.default/publish', { routing_key: 'here', payload: 'x', payload_encoding: 'string', properties: {} });
  const counts = /\/api\/queues\/remote(\/away)?\?columns=/;
  await page.route(counts, async (route) => { // a queue without a leader has no numbers
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: Array.isArray(json) ? json.map((q) => (q.name === 'away' ? { name: q.name } : q)) : {} });
  });
  for (const [at, verb, loses] of [['queues/remote/away', 'Purge', 'Drop all messages'], ['queues/remote/away', 'Delete', 'Delete it with all its messages'], ['vhosts/remote', 'Delete', 'Delete it with at least 1 message']]) {
    await go(page, at);
    await press(verb);
    await dialog().getByRole('button', { name: loses, exact: true }).waitFor();
    assert.match(await dialog().innerText(), /virtual host remote.*cannot be counted/s);
    await press('Cancel', dialog());
  }
  await page.unroute(counts);
});

does('a change undoes nothing that was done meanwhile', async ({ broker, page }) => {
  await api('PUT', 'users/eve', { password: 'leaked', tags: 'management' });
  await go(page, 'users/eve');
  await press('Change');
  await api('PUT', 'users/eve', { password: 'new', tags: 'management' });
  await dialog().getByLabel('Tags').fill('monitoring');
  await press('Change', dialog());
  await page.getByText('monitoring', { exact: true }).waitFor();
  assert.deepEqual([await statusOf(broker, 'whoami', 'eve:new'), await statusOf(broker, 'whoami', 'eve:leaked')], [200, 401]);

  await api('PUT', 'vhosts/traced', { description: 'old' });
  await go(page, 'vhosts/traced');
  await press('Trace');
  await api('PUT', 'vhosts/traced', { description: 'new', default_queue_type: 'quorum' });
  await press('Trace it', dialog());
  await page.getByRole('button', { name: 'Stop tracing' }).waitFor();
  assert.deepEqual(await api('GET', 'vhosts/traced?columns=description,default_queue_type,tracing'), { description: 'new', default_queue_type: 'quorum', tracing: true });
});

does('a change brings nothing back that was deleted meanwhile', async ({ broker, page }) => {
  for (const [at, body] of [['users/gone', { password: 'p', tags: '' }], ['vhosts/gone', {}], ['policies/%2F/gone', { pattern: '^none$', definition: { 'max-length': 1 } }]]) {
    await api('PUT', at, body);
    await go(page, at);
    await page.getByRole('button', { name: 'Change', exact: true }).first().click();
    await api('DELETE', at);
    await dialog().getByRole('button', { name: 'Change' }).click();
    await dialog().getByText('This is not there').waitFor();
    assert.equal(await statusOf(broker, at), 404, at);
    await press('Cancel', dialog());
    await page.getByRole('button', { name: 'Change', exact: true }).first().waitFor({ state: 'detached' });
  }
});

does('a failure is told though its dialog was closed', async ({ page }) => {
  const { promise: asked, resolve: answer } = Promise.withResolvers();
  await page.route('**/api/queues/%2F/slow', answer, { times: 1 });
  await go(page, 'queues');
  await press('Add a queue');
  await dialog().getByLabel('Name', { exact: true }).fill('slow');
  await press('Add it', dialog());
  const route = await asked;
  await press('Cancel', dialog());
  await route.fulfill({ status: 400, json: { error: 'bad_request', reason: 'the limit of queues is reached' } });
  await page.getByText('the limit of queues is reached').waitFor();
});

does('no dialog outlives its session', async ({ broker }) => {
  const other = await visitor();
  await logIn(other, broker.page);
  await go(other, 'queues/%2F/recommendations');
  await press('Purge', other);
  await other.getByRole('dialog').waitFor();
  await other.context().clearCookies();
  await other.getByText('Your session is over').waitFor();
  await other.getByRole('dialog').waitFor({ state: 'detached' });
  await other.context().close();
});

does('a new vhost can be chosen at once, and has the queue type that the broker is set to', async () => {
  const [broker, other] = await Promise.all([startBroker('default_queue_type = quorum\n'), visitor()]);
  try {
    await logIn(other, broker.page);
    await go(other, 'vhosts');
    await press('Add a virtual host', other);
    await other.getByRole('dialog').getByLabel('Name', { exact: true }).fill('fresh');
    await press('Add it', other);
    await other.getByRole('definition').getByText('quorum').waitFor();
    await other.locator('header.top').getByLabel('Virtual host').selectOption('fresh');
  } finally {
    await other.context().close();
    await broker.stop();
  }
});

does('policies count for where a message goes, and arguments before them', async ({ page }) => {
  await api('PUT', 'vhosts/ruled', {});
  for (const name of ['in', 'spare', 'own', 'general']) await api('PUT', `exchanges/ruled/${name}`, { type: 'fanout' });
  await api('PUT', 'queues/ruled/unrouted', { arguments: { 'x-dead-letter-exchange': 'own' } });
  await api('POST', 'bindings/ruled/e/spare/q/unrouted', {});
  await api('PUT', 'policies/ruled/all', { pattern: '^(in|unrouted)$', definition: { 'alternate-exchange': 'spare', 'dead-letter-exchange': 'general' } });
  await go(page, 'exchanges/ruled/in?key=k');
  await page.getByText('through the alternate exchange spare').waitFor();
  await page.getByText('It goes to 1 queue').waitFor();
  await go(page, 'flow/ruled');
  assert.deepEqual((await page.locator('.spot.exchange .name').allTextContents()).sort(), ['in', 'own', 'spare']);
});

does('a delayed message is not called lost', async ({ page }) => {
  await api('PUT', 'exchanges/%2F/later', { type: 'x-delayed-message', arguments: { 'x-delayed-type': 'fanout' } });
  await go(page, 'exchanges/%2F/later');
  await press('Publish');
  const headers = dialog().locator('[data-name=headers]');
  await press('Add a line', headers);
  await headers.getByLabel('Name').fill('x-delay');
  await headers.getByLabel('Type').selectOption('number');
  await headers.getByLabel('Value').fill('60000');
  await press('Publish', dialog());
  await page.getByText('is in no queue yet').waitFor();
});

does('who monitors sees the flow of a vhost that they may use', async ({ broker }) => {
  await api('PUT', 'vhosts/theirs', {});
  await api('PUT', 'users/mia', { password: 'mia', tags: 'monitoring' });
  await api('PUT', 'permissions/theirs/mia', { configure: '', write: '', read: '' });
  const other = await visitor();
  await logIn(other, broker.page, 'mia', 'mia');
  await go(other, 'flow');
  await other.getByRole('heading', { name: 'How messages flow in theirs' }).waitFor();
  await other.context().close();
});

does('the list of vhosts asks only for what it shows', async ({ page }) => {
  await api('PUT', 'vhosts/listed', { description: 'described', tags: 'tagged', encrypted: true });
  const answer = page.waitForResponse(/api\/vhosts\?.*lengths_age/);
  await go(page, 'vhosts');
  const [first] = await (await answer).json();
  assert.ok(first.messages_details.samples);
  assert.equal(first.messages_ready_details, undefined);
  await page.getByRole('row').filter({ hasText: /listed.*described.*tagged.*encrypted/ }).waitFor();
});
