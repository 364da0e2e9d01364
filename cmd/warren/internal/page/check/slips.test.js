// A slip of the hand does nothing else than what the page shows.
'use strict';

const assert = require('node:assert/strict');
const amqp = require('amqplib');
const { go } = require('./browser.js');
const { api, dialog, does, press } = require('./stage.js');

const put = (name, payload) => api('POST', 'exchanges/%2F/amq.default/publish', { routing_key: name, payload, payload_encoding: 'string', properties: {} });
const bodies = async (name) => (await api('GET', `queues/%2F/${name}/messages`)).messages.map((m) => m.payload);

/** Declares a queue with messages, and shows it. */
async function visit(page, name, ...payloads) {
  await api('PUT', `queues/%2F/${name}`, {});
  for (const payload of payloads) await put(name, payload);
  await go(page, `queues/%2F/${name}`);
}

/** Presses the dialog's button, and waits for the reason why nothing is done. */
async function refused(verb, why) {
  await press(verb, dialog());
  await dialog().getByRole('alert').getByText(why).waitFor();
}

/** Replaces the lines of a list of arguments in the dialog. */
async function setLines(list, ...rows) {
  const lines = dialog().locator(`[data-name=${list}]`);
  while (await lines.getByLabel('Name').count() > 0) await lines.getByRole('button', { name: 'Remove' }).first().click();
  for (const [name, value, type] of rows) {
    await press('Add a line', lines);
    await lines.getByLabel('Name').last().fill(name);
    await lines.getByLabel('Value').last().fill(value);
    if (type) await lines.getByLabel('Type').last().selectOption(type);
  }
}

does('conditions that are typed but not searched for are not passed over', async ({ page }) => {
  await visit(page, 'typed', 'keep', 'drop');
  await press('Look');
  await page.getByLabel('Conditions').fill('body = drop');
  for (const [i, name] of ['Delete all …', 'Move all …', 'Save all'].entries()) {
    await press(name);
    await page.getByText('The conditions have changed').nth(i).waitFor();
  }
  await press('Why did they die?');
  await page.waitForURL(/match=body/);
});

does('a question mark in the address does not cut the conditions short', async ({ page }) => {
  await visit(page, 'asked', 'a', 'a?b');
  await go(page, 'queues/%2F/asked?match=body~a?b');
  await page.getByText('1 message.').waitFor();
});

does('no other messages are taken out than those that are shown, and never all for a wrong count', async ({ page }) => {
  await visit(page, 'head', 'keep', 'drop');
  await press('Take out …');
  for (const count of ['-1', '1.5', '1,5', '1k']) {
    await dialog().getByLabel('How many').clear();
    await dialog().getByLabel('How many').pressSequentially(count);
    await refused('Take them out', `${count} is not a whole number`);
  }
  await go(page, 'queues/%2F/head?match=body+%3D+drop');
  await press('Take out …');
  await page.getByText('takes the first messages').waitFor();
  assert.deepEqual(await bodies('head'), ['keep', 'drop']);
});

does('a chosen message is not mistaken for one of a new queue of the same name', async ({ page }) => {
  await visit(page, 'again', 'old');
  await press('Look');
  await page.getByLabel('Choose this message').check();
  await api('DELETE', 'queues/%2F/again');
  await api('PUT', 'queues/%2F/again', {});
  await put('again', 'new');
  await press('Delete 1 chosen …');
  await page.getByText('is not in the queue any more').waitFor();
  await press('old');
  await dialog().getByText('old', { exact: true }).waitFor();
  assert.equal(await dialog().getByRole('button', { name: 'Delete it …' }).count(), 0);
});

does('a move to an exchange needs its name', async ({ page }) => {
  await visit(page, 'nameless', 'one');
  await press('Look');
  await press('Move all …');
  await dialog().getByLabel('To').selectOption('other');
  assert.equal(await dialog().locator('input:invalid').count(), 1);
});

does('a question that comes late is not asked in front of another queue', async ({ page }) => {
  await visit(page, 'next');
  await visit(page, 'left', 'one');
  const { promise: asked, resolve: answer } = Promise.withResolvers();
  await page.route(/left\?columns=/, answer, { times: 1 });
  await press('Purge');
  const route = await asked;
  await go(page, 'queues/%2F/next');
  await Promise.all([page.waitForEvent('requestfinished', (request) => request === route.request()), route.continue()]);
  await press('Delete');
  assert.equal(await dialog().getByRole('heading').textContent(), 'Delete next?');
});

