// No more is lost than the user has agreed to, although the broker answers late or changes meanwhile.
'use strict';

const assert = require('node:assert/strict');
const { go } = require('./browser.js');
const { api, dialog, does, press } = require('./stage.js');

const put = (name) => api('POST', 'exchanges/%2F/amq.default/publish', { routing_key: name, payload: 'order', payload_encoding: 'string', properties: {} });

/** Declares a queue, and shows it. */
async function visit(page, name) {
  await api('PUT', `queues/%2F/${name}`, {});
  await page.reload();
  await go(page, `queues/%2F/${name}`);
  await page.getByRole('heading', { name }).waitFor();
}

does('a double click asks once', async ({ page }) => {
  await visit(page, 'twice');
  await page.evaluate(async () => {
    const counted = { ok: true, headers: new Headers({ 'Content-Type': 'application/json' }), text: async () => '{"messages_ready":1}' };
    const real = fetch;
    globalThis.fetch = async () => counted; // so both answers are handled before the next task
    const purge = [...document.querySelectorAll('button')].find((b) => b.textContent === 'Purge');
    purge.click();
    purge.click();
    globalThis.fetch = real;
  });
  assert.equal(await page.locator('dialog[open]').count(), 1);
});

does('a question does not stay in front of another queue', async ({ page }) => {
  await api('PUT', 'queues/%2F/second', {});
  await visit(page, 'first');
  await press('Purge');
  await dialog().waitFor();
  await go(page, 'queues/%2F/second');
  assert.equal(await page.locator('dialog[open]').count(), 0);
});

does('a queue that was called empty is not deleted with messages', async ({ page }) => {
  await visit(page, 'filling');
  await press('Delete');
  await dialog().getByText('It is empty.').waitFor();
  await put('filling');
  await press('Delete it', dialog());
  await dialog().getByText('not empty').or(page.getByRole('heading', { name: /^Queues/ })).waitFor();
  assert.equal((await api('GET', 'queues/%2F/filling/messages')).messages.length, 1);
});

does('a move counts its messages when it is asked for', async ({ page }) => {
  await visit(page, 'growing');
  await put('growing');
  await press('Look');
  await page.getByText('1 message.').waitFor();
  await put('growing');
  await press('Move all …');
  assert.equal(await dialog().getByRole('heading').textContent(), 'Move 2 messages out of growing');
});

does('the focus stays with its job when a newer one is listed', async ({ page }) => {
  const job = (id) => ({ id, vhost: '/', queue: id, state: 'running', to: 'origin', total: 2, looked_at: 1, moved: 1, rate: 1, user: 'guest', began: 1 });
  const json = [job('older')];
  await page.reload();
  await page.route('**/api/jobs', (route) => route.fulfill({ json }));
  await go(page, 'jobs');
  await page.getByRole('button', { name: 'Cancel' }).focus();
  json.unshift(job('newer'));
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  await page.getByRole('link', { name: 'newer' }).waitFor();
  assert.match(await page.locator('tr:focus-within').textContent(), /older/);
  await page.unroute('**/api/jobs');
});

does('a change without an answer is not taken for one that failed', async ({ page }) => {
  await visit(page, 'silent');
  await page.route('**/silent/get', (route) => route.abort());
  await press('Take out …');
  await press('Take them out', dialog());
  assert.match(await dialog().getByText('does not answer').textContent(), /may have been done/);
});
