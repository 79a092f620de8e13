// Ordinary work with the Node.js driver. usage: node_work.js PACKAGE URI
const assert = require('node:assert/strict');
const {BATCH, OpenCursor, products, range, runRounds} = require('./rounds');

const [driver, uri] = process.argv.slice(2);
const {MongoClient} = require(driver);
const WORKERS = 4;

async function main() {
  // The oldest driver retries nothing by default, so it shows every error of the proxy.
  const client = await MongoClient.connect(uri, driver === 'mongodb-oldest' ? {useNewUrlParser: true} : {});
  const [catalog, orders, counters, users] =
      ['products', 'orders', 'counters', 'users'].map((name) => client.db('app').collection(name));
  await catalog.insertMany(products);
  await counters.insertOne({_id: 'tickets', n: 0});
  await users.createIndex({email: 1}, {unique: true});
  await orders.createIndex({customer: 1, round: 1, line: 1}, {unique: true});
  const tickets = [];

  async function work(customer, round) {
    const ticket = await counters.findOneAndUpdate({_id: 'tickets'}, {$inc: {n: 1}}, {includeResultMetadata: true});
    tickets.push(ticket.value.n);
    const counted = await counters.updateOne({_id: customer}, {$inc: {n: 1}}, {upsert: true});
    assert.deepEqual([counted.upsertedCount, counted.modifiedCount], round === 0 ? [1, 0] : [0, 1]);
    assert.deepEqual(await counters.findOne({_id: customer}), {_id: customer, n: round + 1});

    assert.equal((await orders.insertMany(range(3).map((line) => ({customer, round, line, total: 1})))).insertedCount, 3);
    await assert.rejects(orders.insertOne({customer, round: 0, line: 0}), {code: 11000});
    assert.equal((await orders.updateMany({customer, round}, {$inc: {total: 1}})).modifiedCount, 3);
    const bulk = await orders.bulkWrite([
      {updateOne: {filter: {customer, round, line: 1}, update: {$inc: {total: 1}}}},
      {deleteOne: {filter: {customer, round, line: 2}}},
    ]);
    assert.deepEqual([bulk.modifiedCount, bulk.deletedCount], [1, 1]);
    assert.equal(await orders.countDocuments({round: {$lt: round}}), 2 * WORKERS * round);

    // All workers upsert the same user.
    await users.updateOne({email: `${round}@example.com`}, {$inc: {visits: 1}, $setOnInsert: {round}}, {upsert: true});
    await assert.rejects(users.insertOne({email: '0@example.com'}), {code: 11000, message: /^E11000 .* index: email_1/});
  }

  async function check(rounds) {
    assert.deepEqual(tickets.sort((a, b) => a - b), range(WORKERS * rounds));
    const spent = orders.aggregate([{$group: {_id: '$customer', total: {$sum: '$total'}}}, {$sort: {_id: 1}}]);
    assert.deepEqual(await spent.toArray(), range(WORKERS).map((_id) => ({_id, total: 5 * rounds})));
    assert.deepEqual((await orders.distinct('line')).sort(), [0, 1]);
    assert.deepEqual(await users.find().sort({round: 1}).project({_id: 0, email: 0}).toArray(),
                     range(rounds).map((round) => ({round, visits: WORKERS})));
  }

  const open = (cursor, sortedBy) => new OpenCursor(() => cursor.next(), sortedBy);
  const cursors = [
    open(catalog.find().batchSize(BATCH)),
    open(catalog.find().sort({_id: 1}).batchSize(BATCH), '_id'),
    open(catalog.find().sort({price: 1}).batchSize(BATCH), 'price'),
    open(catalog.aggregate([{$match: {price: {$gte: 0}}}], {batchSize: BATCH})),
  ];
  await runRounds({workers: WORKERS, work, check, cursors});
  await client.close();
}

main();
