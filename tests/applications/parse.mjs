// Parse Server, which makes collated indexes when it starts.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Worker, isMainThread } from 'node:worker_threads';
import Parse from 'parse/node.js';

const port = Number(process.env.FREE_PORT);
const serverURL = `http://127.0.0.1:${port}/parse`;

// The client has its own thread. In that of the server, it would bypass HTTP.
if (isMainThread) {
  const { ParseServer } = await import('parse-server');
  await ParseServer.startApp({
    databaseURI: process.env.DATABASE_URI, appId: 'test', masterKey: 'master', maintenanceKey: 'maintenance',
    host: '127.0.0.1', port, serverURL,
  });
  const [code] = await once(new Worker(import.meta.filename), 'exit');
  process.exit(code);
}

Parse.initialize('test', undefined, 'master');
Parse.serverURL = serverURL;
const master = { useMasterKey: true };

const ann = await Parse.User.signUp('Ann', 'secret', { email: 'ann@example.test' });
await assert.rejects(Parse.User.signUp('ANN', 'secret'), { code: Parse.Error.USERNAME_TAKEN });
await assert.rejects(Parse.User.signUp('Bo', 'secret', { email: 'ANN@example.test' }), { code: Parse.Error.EMAIL_TAKEN });
await assert.rejects(Parse.User.logIn('Ann', 'wrong'), { code: Parse.Error.OBJECT_NOT_FOUND });
const asAnn = { sessionToken: (await Parse.User.logIn('Ann', 'secret')).getSessionToken() };

await new Parse.Schema('Item').save();
const items = [];
for (let n = 0; n < 20; n++) {
  items.push(await new Parse.Object('Item').save({ n, title: `chair ${n}`, tags: ['all', `tag${n}`], owner: ann }));
}
const query = () => new Parse.Query('Item');
await items[0].increment('n', 50).addUnique('tags', 'new').save();
assert.deepEqual((await query().get(items[0].id)).get('tags'), ['all', 'tag0', 'new']);
const largest = await query().greaterThan('n', 17).include('owner').descending('n').find(master);
assert.deepEqual(largest.map(item => [item.get('n'), item.get('owner').getUsername()]), [[50, 'Ann'], [19, 'Ann'], [18, 'Ann']]);
assert.equal(await query().startsWith('title', 'chair 1').count(), 11);
assert.equal(await query().containsAllStartingWith('tags', ['al', 'tag1']).count(), 11);
assert.equal((await query().aggregate([{ $group: { _id: null, sum: { $sum: '$n' } } }], master))[0].sum, 240);

items[1].relation('likes').add(ann);
items[1].setACL(new Parse.ACL(ann));
await items[1].save();
assert.equal(await items[1].relation('likes').query().count(master), 1);
await items[2].destroy();
assert.equal((await query().find()).length, 18);
assert.equal((await query().find(asAnn)).length, 19);

const file = await new Parse.File('note.txt', [...Buffer.from('in GridFS')]).save(master);
assert.equal(await (await fetch(file.url())).text(), 'in GridFS');
process.exit(0);
