// Where the page says that a message goes is where the broker puts it.
'use strict';

const assert = require('node:assert/strict');
const { go } = require('./browser.js');
const { api, does, press } = require('./stage.js');

/** Makes a vhost. A binding is [source, destination, key, arguments as JSON]; a destination that is no exchange is a queue. */
async function declare(vhost, exchanges, bindings) {
  await api('PUT', `vhosts/${vhost}`, {});
  for (const [name, [type, more]] of Object.entries(exchanges)) await api('PUT', `exchanges/${vhost}/${name}`, { type, arguments: more });
  for (const [source, destination, key = '', more = '{}'] of bindings) {
    const kind = Object.hasOwn(exchanges, destination) ? 'e' : 'q';
    if (kind === 'q') await api('PUT', `queues/${vhost}/${destination}`, {});
    await api('POST', `bindings/${vhost}/e/${source}/${kind}/${destination}`, `{"routing_key": "${key}", "arguments": ${more}}`);
  }
}

/** Tries a message on the page that is shown, and gives the answer. Headers are values as JSON, by their names. */
async function attempt(page, key, headers = {}) {
  const form = page.locator('.try');
  await form.getByLabel('Routing key').fill(key);
  while (await form.locator('.argument').count() > 0) await form.getByRole('button', { name: /^Remove/ }).first().click();
  for (const [name, value] of Object.entries(headers)) {
    await press('Add a line', form);
    await form.getByLabel('Name').last().fill(name);
    await form.getByLabel('Type').last().selectOption('JSON');
    await form.getByLabel('Value').last().fill(value);
  }
  await press('Try');
  await page.locator('main:not([aria-busy])').waitFor();
  return page.locator('.answer').textContent();
}

/** Tries a message, publishes it, and compares the queues. */
async function agrees(page, vhost, exchange, key, headers = {}) {
  const answer = await attempt(page, key, headers);
  const table = Object.entries(headers).map(([name, value]) => `"${name}": ${value}`).join();
  await api('POST', `exchanges/${vhost}/${exchange}/publish`, `{"routing_key": "${key}", "properties": {"headers": {${table}}}, "payload": "", "payload_encoding": "string"}`);
  const reached = [];
  for (const { name } of await api('GET', `queues/${vhost}?columns=name`)) {
    const got = await api('POST', `queues/${vhost}/${name}/get`, { count: 10, ackmode: 'ack_requeue_false', encoding: 'auto' });
    if (got.length > 0) reached.push(name);
  }
  assert.deepEqual((await page.locator('.answer a').allTextContents()).sort(), reached.sort(), `${exchange}, key "${key}", headers {${table}}`);
  assert.equal(answer.includes('It goes nowhere'), reached.length === 0, answer);
  return answer;
}

does('topic patterns select what the broker selects', async ({ page }) => {
  const patterns = ['', '#', '*', '*.*', '#.#', 'a.#', '#.b', 'a.*.b', 'a.#.b', '*.#', '.', 'a.', 'a*', '注.*'];
  await declare('topics', { in: ['topic'] }, patterns.map((key, i) => ['in', `q${i}`, key]));
  await go(page, 'exchanges/topics/in');
  for (const key of ['', '.', 'a', 'a.', 'a.b', 'a..b', 'a.x.y.b', 'a*', '#', '*.*', '注.文']) await agrees(page, 'topics', 'in', key);
});

does('headers select what the broker selects, in every mode', async ({ page }) => {
  const modes = ['all', 'any', 'all-with-x', 'any-with-x'].flatMap((mode) => [`{"x-match": "${mode}"}`, `{"x-match": "${mode}", "a": 1, "x-b": true}`]);
  const values = ['{"a": "1"}', '{"a": 1.0}', '{"a": 9007199254740993}', '{"a": {"b": [1], "c": 2}}', '{"constructor": "c"}', '{"__proto__": {}}'];
  await declare('headers', { in: ['headers'] }, [...modes, ...values].map((more, i) => ['in', `q${i}`, '', more]));
  await go(page, 'exchanges/headers/in');
  const messages = [{}, { a: '1' }, { a: '1.00' }, { a: '"1"', 'x-b': 'true' }, { a: '1', 'x-b': 'true' }, { a: '9007199254740992' }, { a: '9007199254740993' },
    { a: '{"c": 2, "b": [1]}' }, { constructor: '"c"', ['__proto__']: '{}' }];
  for (const headers of messages) await agrees(page, 'headers', 'in', '', headers);
  for (const at of ['exchanges/headers/in', 'queues/headers/q9']) {
    await go(page, at);
    await page.locator('.pairs').getByText('1.0', { exact: true }).waitFor({ state: 'attached' });
  }
});

