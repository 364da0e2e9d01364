// Files that are not what they should be.
'use strict';

const assert = require('node:assert/strict');
const { mkdtempSync, rmSync, utimesSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { go } = require('./browser.js');
const { api, dialog, does, press } = require('./stage.js');

/** Hands in definitions. */
async function handIn(page, definitions) {
  await page.reload();
  await go(page, 'definitions');
  await press('Import definitions …');
  await dialog().getByLabel('File').setInputFiles({ name: 'd.json', mimeType: 'application/json', buffer: Buffer.from(JSON.stringify(definitions)) });
  await press('Import', dialog());
}

does('only what the broker reads is said to be imported', async ({ page }) => {
  await handIn(page, { vhosts: [{ name: 'spelt' }], Queues: [{ name: 'q', vhost: 'spelt' }] });
  assert.equal(await page.getByText('Imported:').textContent(), 'Imported: 1 vhost. Left out: Queues.');
  await handIn(page, { name: 'a package', files: ['index.js'] });
  await dialog().getByText('The file has no definitions').waitFor();
});

does('an import that is refused says what it may have done', async ({ page }) => {
  await handIn(page, { vhosts: [{ name: 'half' }], queues: [{ vhost: 'half' }] });
  await dialog().getByText('Other parts of the file may have been imported.').waitFor();
  await api('GET', 'vhosts/half');
});

does('the definitions of one vhost ask for one', async ({ page }) => {
  await handIn(page, { queues: [{ name: 'homeless' }] });
  await dialog().getByText('Select the virtual host').waitFor();
});

does('a file that was edited has to be chosen again', async ({ page }) => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-page-'));
  const file = join(directory, 'edited.json');
  await api('PUT', 'queues/%2F/edited', {});
  for (const [at, opens, verb] of [['definitions', 'Import definitions …', 'Import'], ['queues/%2F/edited', 'From a file …', 'Put them there']]) {
    writeFileSync(file, '{');
    utimesSync(file, 1000, 1000);
    await page.reload();
    await go(page, at);
    await press(opens);
    await dialog().getByLabel('File').setInputFiles(file);
    await press(verb, dialog());
    await dialog().getByText(/not JSON|refused/).waitFor();
    writeFileSync(file, '{"queues": []}');
    await press(verb, dialog());
    assert.match(await dialog().getByText(/again\.|fault/).textContent(), /Choose it again\.$/);
  }
  rmSync(directory, { recursive: true });
});

does('a file is not sent with the length that it had before an edit, as Firefox would', async ({ page }) => {
  await api('PUT', 'queues/%2F/resized', {});
  await page.reload();
  await go(page, 'queues/%2F/resized');
  for (const size of [1, 100]) {
    await press('From a file …');
    const field = dialog().getByLabel('File');
    await field.setInputFiles({ name: 'resized.jsonl', mimeType: 'text/plain', buffer: Buffer.from('{}\n{}\n') });
    await field.evaluate((input, value) => { Object.defineProperty(input.files[0], 'size', { value }); }, size);
    await press('Put them there', dialog());
    assert.match(await dialog().getByText(/again\.|refused/).textContent(), /Choose it again\.$/);
    await press('Cancel', dialog());
  }
});

does('a saved file is named after its vhost, in any script', async ({ page }) => {
  await api('PUT', `vhosts/${encodeURIComponent('склад/1')}`, {});
  await page.reload();
  await go(page, 'definitions');
  await page.getByLabel('Virtual host').selectOption('склад/1');
  await page.getByText('of the virtual host склад/1').waitFor();
  await page.evaluate(() => { HTMLAnchorElement.prototype.click = function keep() { document.body.dataset.saved = this.download; }; }); // a browser's own choice depends on its locale
  await press('Save the definitions');
  assert.equal(await page.locator('body[data-saved]').getAttribute('data-saved'), 'definitions-склад_1.json');
});
