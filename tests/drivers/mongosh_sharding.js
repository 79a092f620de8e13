// The sharding helpers of mongosh. Afterwards run_drivers.py checks with `terrane` where the chunks are.
const assert = require('node:assert/strict');

const same = (found, expected) => assert.equal(EJSON.stringify(found), EJSON.stringify(expected));
const shopStatus = () => sh.status().value.databases.find((entry) => entry.database._id === 'shop');
const chunks = () =>
  shopStatus().collections['shop.orders'].chunks.map((chunk) => [chunk.min.number, chunk.max.number, chunk['on shard']]);

use('shop');
same(sh.status().value.shards.map((shard) => shard._id), ['s1', 's2']);
sh.enableSharding('shop');
same(sh.shardCollection('shop.orders', {number: 1}).collectionsharded, 'shop.orders');
same(shopStatus().collections['shop.orders'].shardKey, {number: 1});
db.orders.insertMany(Array.from({length: 600}, (_, number) => ({number})));

// The chunk begins on either shard. A move to its own shard succeeds and does nothing.
for (const shard of ['s1', 's2', 's1']) {
  sh.moveChunk('shop.orders', {number: 0}, shard);
  same(chunks(), [[MinKey(), MaxKey(), shard]]);
}
sh.splitAt('shop.orders', {number: 100});
sh.splitAt('shop.orders', {number: 250});
sh.moveChunk('shop.orders', {number: 170}, 's2');
same(chunks(), [[MinKey(), 100, 's1'], [100, 250, 's2'], [250, MaxKey(), 's1']]);
same(shopStatus().collections['shop.orders'].chunkMetadata, [{shard: 's1', nChunks: 2}, {shard: 's2', nChunks: 1}]);
print(sh.status());

const distribution = db.orders.getShardDistribution();
print(distribution);
for (const [heading, expected] of [['Shard s1 at ', [450, 2]], ['Shard s2 at ', [150, 1]], ['Totals', [600, 3]]]) {
  const [, share] = Object.entries(distribution.value).find(([name]) => name.startsWith(heading));
  same([share.docs, share.chunks], expected);
}

// Both collections begin on the same shard, so one of them has to move.
for (const name of ['notes', 'carts']) db[name].insertMany(Array.from({length: 7}, (_, _id) => ({_id})));
sh.moveCollection('shop.notes', 's1');
sh.moveCollection('shop.carts', 's2');
same([db.orders.countDocuments(), db.notes.countDocuments(), db.carts.countDocuments()], [600, 7, 7]);

// The helpers of runbooks. tests/production/runbooks.py checks the effects of their commands.
const events = () => shopStatus().collections['shop.events'];
const [from, to] = [{region: 'eu', user: MinKey()}, {region: 'eu', user: MaxKey()}];
sh.stopBalancer();
sh.addShardTag('s2', 'EU');
sh.addTagRange('shop.events', from, to, 'EU');
sh.shardCollection('shop.events', {region: 1, user: 'hashed'});
sh.disableBalancing('shop.events');
sh.disableAutoMerger('shop.events');
sh.stopAutoMerger();
same([events().tags, events().balancing, sh.isAutoMergerEnabled()], [[{tag: 'EU', min: from, max: to}], false, false]);
same(sh.balancerCollectionStatus('shop.events').balancerCompliant, true);
sh.removeRangeFromZone('shop.events', from, to);
sh.removeShardTag('s2', 'EU');
sh.enableBalancing('shop.events');
sh.moveRange('shop.events', 's1', from);
same([events().tags, events().balancing, events().chunks[1]['on shard']], [[], true, 's1']);
sh.unshardCollection('shop.events', 's1');
assert.equal(events(), undefined);