does('a message is followed through exchanges and circles, with its headers and further keys', async ({ page }) => {
  await declare('chain', { in: ['topic'], sorter: ['headers'], keyed: ['direct'], history: ['x-recent-history'] }, [
    ['in', 'sorter', 'sort'], ['in', 'keyed', '#'], ['keyed', 'in', 'sort'], ['keyed', 'history', 'keep'], ['history', 'kept'],
    ['sorter', 'red', '', '{"colour": "red"}'], ['keyed', 'copied', 'cc'], ['keyed', 'hidden', 'bcc'],
  ]);
  await go(page, 'exchanges/chain/in');
  await agrees(page, 'chain', 'in', 'keep');
  await agrees(page, 'chain', 'in', 'sort');
  await agrees(page, 'chain', 'in', 'sort', { colour: '"red"' });
  await agrees(page, 'chain', 'in', 'other', { CC: '["cc", 1]', BCC: '["bcc"]' });
});

does('an alternate exchange is named only where the broker takes it', async ({ page }) => {
  const other = (name) => ({ 'alternate-exchange': name });
  await declare('spare', { spare: ['fanout'], blank: ['direct', other('')], wrong: ['direct', other('missing')], ruled: ['direct'], hashed: ['x-modulus-hash'] }, [['spare', 'rest'], ['hashed', 'shard']]);
  await api('PUT', 'policies/spare/all', { pattern: '.*', 'apply-to': 'exchanges', definition: other('spare') });
  for (const [name, key, said] of [['ruled', 'k', /through the alternate exchange spare/], ['blank', 'rest', /queue$/], ['amq.default', 'k', /queue$/], ['wrong', 'k', /missing does not exist/]]) {
    await go(page, `exchanges/spare/${name}`);
    assert.match(await agrees(page, 'spare', name, key), said);
  }
  await go(page, 'exchanges/spare/hashed');
  assert.match(await attempt(page, 'k'), /^It comes to the exchange hashed, [^.]* not known here\.$/);
});

does('a message that a void argument may select is not called lost', async ({ connection, page }) => {
  const channel = await connection.createChannel();
  await channel.assertQueue('present');
  await channel.bindQueue('present', 'amq.headers', '', { a: null });
  await channel.close();
  await go(page, 'exchanges/%2F/amq.headers');
  assert.match(await attempt(page, '', { a: '1' }), /^It comes to the exchange amq.headers/);
  assert.match(await attempt(page, '', { b: '1' }), /^It goes nowhere/);
});

does('the default exchange finds a queue among many with its name in theirs', async ({ page }) => {
  await api('PUT', 'vhosts/many', {});
  await api('POST', 'definitions', { queues: ['jobs', ...Array.from({ length: 500 }, (_, i) => `${i}.jobs`)].map((name) => ({ vhost: 'many', name })) });
  await go(page, 'exchanges/many/amq.default');
  assert.equal(await attempt(page, 'jobs'), 'It goes to 1 queue: jobs ');
});

does('the answer is for the key in the address, and fits the window', async ({ page }) => {
  const long = 'W'.repeat(255);
  await declare('keys', { in: ['direct'] }, [['in', 'first', 'a'], ['in', long, 'b']]);
  for (const [key, queue] of [['a', 'first'], ['b', long]]) {
    await go(page, `exchanges/keys/in?key=${key}`);
    assert.deepEqual(await page.locator('.answer a').allTextContents(), [queue]);
  }
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth), 0);
});
