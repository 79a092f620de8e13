// Ordinary work with mongoose. usage: mongoose_work.js URI
const assert = require('node:assert/strict');
const mongoose = require('mongoose');
const {BATCH, OpenCursor, products, range, runRounds} = require('./rounds');

const {Schema} = mongoose;
const WORKERS = 4;

const Product = mongoose.model('Product', new Schema({_id: Number, price: {type: Number, index: true}, text: String}));
const Counter = mongoose.model('Counter', new Schema({_id: String, n: Number}));
const User = mongoose.model('User', new Schema({email: {type: String, unique: true}, visits: Number}, {timestamps: true}));
const Order = mongoose.model('Order', new Schema(
    {customer: Number, user: {type: Schema.Types.ObjectId, ref: 'User'}, lines: [{amount: Number}]},
    {optimisticConcurrency: true}));

const UPSERT = {upsert: true, returnDocument: 'after'};
const tickets = [];

async function work(customer, round) {
  tickets.push((await Counter.findByIdAndUpdate('tickets', {$inc: {n: 1}}, UPSERT)).n - 1);
  // All workers upsert the same user.
  const user = await User.findOneAndUpdate({email: `${round}@example.com`}, {$inc: {visits: 1}}, UPSERT);
  await assert.rejects(User.create({email: '0@example.com'}), {code: 11000, keyValue: {email: '0@example.com'}});

  // The schema does not name the shard key, so mongoose finds orders by _id alone.
  const order = await Order.create({customer, user: user._id, lines: [{amount: 1}]});
  const stale = await Order.findById(order._id).populate('user');
  assert.equal(stale.user.email, user.email);
  order.lines.push({amount: 2});
  await order.save();
  stale.lines.push({amount: 100});
  await assert.rejects(stale.save(), {name: 'VersionError'});
  const changed = await Order.updateOne({_id: order._id, 'lines.amount': 2}, {$inc: {'lines.$.amount': 2}});
  assert.equal(changed.modifiedCount, 1);

  const cancelled = await Order.create({customer});
  assert.equal((await cancelled.deleteOne()).deletedCount, 1);
  assert.equal(await Order.countDocuments({customer}), round + 1);
}

async function check(rounds) {
  assert.deepEqual(tickets.sort((a, b) => a - b), range(WORKERS * rounds));
  const amounts = Order.aggregate().unwind('lines').group({_id: '$customer', sum: {$sum: '$lines.amount'}}).sort('_id');
  assert.deepEqual(await amounts, range(WORKERS).map((_id) => ({_id, sum: 5 * rounds})));
  assert.deepEqual(await User.find().select('visits -_id').lean(), range(rounds).map(() => ({visits: WORKERS})));
  assert.deepEqual(await User.diffIndexes(), {toDrop: [], toCreate: []});
}

async function main() {
  await mongoose.connect(process.argv[2], {dbName: 'app'});
  await Promise.all([Product, Counter, User, Order].map((model) => model.init()));
  await Product.insertMany(products);
  const open = (cursor, sortedBy) => new OpenCursor(() => cursor.next(), sortedBy);
  const cursors = [
    open(Product.find().cursor({batchSize: BATCH})),
    open(Product.find().sort('price').cursor({batchSize: BATCH}), 'price'),
  ];
  await runRounds({workers: WORKERS, work, check, cursors});
  await mongoose.disconnect();
}

main();
