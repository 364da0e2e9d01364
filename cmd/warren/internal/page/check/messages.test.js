// What people do with messages on the page, done in a browser with a broker of its own.
'use strict';

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { go, logIn, otherName } = require('./browser.js');
const { api, dialog, does, press, visitor } = require('./stage.js');

does('a queue is declared, published to, looked into, purged and deleted', async ({ page }) => {
  await go(page, 'queues');
  await press('Add a queue');
  await dialog().getByLabel('Name', { exact: true }).fill('orders');
  await press('Add it', dialog());
  await page.getByRole('heading', { name: 'orders' }).waitFor();
  await press('Publish');
  await dialog().getByLabel('Body').fill('{"article":"<b>teapot</b>","id":12345678901234567890}');
  await press('Publish', dialog());
  await press('Look');
  await press('{"article":"<b>teapot</b>","id":12345678901234567890}');
  await dialog().getByText('"article": "<b>teapot</b>",\n  "id": 12345678901234567890').waitFor();
  await press('Close', dialog());
  assert.equal((await api('GET', 'queues/%2F/orders/messages')).messages[0].redelivered, false);
  await press('Purge');
  await press('Drop 1 message', dialog());
  await press('Look');
  await page.getByText('There are no messages').waitFor();
  await press('Delete');
  await press('Delete it', dialog());
  await page.getByRole('heading', { name: /^Queues/ }).waitFor();
  assert.ok(!(await api('GET', 'queues')).some(({ name }) => name === 'orders'));
});

does('10,000 dead letters: those that a consumer has rejected are sent home', async ({ connection, page }) => {
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('graveyard');
  const dies = { deadLetterExchange: '', deadLetterRoutingKey: 'graveyard' };
  await channel.assertQueue('parcels', dies);
  await channel.assertQueue('news', { ...dies, messageTtl: 1 });
  await channel.assertQueue('prices', { ...dies, maxLength: 1 });
  const { consumerTag } = await channel.consume('parcels', (message) => message && channel.nack(message, false, false));
  for (const [queue, count] of [['parcels', 4000], ['news', 3000], ['prices', 3001]]) for (let i = 0; i < count; i++) channel.sendToQueue(queue, Buffer.from(`${queue} ${i}`));
  await channel.waitForConfirms();
  const filled = async (name, count) => { while ((await channel.checkQueue(name)).messageCount !== count) await sleep(50); };
  await filled('graveyard', 10000);
  await channel.cancel(consumerTag);
  await go(page, 'queues/%2F/graveyard');
  await press('Why did they die?');
  const row = page.getByRole('row', { name: /parcels a consumer rejected them 4,000/ });
  await press('Send them home …', row);
  await press('Move', dialog());
  await filled('parcels', 4000);
  await filled('graveyard', 6000);
  await page.getByRole('row', { name: /home done 4,000 moved/ }).waitFor();
  await press('Why did they die?');
  await press('Delete …', page.getByRole('row', { name: /news nobody took them in time 3,000/ }));
  await press('Delete 3,000 messages', dialog());
  await filled('graveyard', 3000);
  await go(page, 'queues/%2F/graveyard?match=body+~+prices');
  await press('Delete all that match …');
  await press('Delete 3,000 messages', dialog());
  await filled('graveyard', 0);
  const { messages: [first] } = await api('GET', 'queues/%2F/parcels/messages?count=1');
  assert.equal(first.payload, 'parcels 0');
  await channel.close();
});

does('a deletion takes what it says: within the search, and counted when it is asked for', async ({ connection, page }) => {
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('attic');
  const headers = { 'x-death': [{ queue: 'work', reason: 'rejected', count: 1 }] };
  const put = (...bodies) => {
    for (const body of bodies) channel.sendToQueue('attic', Buffer.from(body), { headers });
    return channel.waitForConfirms();
  };
  await put('test', 'real', 'real');
  await go(page, 'queues/%2F/attic?match=body+~+test');
  await press('Why did they die?');
  await page.getByRole('row', { name: /work a consumer rejected them 1/ }).waitFor();
  await put('test');
  await press('Delete …', page.getByRole('row', { name: /work a consumer rejected them/ }));
  await press('Delete 2 messages', dialog());
  await page.getByRole('row', { name: /deleted done 2 moved/ }).waitFor();
  assert.deepEqual((await api('GET', 'queues/%2F/attic/messages')).messages.map((m) => m.payload), ['real', 'real']);
  await channel.close();
});

does('messages go to a file, and come back from it', async ({ connection, page }) => {
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('letters');
  for (const text of ['one', 'two', 'three']) channel.sendToQueue('letters', Buffer.from(text), { headers: { text } });
  await channel.waitForConfirms();
  await go(page, 'queues/%2F/letters?match=body+~+o');
  const download = page.waitForEvent('download');
  await press('Save all that match');
  const file = readFileSync(await (await download).path(), 'utf8');
  assert.deepEqual(file.trim().split('\n').map((line) => JSON.parse(line).properties.headers.text), ['one', 'two']);
  await press('From a file …');
  await dialog().getByLabel('File').setInputFiles({ name: 'letters.jsonl', mimeType: 'application/x-ndjson', buffer: Buffer.from(`${file}nothing\n`) });
  await press('Put them there', dialog());
  await dialog().getByText('2 messages are in the queue. 1 line was refused. Line 3:').waitFor();
  await press('Cancel', dialog());
  assert.equal((await channel.checkQueue('letters')).messageCount, 5);
  await channel.close();
});

does('a message that was taken out of its queue is shown whole', async ({ page }) => {
  const body = `${'long '.repeat(60)}end`;
  await api('PUT', 'queues/%2F/outbox', {});
  await api('POST', 'exchanges/%2F/amq.default/publish', { routing_key: 'outbox', payload: body, payload_encoding: 'string', properties: { headers: { order: 'n-1' } } });
  await go(page, 'queues/%2F/outbox');
  await press('Take out …');
  await press('Take them out', dialog());
  await page.getByRole('region', { name: 'Messages: table' }).getByRole('button').click();
  await dialog().getByText(body).waitFor();
  await dialog().getByText('n-1').waitFor();
  await press('Close', dialog());
});

does('a body is copied also where the page comes without TLS from another machine', async ({ broker }) => {
  await api('PUT', 'queues/%2F/copied', {});
  await api('POST', 'exchanges/%2F/amq.default/publish', { routing_key: 'copied', payload: 'to be copied', payload_encoding: 'string', properties: {} });
  const other = await visitor();
  await logIn(other, broker.page.replace('127.0.0.1', otherName));
  await go(other, 'queues/%2F/copied');
  await press('Look', other);
  await press('to be copied', other);
  await press('Copy the body', other);
  await other.getByText('The body is copied.').waitFor();
  await press('Close', other);
  await other.getByLabel('Conditions').focus();
  await other.keyboard.press('Control+V');
  assert.equal(await other.getByLabel('Conditions').inputValue(), 'to be copied');
  await other.context().close();
});
