// A form changes the object that it names, and of that only what was edited.
'use strict';

const assert = require('node:assert/strict');
const { go } = require('./browser.js');
const { api, dialog, does, press } = require('./stage.js');

const all = { configure: '.*', write: '.*', read: '.*' };
const section = (page, name) => page.getByRole('region', { name, exact: true });

/** Presses the dialog's button, and waits until it is done. */
async function confirm(verb) {
  await press(verb, dialog());
  await dialog().waitFor({ state: 'detached' });
}

does('a new password does not bring back a tag that was taken away meanwhile', async ({ page }) => {
  await api('PUT', 'users/demoted', { password: 'p', tags: 'administrator' });
  await go(page, 'users/demoted');
  await press('Change');
  await api('PUT', 'users/demoted', { password: 'p', tags: 'management' });
  await dialog().getByLabel('New password').fill(' ');
  await press('Change', dialog());
  await dialog().getByText('only blanks').waitFor();
  await dialog().getByLabel('New password').fill('new');
  await confirm('Change');
  assert.deepEqual((await api('GET', 'users/demoted')).tags, ['management']);
});

does('blanks separate the tags of a user', async ({ page }) => {
  await go(page, 'users');
  await press('Add a user');
  await dialog().getByLabel('Name').fill('tagged');
  await dialog().getByLabel('Tags').fill('monitoring policymaker, ');
  await confirm('Add them');
  await page.getByRole('heading', { name: 'tagged' }).waitFor();
  assert.deepEqual((await api('GET', 'users/tagged')).tags, ['monitoring', 'policymaker']);
});

does('fields that are not edited stay as they are', async ({ page }) => {
  const vhost = { description: 'two\nlines', tags: ['a,b'], default_queue_type: 'quorum' };
  await api('PUT', 'vhosts/kept', { ...vhost, default_queue_type: 'classic' });
  await go(page, 'vhosts/kept');
  await press('Change', page.locator('header.object'));
  await api('PUT', 'vhosts/kept', vhost);
  await confirm('Change');
  assert.deepEqual(await api('GET', 'vhosts/kept?columns=description,tags,default_queue_type'), vhost);

  await api('PUT', 'policies/kept/p', { pattern: '', definition: { 'max-length': 1 } });
  await go(page, 'policies/kept/p');
  await press('Change');
  await dialog().getByText('In the virtual host kept').waitFor();
  await api('PUT', 'policies/kept/p', { pattern: '', definition: { 'max-length': 1000 } });
  await dialog().getByLabel('Priority').fill('3');
  await confirm('Change it');
  assert.deepEqual(await api('GET', 'policies/kept/p'), { vhost: 'kept', name: 'p', pattern: '', 'apply-to': 'all', definition: { 'max-length': 1000 }, priority: 3 });
});

does('permissions are not widened by adding them again, nor by a form that is old', async ({ page }) => {
  await api('PUT', 'users/narrow', { password: 'p', tags: '' });
  for (const [kind, title, add, verb, field, body] of [
    ['permissions', 'Permissions', 'Allow', 'Allow', 'Write', all], ['topic-permissions', 'Topic permissions', 'Narrow the routing keys', 'Narrow them', 'Publish with', { exchange: 'amq.topic', write: '.*', read: '.*' }],
  ]) {
    const own = `${kind}/%2F/narrow`;
    await api('PUT', own, body);
    await go(page, 'users');
    await go(page, 'users/narrow');
    await press(add);
    await press(verb, dialog());
    await dialog().getByText('there already').waitFor();
    await press('Cancel', dialog());

    await press('Change', section(page, title));
    await api('PUT', own, { ...body, read: '^own' });
    await dialog().getByLabel(field).fill('^mine');
    await confirm(verb);
    assert.deepEqual([await api('GET', own)].flat(), [{ ...body, user: 'narrow', vhost: '/', write: '^mine', read: '^own' }]);

    await press('Change', section(page, title));
    await api('DELETE', own);
    await press(verb, dialog());
    await dialog().getByText('not there').waitFor();
  }
});

does('a limit is changed where it is, and takes no unit', async ({ page }) => {
  await go(page, 'limits');
  await press('Change', page.getByRole('row', { name: 'max-queues' }));
  assert.equal(await dialog().locator('input, select').count(), 1);
  await dialog().getByLabel('Value').clear();
  await dialog().getByLabel('Value').pressSequentially('10k');
  await press('Set it', dialog());
  await dialog().getByText('10k is not a whole number').waitFor();
  await dialog().getByLabel('Value').fill('-1');
  await confirm('Set it');
  assert.notEqual((await api('GET', 'vhost-limits/reporting'))[0].value['max-queues'], 50);
});

does('forms offer the vhost that the header shows, whatever another tab has chosen', async ({ page }) => {
  const chosen = page.locator('header.top').getByLabel('Virtual host');
  for (const [at, add] of [['limits', 'Set a limit'], ['users/ann', 'Allow']]) {
    await go(page, at);
    await chosen.selectOption('reporting');
    await page.locator('main:not([aria-busy])').waitFor();
    await page.getByRole('button', { name: add }).first().click();
    assert.equal(await dialog().getByLabel('Virtual host').inputValue(), 'reporting');
    await press('Cancel', dialog());
  }
  await api('PUT', 'users/ann', { password: 'ann', tags: 'refreshed' });
  await page.evaluate(() => {
    localStorage.setItem('vhost', '/');
    document.dispatchEvent(new Event('visibilitychange'));
  });
  await page.getByText('refreshed').waitFor();
  assert.equal(await chosen.inputValue(), 'reporting');
});
