// Charts, the overview and usage: their figures are what they are said to be.
'use strict';

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { go, logIn, startBroker } = require('./browser.js');
const { does, press, visitor } = require('./stage.js');

/** Shows the overview with some of its fields replaced. */
async function overviewWith(broker, fields, look) {
  const page = await visitor();
  await logIn(page, `${broker.page}#/queues`);
  await page.route('**/api/overview?lengths_age*', async (route) => route.fulfill({ json: { ...await (await route.fetch()).json(), ...fields } }));
  await go(page, '');
  await look(page);
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.context().close();
}

/** A counter that has risen by one in 50 seconds. */
const once = { samples: [{ timestamp: 1e12 + 50000, sample: 1 }, { timestamp: 1e12, sample: 0 }] };

does('a chart shows the newest values again when the keyboard leaves it', async ({ page }) => {
  await go(page, '');
  await page.getByRole('img', { name: /^Queued messages/ }).press('ArrowLeft');
  assert.equal(await page.locator('.cursor').count(), 1);
  await page.keyboard.press('Tab');
  assert.equal(await page.locator('.cursor').count(), 0);
});

does('a rate that is drawn is not called zero', ({ broker }) => overviewWith(broker, { message_stats: { publish: 1, publish_details: once } }, async (page) => {
  assert.deepEqual(await page.locator('time-chart', { hasText: 'Message rates' }).locator('.top, .middle, output').allTextContents(), ['0.02/s', '0.01/s', '0.02/s']);
}));

does('messages that are fetched without an ack are in the chart', ({ broker }) => overviewWith(broker, { message_stats: { get_no_ack: 1, get_no_ack_details: once } }, async (page) => {
  assert.equal(await page.getByText('Get (auto ack)').count(), 1);
}));

does('an IPv6 address is told from its port', ({ broker }) => overviewWith(broker, { listeners: [{ protocol: 'amqp', ip_address: '::', port: 5672 }] }, async (page) => {
  assert.equal(await page.locator('.ports').textContent(), 'amqp [::]:5672');
}));

does('an address with words that every object has is like any unknown one', async ({ broker }) => {
  const page = await visitor();
  await logIn(page, `${broker.page}#/?range=constructor`);
  assert.equal(await page.getByLabel('Charts of').inputValue(), '10m');
  for (const at of ['constructor', '__proto__/x']) {
    await go(page, 'queues');
    await page.goto(`${broker.page}#/${at}`);
    await page.getByText('There is no page at this address.').waitFor();
  }
  await page.context().close();
});

does('a filter looks only at the columns that are shown', async ({ page }) => {
  for (const [name, rows] of [['bob', 1], ['rabbit', 0]]) { // every user's hashing algorithm begins with rabbit
    await go(page, `users?name=${name}`);
    assert.equal(await page.locator('tbody tr').count(), rows, name);
  }
});

does('usage names its vhosts, covers the time that is chosen, and is saved with its bytes', async () => {
  const broker = await startBroker('usage.enabled = true\n');
  const page = await visitor();
  try {
    await page.clock.setFixedTime('2020-12-08T23:30:00Z');
    await logIn(page, broker.page);
    for (const [days, from] of [['1', '2020-12-07T23'], ['never', '2020-12-01T23']]) {
      const [asked] = await Promise.all([page.waitForRequest(`**/api/usage?from=${from}`), go(page, `usage?days=${days}`)]);
      assert.ok((await asked.response()).ok());
    }
    const used = { vhost: '', user: '=a', published: 1, published_bytes: 2, delivered: 3, delivered_bytes: 4, stored_byte_hours: 5, connection_hours: 0.5, requests: 6 };
    await page.route('**/api/usage?*', (route) => route.fulfill({ json: [used] }));
    await go(page, 'usage');
    assert.equal(await page.locator('tbody td').first().textContent(), '(none)');
    const [saved] = await Promise.all([page.waitForEvent('download'), press('CSV', page)]);
    assert.equal(readFileSync(await saved.path(), 'utf8').split('\r\n')[1], '"","\'=a",1,2,3,4,5,0.5,6');
  } finally {
    await page.context().close();
    await broker.stop();
  }
});
