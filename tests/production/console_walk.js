// Uses the console as an operator would, and leaves screenshots in the working directory.
// usage: console_walk.js URL TERRANE CHROMIUM
const assert = require('node:assert/strict');
const {execFileSync} = require('node:child_process');
const {chromium} = require('playwright-core');

const [url, terranePath, chromiumPath] = process.argv.slice(2);
const terrane = (...words) => execFileSync(terranePath, [...words, '--dir', 'cluster']);
const shoot = (page, name) => page.screenshot({path: `${name}.png`, fullPage: true});

async function logIn(page, user, password) {
  await page.getByLabel('User').fill(user);
  await page.keyboard.press('Tab');
  await page.keyboard.type(password);
  await page.keyboard.press('Enter');
}

// With the keyboard alone.
async function moveAChunk(page) {
  terrane('settings', 'set', 'test.pause_at', 'verifying');
  await page.locator('.chunk').first().waitFor();
  await page.getByRole('link', {name: 'Shards'}).press('Enter');
  for (const key of ['Tab', 'ArrowRight', 'Enter', 'Tab', 'Enter']) await page.keyboard.press(key);
  await page.getByText('Move 1 was started.').waitFor();
  await page.getByRole('cell', {name: 'verifying', exact: true}).waitFor();
  await page.locator('.chunk.moving').waitFor();
  await shoot(page, 'moving');
  terrane('settings', 'reset', 'test.pause_at');
  await page.getByRole('cell', {name: /equal on both sides/}).waitFor();
  await page.getByRole('cell', {name: /^writes .* reads /}).waitFor();
}

async function findHostileText(page) {
  await page.locator('#find select').selectOption('shop.texts');
  await page.getByLabel('Filter').fill('{"_id": ');
  await page.keyboard.press('Enter');
  await page.locator('#find-result .error').waitFor();
  await page.getByLabel('Filter').fill('{"_id": 1}');
  await page.keyboard.press('Enter');
  const text = await page.locator('#documents li').textContent();
  assert.match(text, /<script>window.hacked = true<\/script>/);
  assert.match(text, /a\\u202egnp.exe/);
  await page.getByText('<img src=x onerror=alert(1)>').waitFor();
  assert.equal(await page.evaluate(() => window.hacked), undefined);
  assert.equal(await page.locator('main img, main script, main b').count(), 0);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'long text widens the page');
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
    await findHostileText(page);
    await shoot(page, 'light');

    terrane('cluster', 'kill', 's3-b');
    await page.getByText('terrane shard replica replace').waitFor();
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
