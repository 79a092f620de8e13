// Ordinary work in mongosh. The shell awaits its own calls.
const assert = require('node:assert/strict');
const {BATCH, OpenCursor, products, range, runRounds} = require(`${__dirname}/rounds.js`);

const WORKERS = 2;
// Objects of the shell have other prototypes than those of modules.
const same = (found, expected) => assert.equal(JSON.stringify(found), JSON.stringify(expected));

use('app');
db.products.insertMany(products);
db.counters.insertOne({_id: 'tickets', n: 0});
db.users.createIndex({email: 1}, {unique: true});
const tickets = [];

async function work(customer, round) {
  tickets.push(db.counters.findAndModify({query: {_id: 'tickets'}, update: {$inc: {n: 1}}}).n);
  db.orders.insertMany([0, 1, 2].map((line) => ({customer, round, line, total: 1})));
  same(db.orders.updateMany({customer, round}, {$inc: {total: 1}}).modifiedCount, 3);
  same(db.orders.deleteOne({customer, round}).deletedCount, 1);
  same(db.orders.countDocuments({round: {$lt: round}}), 2 * WORKERS * round);
  // All workers upsert the same user.
  db.users.updateOne({email: `${round}@example.com`}, {$inc: {visits: 1}}, {upsert: true});
  await assert.rejects(async () => db.users.insertOne({email: '0@example.com'}), {code: 11000});
}

async function check(rounds) {
  same(tickets.sort((a, b) => a - b), range(WORKERS * rounds));
  same(db.orders.aggregate([{$group: {_id: '$customer', total: {$sum: '$total'}}}, {$sort: {_id: 1}}]).toArray(),
       range(WORKERS).map((_id) => ({_id, total: 4 * rounds})));
  same(db.users.find({}, {_id: 0, visits: 1}).toArray(), range(rounds).map(() => ({visits: WORKERS})));
  same(db.getCollectionNames().sort(), ['counters', 'orders', 'products', 'users']);
  same(db.users.getIndexes().map((index) => index.name), ['_id_', 'email_1']);
}

const open = (cursor, sortedBy) => new OpenCursor(async () => cursor.tryNext(), sortedBy);
const cursors = [
  open(db.products.find().batchSize(BATCH)),
  open(db.products.find().sort({price: 1}).batchSize(BATCH), 'price'),
];
runRounds({workers: WORKERS, work, check, cursors});
