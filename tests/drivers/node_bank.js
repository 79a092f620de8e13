// Transfers and audits in transactions of the Node.js driver, like pymongo_bank.py. usage: node_bank.js URI
const assert = require('node:assert/strict');
const {randomInt} = require('node:crypto');
const {MongoClient} = require('mongodb');
const {range, runRounds} = require('./rounds');

const TELLERS = 16;
const AUDITORS = 2;
const ACCOUNTS = 100;
const OPENING_BALANCE = 1000;
const PER_ROUND = 5;

async function main() {
  const client = await MongoClient.connect(process.argv[2]);
  const bank = client.db('app').collection('bank');
  await bank.insertMany(range(ACCOUNTS).map((_id) => ({_id, balance: OPENING_BALANCE})));
  const balances = range(ACCOUNTS).map(() => OPENING_BALANCE);
  const receipts = [];
  let tries = 0;

  async function transfer(session, receipt) {
    const payer = randomInt(ACCOUNTS);
    const payee = (payer + randomInt(1, ACCOUNTS)) % ACCOUNTS;
    const amount = randomInt(1, 100);
    await session.withTransaction(async () => {
      tries++;
      await bank.insertOne({_id: receipt}, {session});
      const {balance} = await bank.findOne({_id: payer}, {session});
      await bank.updateOne({_id: payer}, {$set: {balance: balance - amount}}, {session});
      await bank.updateOne({_id: payee}, {$inc: {balance: amount}}, {session});
    });
    balances[payer] -= amount;
    balances[payee] += amount;
    receipts.push(receipt);
  }

  const audit = (session) => session.withTransaction(async () => {
    const lower = await bank.find({_id: {$lt: ACCOUNTS / 2}}, {session, batchSize: 20}).toArray();
    const upper = await bank.aggregate(
        [{$match: {_id: {$gte: ACCOUNTS / 2}}}, {$group: {_id: null, balance: {$sum: '$balance'}}}], {session}).toArray();
    assert.equal([...lower, ...upper].reduce((sum, {balance}) => sum + balance, 0), ACCOUNTS * OPENING_BALANCE);
  });

  const work = (worker, round) => client.withSession(async (session) => {
    for (const i of range(PER_ROUND)) await (worker < TELLERS ? transfer(session, `${worker}/${round}/${i}`) : audit(session));
  });

  async function check(rounds) {
    assert.deepEqual(await bank.find().sort({_id: 1}).toArray(),
                     [...balances.map((balance, _id) => ({_id, balance})), ...receipts.sort().map((_id) => ({_id}))]);
    console.log(`${receipts.length} transfers in ${tries} tries, ${rounds * AUDITORS * PER_ROUND} audits`);
  }

  await runRounds({workers: TELLERS + AUDITORS, work, check, cursors: []});
  await client.close();
}

main();
