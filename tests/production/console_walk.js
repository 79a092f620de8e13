// Uses the console as an operator would, and leaves screenshots in the working directory.
// usage: console_walk.js URL TERRANE CHROMIUM
const assert = require('node:assert/strict');
const {execFileSync} = require('node:child_process');
const {chromium} = require('playwright-core');

const [url, terranePath, chromiumPath] = process.argv.slice(2);
const terrane = (...words) => execFileSync(terranePath, [...words, '--dir', 'cluster']);
const shoot = (page, name) => page.screenshot({path: `${name}.png`, fullPage: true});

const open = (page, name) => page.getByRole('link', {name, exact: true}).press('Enter');

async function logIn(page, user, password) {
  await page.getByLabel('User').fill(user);
  await page.keyboard.press('Tab');
  await page.keyboard.type(password);
  await page.keyboard.press('Enter');
}

// With the keyboard alone.
async function moveAChunk(page) {
  terrane('settings', 'set', 'test.pause_at', 'verifying');
  await open(page, 'Shards');
  await page.getByLabel('Search').fill('shop.ORD');
  await page.getByText('1 to 1 of 1', {exact: true}).waitFor();
  await page.waitForFunction(() => [...document.querySelectorAll('.chunk')].every((chunk) => chunk.title.startsWith('shop.orders')));
  await open(page, 'Overview');
  await page.getByText('Healthy').waitFor();
  await open(page, 'Shards');
  await page.locator('#map:focus').waitFor();
  for (const key of ['Tab', 'ArrowRight', 'Enter', 'Tab', 'Enter']) await page.keyboard.press(key);
  await page.getByText('Move 1 was started.').waitFor();
  await page.locator('.chunk.moving').waitFor();
  await shoot(page, 'moving');
  await open(page, 'Jobs');
  await page.getByRole('cell', {name: 'verifying', exact: true}).waitFor();
  await page.getByRole('button', {name: 'Pause job 1'}).press('Enter');
  await page.getByRole('button', {name: 'Resume job 1'}).press('Enter');
  await page.getByRole('button', {name: 'Pause job 1'}).waitFor();
  terrane('settings', 'reset', 'test.pause_at');
  await page.getByRole('cell', {name: /equal on both sides/}).waitFor();
  await page.getByRole('cell', {name: /^writes .* reads /}).waitFor();
  await open(page, 'Shards');
  await page.getByText('It is on s2').waitFor();
}

const shardWithoutKinds = () => (JSON.parse(terrane('chunk', 'list', 'shop.kinds', '--json')).chunks[0].chunk.shard === 's1' ? 's2' : 's1');

async function steerJobs(page) {
  await open(page, 'Jobs');
  const {id} = JSON.parse(terrane('chunk', 'move', 'shop.kinds', '--key', '{"_id": 0}', '--to', shardWithoutKinds(), '--reversible', '1h', '--json')).migration;
  terrane('backup', 'schedule', 'scheduled', '--keep', '1h', '--wait');
  await page.getByRole('cell', {name: /of its window/}).waitFor();
  await page.getByRole('button', {name: 'Pause job backup:1'}).waitFor();
  await shoot(page, 'jobs');
  page.on('dialog', (dialog) => dialog.accept());
  await page.getByRole('button', {name: `Roll back job ${id}`}).click();
  await page.getByRole('cell', {name: 'rolled back', exact: true}).first().waitFor();
  await page.getByRole('button', {name: 'Pause job backup:1'}).click();
  await page.getByRole('button', {name: 'Resume job backup:1'}).waitFor();
  await page.getByRole('button', {name: 'Cancel job backup:1'}).click();
  await page.getByText('No job is running.').waitFor();
}

async function findHostileText(page) {
  await page.getByLabel('Search').fill('');
  await page.getByLabel('Collection', {exact: true}).fill('shop.texts');
  await page.getByLabel('Filter').fill('{"_id": ');
  await page.keyboard.press('Enter');
  await page.locator('#find-result .error').waitFor();
  await page.getByLabel('Filter').fill('{"_id": 1}');
  await page.keyboard.press('Enter');
  await page.locator('#documents summary').click();
  const text = await page.locator('#documents li').textContent();
  assert.match(text, /<script>window.hacked = true<\/script>/);
  assert.match(text, /a\\u202egnp.exe/);
  await page.getByText('<img src=x onerror=alert(1)>', {exact: true}).waitFor();
  assert.equal(await page.evaluate(() => window.hacked), undefined);
  assert.equal(await page.locator('main img, main script, main b, main i').count(), 0);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'long text widens the page');
}

