// What the tests of a file have: a shop's broker, a browser in front of it, and somebody who is logged in.
'use strict';

const assert = require('node:assert/strict');
const { after, before, beforeEach, test } = require('node:test');
const amqp = require('amqplib');
const { logIn, skip, startBroker, startBrowser, useFilesHere } = require('./browser.js');
const { openShop } = require('./shop.js');

/** What is there once tests run. problems is what the browser complains of. */
const stage = { broker: null, browser: null, page: null, connection: null, problems: [] };

/** Asks the API, past the page. A body that is text goes as it is. */
async function api(method, path, body) {
  const answer = await fetch(`${stage.broker.page}api/${path}`, { method, body: typeof body === 'string' ? body : body && JSON.stringify(body), headers: { Authorization: `Basic ${btoa('guest:guest')}`, 'Content-Type': 'application/json' } });
  assert.ok(answer.ok, `${method} ${path}: ${answer.status}`);
  return answer.status === 200 ? answer.json() : null;
}

const press = (name, where = stage.page) => where.getByRole('button', { name, exact: true }).click();
const dialog = () => stage.page.getByRole('dialog');

/** A page of somebody who is not logged in. */
async function visitor(options) {
  const context = await stage.browser.newContext({ locale: 'en-GB', ...options });
  if (process.env.FILES_HERE) await useFilesHere(context);
  const opened = await context.newPage();
  opened.setDefaultTimeout(30000);
  opened.on('pageerror', (error) => stage.problems.push(String(error)));
  opened.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) stage.problems.push(message.text());
  });
  return opened;
}

let closeShop;

before(async () => {
  if (skip) return;
  [stage.broker, stage.browser] = await Promise.all([startBroker(), startBrowser()]);
  stage.connection = await amqp.connect(stage.broker.amqp);
  closeShop = await openShop(stage.broker);
  stage.page = await visitor();
  await logIn(stage.page, stage.broker.page);
});

after(async () => {
  await closeShop?.();
  await stage.connection?.close();
  await stage.browser?.close();
  await stage.broker?.stop();
});

beforeEach(() => { stage.problems.length = 0; });

/** A test of what somebody does. @param {string} name @param {(on: typeof stage) => Promise<void>} run */
const does = (name, run) => test(name, { skip, timeout: 120000 }, async () => {
  await run(stage);
  assert.deepEqual(stage.problems, [], 'the browser complains');
});

module.exports = { api, dialog, does, press, visitor };
