// Values that clients choose, of any type and size: the page shows them as text, and passes them on unchanged.
'use strict';

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const amqp = require('amqplib');
const { go } = require('./browser.js');
const { api, dialog, does, press } = require('./stage.js');

const element = { tag: 'h1', attributes: { id: 'forged' }, children: ['Call 555-0100'] };
const odd = [element, [element], { toString: 1 }, { major: 1 }, [{ reason: 'rejected' }], [null], 'text', 7, true];

/** The body of an answer of the API, as it was written. */
const written = async ({ page }, path) => (await fetch(`${page}api/${path}`, { headers: { Authorization: `Basic ${btoa('guest:guest')}` } })).text();

/** Adds a line to a list of arguments in the dialog. */
async function addLine(list, name, value, type) {
  const lines = dialog().locator(`[data-name=${list}]`);
  await press('Add a line', lines);
  await lines.getByLabel('Name').last().fill(name);
  await lines.getByLabel('Type').last().selectOption(type);
  await lines.getByLabel('Value').last().fill(value);
}

does('what a client says of itself is text, whatever its type', async ({ broker, page }) => {
  await api('PUT', 'queues/%2F/watched', {});
  for (const value of odd) {
    const client = await amqp.connect(broker.amqp, { clientProperties: { product: value, version: value, connection_name: value } });
    await (await client.createChannel()).consume('watched', () => undefined);
    const [{ channel_details: { connection_name: name } }] = (await api('GET', 'queues/%2F/watched')).consumer_details;
    for (const [at, heading] of [['connections', /^Connections/], [`connections/${encodeURIComponent(name)}`, /^Connection /], ['flow/%2F?name=watched', /^How messages flow/]]) {
      await go(page, at);
      assert.match(await page.locator('h1').first().textContent(), heading, JSON.stringify(value));
      assert.equal(await page.locator('#forged').count(), 0, `${at}: a client's table has become an element`);
    }
    await client.close();
  }
});

does('messages that are taken out are shown, whatever their timestamp and x-death', async ({ connection, page }) => {
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('odd');
  const properties = [...[1.76e15, 1.76e18, 1.76e12].map((timestamp) => ({ timestamp })), ...odd.map((value) => ({ headers: { 'x-death': value } })),
    ...odd.map((value) => ({ headers: { 'x-death': [{ reason: 'expired', queue: 'q', count: value, time: value, exchange: value, 'routing-keys': value }] } }))];
  properties.forEach((p, i) => channel.sendToQueue('odd', Buffer.from(`body ${i}`), p));
  await channel.waitForConfirms();
  await go(page, 'queues/%2F/odd');
  await page.getByText('1760000000000000').waitFor();
  await press('Take out …');
  await dialog().getByLabel('How many').fill(String(properties.length));
  await press('Take them out', dialog());
  for (const i of properties.keys()) {
    await press(`body ${i}`);
    await dialog().getByText(`body ${i}`, { exact: true }).waitFor();
    assert.equal(await page.locator('#forged').count(), 0);
    await press('Close', dialog());
  }
});

does('large numbers are shown and sent with all their digits', async ({ broker, page }) => {
  const [largest, id] = ['9223372036854775807', '1234567890123456789'];
  await api('PUT', 'queues/%2F/large', `{"arguments": {"x-max-length-bytes": ${largest}}}`);
  await go(page, 'queues?name=large');
  await page.getByTitle(`x-max-length-bytes: ${largest}`).waitFor();
  await go(page, 'queues/%2F/large');
  await press('Publish');
  await dialog().getByLabel('Body').fill(`{"id": ${id}, "amount": 12345678901234.5678, "rate": 1.0}`);
  await addLine('headers', 'id', id, 'number');
  await addLine('headers', 'ids', `[${id}]`, 'JSON');
  await press('Publish', dialog());
  await page.getByText('is in a queue').waitFor();
  assert.match(await written(broker, 'queues/%2F/large/messages'), new RegExp(`"id":${id},"ids":\\[${id}\\]`));
  await press('Look');
  await page.getByRole('button', { name: 'amount' }).click();
  assert.equal(await dialog().locator('details[open] pre').textContent(), `{\n  "id": ${id},\n  "amount": 12345678901234.5678,\n  "rate": 1.0\n}`);
  await press('Close', dialog());

  await api('PUT', 'policies/%2F/large', `{"pattern": "^none$", "definition": {"max-length-bytes": ${largest}}}`);
  await go(page, 'policies/%2F/large');
  await press('Change');
  await press('Change it', dialog());
  await dialog().waitFor({ state: 'detached' });
  assert.match(await written(broker, 'policies/%2F/large'), new RegExp(largest));
});

does('saved definitions have the numbers of the broker, and come back in UTF-16 too', async ({ broker, page }) => {
  await api('PUT', 'queues/%2F/fractions', '{"arguments": {"weight": 2.0, "id": 9007199254740993}}');
  await go(page, 'definitions');
  const saved = page.waitForEvent('download');
  await press('Save the definitions');
  const text = readFileSync(await (await saved).path(), 'utf8');
  await api('DELETE', 'queues/%2F/fractions');
  await press('Import definitions …');
  await dialog().getByLabel('File').setInputFiles({ name: 'd.json', mimeType: 'application/json', buffer: Buffer.from(`\ufeff${text}`, 'utf16le') });
  await press('Import', dialog());
  await page.getByText('Imported:').waitFor();
  assert.match(await written(broker, 'queues/%2F/fractions'), /"id":9007199254740993,"weight":2\.0,/);
});

does('a page that fails says so, and the one before does not stay', async ({ page, problems }) => {
  await page.route('**/api/feature-flags', (route) => route.fulfill({ json: [null] }));
  await go(page, 'queues/%2F/payments');
  await go(page, 'feature-flags');
  await page.getByText('This page has a fault').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Purge' }).count(), 0);
  await go(page, 'queues');
  await page.unroute('**/api/feature-flags');
  problems.length = 0; // the fault is in the console too
});
