// What people do on the page, done in a browser with a broker of its own.
'use strict';

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { go, logIn } = require('./browser.js');
const { api, dialog, does, press, visitor } = require('./stage.js');

does('somebody finds out why a message did not arrive, and mends the binding', async ({ page }) => {
  await api('PUT', 'exchanges/%2F/till', { type: 'topic' });
  await api('PUT', 'queues/%2F/invoices', {});
  await api('POST', 'bindings/%2F/e/till/q/invoices', { routing_key: 'order.payed' });
  await go(page, 'exchanges/%2F/till');
  await page.getByLabel('Routing key').fill('order.paid');
  await press('Try');
  await page.getByText('It goes nowhere').waitFor();
  await press('Bind this key to a queue');
  await dialog().getByLabel('Name', { exact: true }).fill('invoices');
  await press('Bind', dialog());
  await page.getByText('It goes to 1 queue').waitFor();
  await press('Publish');
  await dialog().getByLabel('Body').fill('paid');
  await press('Publish', dialog());
  await page.getByText('is in a queue').waitFor();
  assert.equal((await api('GET', 'queues/%2F/invoices/messages')).messages[0].payload, 'paid');
});

does('a queue is added, looked at and deleted by keyboard alone', async ({ page }) => {
  await go(page, 'queues');
  const tabTo = async (name) => {
    for (let i = 0; i < 200; i++) {
      await page.keyboard.press('Tab');
      if (await page.evaluate(() => (document.activeElement?.textContent || document.activeElement?.getAttribute('aria-label') || '').trim()) === name) return;
    }
    assert.fail(`${name} is not reached`);
  };
  await tabTo('Add a queue');
  await page.keyboard.press('Enter');
  await dialog().waitFor();
  await page.keyboard.press('Tab');
  await page.keyboard.type('typed');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'typed' }).waitFor();
  await tabTo('Look');
  await page.keyboard.press('Enter');
  await page.getByText('There are no messages').waitFor();
  await tabTo('Delete');
  await page.keyboard.press('Enter');
  await dialog().waitFor();
  await tabTo('Delete it');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: /^Queues/ }).waitFor();
});

does('the graph is of use with five hundred objects, too', async ({ page }) => {
  const name = (i) => `branch-${String(i).padStart(3, '0')}`;
  const queues = Array.from({ length: 500 }, (_, i) => ({ vhost: 'chain', name: name(i), durable: true, auto_delete: false, arguments: {} }));
  await api('POST', 'definitions', {
    vhosts: [{ name: 'chain' }], permissions: [{ vhost: 'chain', user: 'guest', configure: '.*', write: '.*', read: '.*' }], queues,
    exchanges: ['sales', 'returns'].map((x) => ({ vhost: 'chain', name: x, type: 'topic', durable: true, auto_delete: false, internal: false, arguments: {} })),
    bindings: queues.map((q, i) => ({ vhost: 'chain', source: i % 5 ? 'sales' : 'returns', destination: q.name, destination_type: 'queue', routing_key: '#', arguments: {} })),
  });
  await go(page, 'flow/chain');
  await page.getByRole('link', { name: /400 queues/ }).waitFor();
  assert.ok(await page.locator('.spot').count() < 10, 'those that hang together alike are one');
  await page.getByLabel('Only what hangs together with').fill(name(7));
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: `Queue ${name(7)}` }).waitFor();
  await page.getByRole('link', { name: 'Queue branch-007' }).click();
  await page.getByRole('heading', { name: name(7) }).waitFor();
  await api('DELETE', 'vhosts/chain');
});

does('the graph shows what flows, also from exchange to exchange', async ({ page }) => {
  await go(page, 'flow?flows=true');
  await page.getByRole('link', { name: 'Client invoices' }).waitFor();
  await page.getByRole('link', { name: 'Exchange orders' }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'Queue unrouted' }).count(), 0);
  await page.locator('.way.flows title', { hasText: /^order\.# · [\d.]+\/s$/ }).waitFor({ state: 'attached' });
});