async function findLikeMongosh(page) {
  await open(page, 'Documents');
  await page.getByLabel('Collection', {exact: true}).fill('shop.kinds');
  await page.getByLabel('Sort').fill('{_id: -1}');
  await page.getByRole('button', {name: 'Find', exact: true}).click();
  await page.getByText('The first 50 documents').waitFor();
  await page.getByRole('button', {name: 'More documents'}).click();
  await page.getByText('61 documents', {exact: true}).waitFor();
  await page.getByLabel('Filter').fill(`{_id: ObjectId('65a000000000000000000001'), at: {$gte: ISODate('2026-01-31T12:00'), $lt: new Date(),},
    big: NumberLong('9007199254740993'), name: {$in: [/^o'n/i]}, price: NumberDecimal("1.1"), 'deep.list': [.5, null]}`);
  await page.keyboard.press('Enter');
  await page.getByText('1 document', {exact: true}).waitFor();
  assert.match(await page.locator('#documents li').textContent(), /9007199254740993/);
  await page.getByRole('button', {name: 'Explain'}).click();
  await page.getByText('Matches: 1').waitFor();
  await page.getByLabel('Filter').fill('{name: alert(1)}');
  await page.keyboard.press('Enter');
  await page.getByText('filter: alert is no value').waitFor();
}

async function lookAround(page) {
  await page.getByRole('button', {name: 'Next'}).click();
  await page.getByText(/^21 to /).waitFor();
  await page.getByRole('button', {name: 'Previous'}).click();
  await page.getByText(/^1 to 20 /).waitFor();
  await open(page, 'Queries');
  await page.getByText('terrane index create shop.orders \'{"n": 1, "<i>": 1}\'').waitFor();
  await page.getByRole('cell', {name: '<b>reports</b>'}).waitFor();
  await open(page, 'Balancer');
  await page.getByText('The balancer is').waitFor();
  await open(page, 'Overview');
  await page.getByText(/^It can restore each moment from \S+Z to \S+Z/).waitFor();
  await page.locator('#span').selectOption('3 minutes');
  await page.getByText(/^Marked at the top: \d+ move/).waitFor();
  await page.getByText(/^peak [1-9]/).first().waitFor();
}

async function main() {
  const browser = await chromium.launch({executablePath: chromiumPath, args: ['--disable-gpu', '--disable-quic']});
  try {
    // The browser does not know the cluster's authority.
    const page = await browser.newPage({ignoreHTTPSErrors: true, viewport: {width: 1280, height: 900}});
    page.setDefaultTimeout(60_000);
    const faults = [];
    page.on('console', (message) => faults.push(message.text()));
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('request', (request) => request.url().startsWith(url) || faults.push(request.url()));
    await page.goto(url);
    await logIn(page, 'admin', 'guess');
    await page.getByText('wrong user name or password').waitFor();
    await shoot(page, 'login');
    await logIn(page, 'admin', process.env.TERRANE_PASSWORD);
    await page.getByText('Healthy').waitFor();
    await moveAChunk(page);
    await steerJobs(page);
    await findLikeMongosh(page);
    await findHostileText(page);
    await lookAround(page);
    await shoot(page, 'light');

    terrane('cluster', 'kill', 's3-b');
    await page.locator('#problems').getByText('terrane shard replica replace').waitFor();
    await open(page, 'Nodes');
    await page.locator('#trouble').waitFor();
    await page.locator('#node-list').getByText(/^silent/).waitFor();
    await page.getByRole('button', {name: 'Light or dark'}).press('Enter');
    assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), 'dark');
    await shoot(page, 'dark');

    await page.getByRole('button', {name: 'Log out'}).click();
    await logIn(page, 'reader', process.env.TERRANE_PASSWORD);
    await page.getByRole('cell', {name: 'shop.orders'}).first().waitFor();
    assert.equal(await page.getByText('hidden.secrets').count(), 0);
    assert.ok(await page.locator('#map').isHidden());
    await page.setViewportSize({width: 420, height: 800});
    await shoot(page, 'narrow');
    assert.deepEqual(faults, []);
  } finally {
    await browser.close();
  }
}

main();
