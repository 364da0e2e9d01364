// The graph of a vhost: what it draws is there, can be read, and can be reached by keyboard.
'use strict';

const assert = require('node:assert/strict');
const { go } = require('./browser.js');
const { api, does } = require('./stage.js');

/** Makes a vhost with queues, each bound to amq.direct by its name. */
async function declare(vhost, names) {
  await api('PUT', `vhosts/${vhost}`, {});
  await api('POST', 'definitions', {
    queues: names.map((name) => ({ vhost, name })),
    bindings: names.map((name) => ({ vhost, source: 'amq.direct', destination: name, destination_type: 'queue', routing_key: name })),
  });
}

/** Has the API say that all queues of a vhost get 7 messages a second, and its exchanges these rates. */
async function pretendLoad(page, vhost, rates) {
  const details = { rate: 7 };
  await page.route(`**/api/queues/${vhost}?*`, async (route) => {
    const list = await (await route.fetch()).json();
    await route.fulfill({ json: { ...list, items: list.items.map((q) => ({ ...q, message_stats: { publish_details: details } })) } });
  });
  await page.route(`**/api/exchanges/${vhost}?*`, async (route) => {
    const list = await (await route.fetch()).json();
    await route.fulfill({ json: list.map((x) => (x.name in rates ? { ...x, message_stats: { publish_in_details: { rate: rates[x.name] } } } : x)) });
  });
}

const focused = (page) => page.evaluate(() => document.activeElement.getAttribute('aria-label'));

does('a queue is found by its name though it is not among the busiest', async ({ page }) => {
  const names = Array.from({ length: 501 }, (_, i) => `q${String(i).padStart(3, '0')}`);
  await declare('many', names);
  for (const name of [names[0], names[500]]) {
    await go(page, `flow/many?name=${name}`);
    assert.deepEqual(await page.locator('.spot.queue .name').allTextContents(), [name]);
  }
});

does('what comes through the default exchange is not drawn on a binding', async ({ page }) => {
  for (const [vhost, rates, drawn] of [['bound', { 'amq.direct': 7 }, [7]], ['unbound', { '': 7 }, []], ['both', { '': 5, 'amq.direct': 2 }, [2]]]) {
    await declare(vhost, ['work']);
    await pretendLoad(page, vhost, rates);
    await go(page, `flow/${vhost}`);
    const titles = await page.locator('.way.flows title').allTextContents();
    assert.deepEqual(titles.map((title) => Number(title.match(/\d+/)[0])), drawn, vhost);
  }
  await go(page, 'queues');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

does('dead letters without a routing key of their own are drawn to no queue', async ({ page }) => {
  await declare('dying', ['undefined']);
  await api('PUT', 'queues/dying/short', { arguments: { 'x-dead-letter-exchange': '' } });
  await go(page, 'flow/dying');
  assert.equal(await page.locator('.way.dead').count(), 0);
});

does('names stay in their boxes, and a key does not take in its rate', async ({ page }) => {
  await declare('wide', ['W'.repeat(255), 'ORDERS.PAYMENTS.DEADLETTERS', '🐇'.repeat(63), 'הזמנות']);
  await pretendLoad(page, 'wide', { 'amq.direct': 7 });
  await go(page, 'flow/wide');
  const right = (selector) => page.locator(selector).evaluateAll((all) => all.map((one) => one.getBoundingClientRect().right));
  const [boxes, names] = [await right('.spot rect'), await right('.spot .name')];
  assert.deepEqual(names.map((end, i) => end <= boxes[i]), Array(5).fill(true));
  const [key, rate] = await page.locator('.way text', { hasText: 'הזמנות' }).evaluate((text) => [0, text.textContent.indexOf('7')].map((at) => text.getExtentOfChar(at).x));
  assert.ok(key < rate, 'the rate stands in front of the key');
  await go(page, 'queues');
  await page.unrouteAll({ behavior: 'ignoreErrors' });
});

does('the keyboard keeps its place when queues unfold, and when one goes', async ({ page }) => {
  await declare('alike', ['a', 'b', 'c', 'd', 'e', 'f', 'g']);
  await go(page, 'flow/alike');
  await page.getByRole('link', { name: '7 queues: a' }).press('Enter');
  assert.equal(await focused(page), 'Queue a');
  await page.keyboard.press('Tab');
  await page.keyboard.press('Tab');
  await api('DELETE', 'queues/alike/b');
  await page.getByRole('link', { name: 'Queue b' }).waitFor({ state: 'detached' });
  assert.equal(await focused(page), 'Queue c');
});