does('numbers change, and nothing else moves', async ({ page }) => {
  for (const at of ['', 'queues', 'queues/%2F/payments']) {
    await go(page, at);
    const moved = await page.evaluate(async () => {
      let sum = 0;
      const observer = new PerformanceObserver((list) => { for (const entry of list.getEntries()) sum += entry.value; });
      observer.observe({ type: 'layout-shift' });
      const text = () => document.querySelector('main').innerText;
      for (let changes = 0; changes < 3; changes++) {
        const before = text();
        while (text() === before) {
          document.dispatchEvent(new Event('visibilitychange')); // has the page look again
          await new Promise((resolve) => { setTimeout(resolve, 200); });
        }
      }
      observer.disconnect();
      return sum;
    });
    assert.ok(moved < 0.01, `${at || 'overview'}: ${moved}`);
  }
});

does('a vhost is encrypted, and gets another key', async ({ page }) => {
  await go(page, 'vhosts');
  await press('Add a virtual host');
  await dialog().getByLabel('Name', { exact: true }).fill('payments');
  await dialog().getByLabel('Encrypted').selectOption('yes');
  await press('Add it', dialog());
  await page.getByText('encrypted', { exact: true }).waitFor();
  await press('Renew the key');
  await press('Renew it', dialog());
  await page.locator('.facts div', { hasText: 'Keys' }).getByText('2', { exact: true }).waitFor();
  assert.equal((await api('GET', 'vhosts/payments/key')).keys, 2);
  await api('DELETE', 'vhosts/payments');
});

does('a policy is deleted by somebody who is told for how many queues it holds', async ({ page }) => {
  await api('POST', 'definitions', {
    vhosts: [{ name: 'ruled' }], permissions: [{ vhost: 'ruled', user: 'guest', configure: '.*', write: '.*', read: '.*' }],
    queues: ['short', 'long'].map((name) => ({ vhost: 'ruled', name })),
  });
  for (const kind of ['policies', 'operator-policies']) {
    await api('PUT', `${kind}/ruled/limit`, { pattern: '^short$', definition: { 'max-length': 1 } });
    await go(page, `${kind}/ruled/limit`);
    await press('Delete');
    await dialog().getByText('It is in force for 1 of 2 queues in ruled.').waitFor();
    await press('Delete it', dialog());
    await page.getByText('^short$').waitFor({ state: 'detached' });
    assert.deepEqual(await api('GET', `${kind}/ruled`), []);
  }
  await api('DELETE', 'vhosts/ruled');
});

does('definitions are imported', async ({ page }) => {
  await go(page, 'definitions');
  await press('Import definitions …');
  const file = { users: [], vhosts: [{ name: 'new' }], queues: [{ name: 'q', vhost: 'new', durable: true, auto_delete: false, arguments: {} }] };
  await dialog().getByLabel('File').setInputFiles({ name: 'definitions.json', mimeType: 'application/json', buffer: Buffer.from(JSON.stringify(file)) });
  await press('Import', dialog());
  await page.getByText('Imported: 1 vhost, 1 queue').waitFor();
  assert.equal((await api('GET', 'queues/new')).length, 1);
});

does('adding a user replaces nobody', async ({ page }) => {
  await api('PUT', 'users/taken', { password: 'secret', tags: 'monitoring' });
  await go(page, 'users');
  await press('Add a user');
  await dialog().getByLabel('Name', { exact: true }).fill('taken');
  await press('Add them', dialog());
  await dialog().getByText('There is one of this name already').waitFor();
  await page.keyboard.press('Escape');
  assert.deepEqual((await api('GET', 'users/taken')).tags, ['monitoring']);
});

does("the broker's reason for a 503 is shown", async ({ page }) => {
  const unavailable = { status: 503, json: { error: 'unavailable', reason: 'the request may still take effect' } };
  await page.route('**/api/users/late', (route) => (route.request().method() === 'PUT' ? route.fulfill(unavailable) : route.fallback()));
  await go(page, 'users');
  await press('Add a user');
  await dialog().getByLabel('Name', { exact: true }).fill('late');
  await press('Add them', dialog());
  await dialog().getByText('the request may still take effect').waitFor();
  await page.keyboard.press('Escape');
});