does('the second click of a double click neither confirms nor undoes', async ({ page }) => {
  const second = (button) => button.evaluate((element) => {
    const [real, asked] = [fetch, []];
    globalThis.fetch = (url) => { asked.push(url); return new Promise(() => {}); };
    element.dispatchEvent(new MouseEvent('click', { detail: 2, bubbles: true, cancelable: true }));
    globalThis.fetch = real;
    return { asked, disabled: element.disabled };
  });
  await go(page, 'vhosts/reporting');
  assert.deepEqual(await second(page.getByRole('button', { name: 'Protect from deletion' })), { asked: [], disabled: false });
  await visit(page, 'hasty', 'one');
  await press('Purge');
  assert.deepEqual(await second(dialog().getByRole('button', { name: 'Drop 1 message' })), { asked: [], disabled: false });
});

does('arguments are sent as they are shown, or refused', async ({ page }) => {
  await go(page, 'queues');
  await press('Add a queue');
  await dialog().getByLabel('Name', { exact: true }).fill('argued ');
  await refused('Add it', 'begins or ends with a blank');
  await dialog().getByLabel('Name', { exact: true }).fill('argued');
  for (const [why, ...rows] of [
    ['expected integer', ['x-max-length', '1.000']], ['0x10 is not a number', ['x-max-length', '0x10']], ['has no name', ['', 'dead']],
    ['is there twice', ['x-max-length', '100'], ['x-max-length', '1']], ['begins or ends with a blank', ['x-dead-letter-exchange ', 'dead']],
    ['write x-dead-letter-exchange', ['dead-letter-exchange', 'dead']], ['64 bits', ['id', '123456789012345678901', 'number']],
  ]) {
    await setLines('more', ...rows);
    await refused('Add it', why);
  }
  await setLines('more', ['flag', 'no', 'yes or no']);
  const shown = await dialog().getByLabel('Value').inputValue();
  await press('Add it', dialog());
  await page.getByRole('heading', { name: 'argued' }).waitFor();
  assert.equal(String((await api('GET', 'queues/%2F/argued')).arguments.flag), shown);
});

does('nothing that is entered for a message is left out', async ({ page }) => {
  await visit(page, 'entered');
  await press('Publish');
  await dialog().getByText('In the virtual host /').waitFor();
  assert.equal(await dialog().getByLabel('Routing key').count(), 0, 'it would lead to another queue than the title names');
  await dialog().getByLabel('Body').fill('typed');
  await setLines('properties', ['content-type', 'text/plain']);
  await refused('Publish', 'content-type is no property');
  await setLines('properties');
  await dialog().getByLabel('or a file').setInputFiles({ name: 'body', mimeType: 'text/plain', buffer: Buffer.from('filed') });
  await refused('Publish', 'a body and a file');
  assert.deepEqual(await bodies('entered'), []);
});

does('a file that was imported in part is not imported again by the same button', async ({ page }) => {
  await visit(page, 'partly');
  await press('From a file …');
  await dialog().getByLabel('File').setInputFiles({ name: 'm.jsonl', mimeType: 'application/x-ndjson', buffer: Buffer.from('{"vhost":"/","queue":"partly","body":"eA=="}\nnothing\n') });
  await refused('Put them there', '1 message is in the queue');
  await refused('Put them there', 'would be there twice');
  assert.deepEqual(await bodies('partly'), ['x']);
});

does('a client is told the reason as it was typed', async ({ broker, page }) => {
  const client = await amqp.connect(broker.amqp, { clientProperties: { connection_name: 'told' } });
  const closed = new Promise((resolve) => { client.on('error', resolve).on('close', resolve); });
  await go(page, `connections/${encodeURIComponent((await api('GET', 'connections')).find((c) => c.user_provided_name === 'told').name)}`);
  await press('Close');
  await dialog().getByLabel('Reason').fill('100% "занято"');
  await press('Close the connection', dialog());
  assert.match(String(await closed), /100% "занято"/);
});
