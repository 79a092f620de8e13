// What the JavaScript applications share: their side of application.py, and the products that their cursors read.
const assert = require('node:assert/strict');
const fs = require('node:fs');

const range = (n) => Array.from({length: n}, (_, i) => i);

// 5 MB, so that the proxy cannot serve a cursor from its first answer of a shard.
const products = range(600).map((i) => ({_id: i, price: (i * 7) % 600, text: 'x'.repeat(8000)}));
const BATCH = 10;

// A cursor over all products, which stays open during the whole test. next() gives a product, or null at the end.
class OpenCursor {
  constructor(next, sortedBy) {
    this.next = next;
    this.sortedBy = sortedBy;
    this.seen = [];
  }

  async advance() {
    for (let i = 0; i < 2 * BATCH; i++) this.seen.push(await this.next());
  }

  async check() {
    for (let product; (product = await this.next());) this.seen.push(product);
    const values = this.seen.map((product) => product[this.sortedBy ?? '_id']);
    assert.deepEqual(this.sortedBy ? values : values.sort((a, b) => a - b), range(products.length));
  }
}

// In each round, calls work(worker, round) for all workers at once. At the end, calls check(rounds).
async function runRounds({workers, work, check, cursors}) {
  let rounds = 0;
  for (let step, last; (step = fs.readFileSync('step', 'utf8')) !== 'stop'; last = step, rounds++) {
    await Promise.all(range(workers).map((worker) => work(worker, rounds)));
    if (step === last) continue;
    for (const cursor of cursors) await cursor.advance();
    fs.writeFileSync(`done-${step}`, '');
  }
  for (const cursor of cursors) await cursor.check();
  await check(rounds);
  fs.writeFileSync('done-stop', '');
  console.log(`${rounds} rounds of ${workers} workers were exact`);
}

module.exports = {BATCH, OpenCursor, products, range, runRounds};