does('what users name is text: HTML, scripts, marks that turn text, 255 bytes of emoji', async ({ connection, page, problems }) => {
  const names = ['"><script>alert(1)</script><img src=x onerror=alert(1)>', 'a/b?c#d%2F\u202efdp.exe', `${'🐇'.repeat(63)}abc`, '=HYPERLINK("x")'];
  const channel = await connection.createChannel();
  for (const name of names) {
    await channel.assertQueue(name);
    await channel.assertExchange(name, 'topic');
    await channel.bindQueue(name, name, name);
    channel.publish(name, name, Buffer.from(name), { headers: { [name.slice(0, 40)]: name } });
  }
  await channel.close();
  page.once('dialog', () => problems.push('a script has run'));
  const shown = (name) => name.replace('\u202e', '‹202e›');
  for (const name of names) {
    for (const kind of ['queues', 'exchanges']) {
      await go(page, kind);
      await page.getByRole('link', { name: shown(name), exact: true }).first().click();
      await page.getByRole('heading', { level: 1, name: shown(name) }).waitFor();
    }
    await go(page, `queues/%2F/${encodeURIComponent(name)}`);
    await press('Look');
    await page.getByRole('region', { name: 'Messages: table' }).getByRole('button').first().click();
    await dialog().getByText(shown(name)).first().waitFor();
    await press('Close', dialog());
  }
  await go(page, 'flow');
  await page.getByRole('link', { name: `Queue ${names[0]}` }).first().waitFor();
  assert.equal(await page.locator('main img, main script').count(), 0);
  const saved = page.waitForEvent('download');
  await go(page, 'queues');
  await press('CSV');
  const csv = readFileSync(await (await saved).path(), 'utf8');
  assert.ok(csv.includes('"\'=HYPERLINK(""x"")"'), csv);
});

does('a chart shows load', async ({ page }) => {
  await go(page, '?range=1m');
  const rates = page.getByRole('img', { name: /^Message rates: Publish \d\d/ });
  await rates.hover({ position: { x: 100, y: 50 } });
  await page.locator('.cursor').waitFor({ state: 'attached' });
  await page.mouse.move(0, 0);
  await page.locator('.cursor').waitFor({ state: 'detached' });
  await rates.focus();
  await page.keyboard.press('ArrowLeft');
  await page.locator('.cursor').waitFor({ state: 'attached' });
  await page.getByRole('img', { name: /^Confirm latency: Half of them within [\d.]+ ms/ }).waitFor();
});

/** All pages without those of single objects. */
const lists = ['', 'cluster', 'connections', 'channels', 'exchanges', 'queues', 'streams', 'jobs', 'flow', 'users', 'vhosts', 'policies', 'operator-policies', 'limits', 'usage', 'definitions', 'settings', 'feature-flags', 'deprecated-features'];

does('who may not see something stays logged in, and is told so', async ({ broker }) => {
  const [{ name }] = await api('GET', 'connections');
  for (const user of ['ann', 'bob']) {
    const other = await visitor();
    await logIn(other, broker.page, user, user);
    for (const at of lists) {
      await go(other, at);
      assert.equal(await other.getByText('This page has a fault').count() + await other.getByLabel('Password').count(), 0, `${user} at ${at || 'overview'}`);
    }
    await go(other, user === 'bob' ? `connections/${encodeURIComponent(name)}` : 'queues/%2F/mail');
    await other.getByText(user === 'bob' ? 'not authorised' : 'or you may not see it').waitFor();
    await press('Log out', other);
    await other.context().close();
  }
});

does('who logs in next does not see what was looked at before', async ({ broker }) => {
  const other = await visitor();
  await logIn(other, broker.page);
  await go(other, 'queues/%2F/recommendations');
  await press('Look', other);
  await other.getByRole('region', { name: 'Messages: table' }).waitFor();
  await press('Log out', other);
  await other.getByLabel('User name').fill('bob');
  await other.getByLabel('Password').fill('bob');
  await press('Log in', other);
  await other.getByRole('heading', { name: 'recommendations' }).waitFor();
  assert.equal(await other.getByRole('region', { name: 'Messages: table' }).count(), 0);
  await press('Look', other);
  await other.getByText("read access to queue 'recommendations' in vhost '/' refused").waitFor();
  await other.context().close();
});

