// Better Auth with sessions that are sharded by user. It changes and deletes them by token, and hides errors of a sign-out.
import assert from 'node:assert/strict';
import { betterAuth } from 'better-auth';
import { mongodbAdapter } from 'better-auth/adapters/mongodb';
import { organization } from 'better-auth/plugins/organization';
import { MongoClient } from 'mongodb';

const client = await MongoClient.connect(process.env.DATABASE_URI);
const db = client.db();
const sessions = db.collection('session');
await db.admin().command({ shardCollection: sessions.namespace, key: { userId: 'hashed' } });
// MongoDB cannot create a collection in a transaction that writes to several shards.
for (const name of ['user', 'account']) await db.createCollection(name);

const { api } = betterAuth({
  database: mongodbAdapter(db, { client }),
  baseURL: `http://127.0.0.1:${process.env.FREE_PORT}`,
  secret: 'test-only-0123456789-abcdefghijklmnop',
  emailAndPassword: { enabled: true },
  plugins: [organization()],
});

async function enter(call, body) {
  const { headers } = await call({ body, returnHeaders: true });
  return { headers: new Headers({ cookie: headers.get('set-cookie').split(';')[0] }) };
}

const names = ['ann', 'bo', 'cy', 'di', 'ed', 'flo'];
for (const name of names) {
  const user = { name, email: `${name}@example.test`, password: 'secret-secret' };
  const laptop = await enter(api.signUpEmail, user);
  const phone = await enter(api.signInEmail, user);
  assert.equal((await api.listSessions(phone)).length, 2);

  assert.equal((await api.signOut(phone)).success, true);
  assert.equal(await api.getSession(phone), null, 'the session is valid after its sign-out');

  await api.updateUser({ ...laptop, body: { name: name.toUpperCase() } });
  const team = await api.createOrganization({ ...laptop, body: { name, slug: name } });
  const remaining = await api.getSession(laptop);
  assert.deepEqual([remaining.user.name, remaining.session.activeOrganizationId], [name.toUpperCase(), team.id]);
}
assert.equal(await sessions.countDocuments(), names.length);
process.exit(0);