does('users see what they may, and why the rest is missing', async ({ broker }) => {
  for (const [name, sees, misses] of [['ann', /^Nodes$/, null], ['bob', /^[\d,]+ ?ready$/, 'shown to users with the tag monitoring']]) {
    const other = await visitor();
    await logIn(other, broker.page, name, name);
    await other.getByText(sees).first().waitFor();
    if (misses) await other.getByText(misses).waitFor();
    await other.goto(`${broker.page}#/users`);
    await other.getByText('This is for users with the tag administrator. ').waitFor();
    await other.context().close();
  }
});

does('a session that is over leads back to where one was', async ({ page }) => {
  await go(page, 'queues/%2F/invoices');
  await page.getByRole('heading', { name: 'invoices' }).waitFor();
  await page.context().clearCookies();
  await page.getByText('Your session is over').waitFor();
  await page.getByLabel('User name').fill('guest');
  await page.getByLabel('Password').fill('wrong');
  await press('Log in');
  await page.getByText('No user has this name and password.').waitFor();
  await page.getByLabel('User name').fill('guest');
  await page.getByLabel('Password').fill('guest');
  await press('Log in');
  await page.getByRole('heading', { name: 'invoices' }).waitFor();
});

does('labels and contrast are fit for everybody, light and dark, and pages for a phone', async ({ broker }) => {
  const axe = readFileSync(require.resolve('axe-core'), 'utf8');
  const addresses = ['', 'cluster', 'connections', 'channels', 'exchanges', 'exchanges/%2F/shop', 'queues', 'queues/%2F/dead-letters?match=state=ready', 'jobs', 'flow', 'users', 'users/guest', 'vhosts', 'vhosts/%2F', 'policies',
    'limits', 'usage', 'definitions', 'settings', 'feature-flags'];
  const rules = ['wcag2a', 'wcag2aa', 'wcag21aa', 'wcag22aa', 'best-practice'];
  for (const [colorScheme, runOnly] of Object.entries({ light: rules, dark: ['color-contrast'] })) {
    const other = await visitor({ colorScheme, bypassCSP: true, viewport: { width: colorScheme === 'dark' ? 390 : 1180, height: 800 } });
    await logIn(other, broker.page);
    await other.evaluate(axe);
    for (const at of addresses) {
      await go(other, at);
      const { violations } = await other.evaluate((only) => globalThis.axe.run({ runOnly: only }), runOnly);
      assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes.slice(0, 3).map(({ html }) => html.slice(0, 200)).join(' ')}`), [], `${colorScheme}, ${at || 'overview'}`);
      assert.equal(await other.evaluate(() => document.documentElement.scrollWidth - innerWidth), 0, `${at} is wider than the window`);
    }
    await other.context().close();
  }
});

does('a lost connection says so and comes back by itself', async ({ page }) => {
  await go(page, 'queues');
  await page.context().setOffline(true);
  await page.getByText('The broker does not answer. What is shown').waitFor();
  await page.context().setOffline(false);
  await page.getByText('The broker answers again.').waitFor();
});

does('a queue whose name is a dot is purged, and no other is touched', async ({ page, connection }) => {
  const channel = await connection.createConfirmChannel();
  for (const name of ['.', 'contents']) await channel.assertQueue(name);
  channel.sendToQueue('.', Buffer.from('one'));
  await channel.waitForConfirms();
  await go(page, 'queues/%2F/.');
  await press('Purge');
  await press('Drop 1 message', dialog());
  await dialog().waitFor({ state: 'hidden' });
  assert.equal((await channel.checkQueue('.')).messageCount, 0);
  await api('GET', 'queues/%2F/contents');
  await channel.close();
});

does('the topic permission of the default exchange is taken away alone', async ({ page }) => {
  await api('PUT', 'users/narrow', { tags: '' });
  for (const exchange of ['', 'amq.topic']) await api('PUT', 'topic-permissions/%2F/narrow', { exchange, write: '^own', read: '^own' });
  await go(page, 'users/narrow');
  await press('Take away', page.getByRole('row').filter({ hasText: '^own', hasNotText: 'amq.topic' }));
  await press('Take it away', dialog());
  await dialog().waitFor({ state: 'hidden' });
  assert.deepEqual((await api('GET', 'users/narrow/topic-permissions')).map((p) => p.exchange), ['amq.topic']);
});
