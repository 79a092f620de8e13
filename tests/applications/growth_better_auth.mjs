// Better Auth for growth.py. Its ids ascend, and a sign-up is a transaction over users, accounts and sessions.
import assert from 'node:assert/strict';
import { betterAuth } from 'better-auth';
import { mongodbAdapter } from 'better-auth/adapters/mongodb';
import { MongoClient, ObjectId } from 'mongodb';
import { PASSWORD, emailOf, picture, visit } from './growth_visitors.mjs';

const CODES_OF_A_LOST_RACE = [112, 11000];
const hiddenErrors = [];
const client = await MongoClient.connect(process.env.DATABASE_URI);
const db = client.db();
const { api } = betterAuth({
  database: mongodbAdapter(db, { client }),
  baseURL: `http://127.0.0.1:${process.env.FREE_PORT}`,
  secret: 'test-only-0123456789-abcdefghijklmnop',
  emailAndPassword: { enabled: true },
  logger: {
    log(level, message, cause) {
      if (level === 'error' && !CODES_OF_A_LOST_RACE.includes(cause?.code)) hiddenErrors.push(`${message}: ${cause}`);
    },
  },
});

await visit({
  async signUp(name, email) {
    try {
      await api.signUpEmail({ body: { name, email, password: PASSWORD, image: picture() } });
      return true;
    } catch (error) {
      // The second code hides any error of the database, which only the log names.
      assert.deepEqual(hiddenErrors.splice(0), []);
      if (/^(USER_ALREADY_EXISTS|FAILED_TO_CREATE_USER)/.test(error.body?.code)) return false;
      throw error;
    }
  },
  async logIn(name, email) {
    const { headers } = await api.signInEmail({ body: { email, password: PASSWORD }, returnHeaders: true });
    const session = { headers: new Headers({ cookie: headers.get('set-cookie').split(';')[0] }) };
    assert.equal((await api.getSession(session)).user.name, name);
    return async image => {
      await api.updateUser({ ...session, body: { image } });
      assert.equal((await api.getSession(session)).user.image, image);
    };
  },
  async copy(names) {
    const first = await db.collection('user').findOne({ email: emailOf('first') });
    const account = await db.collection('account').findOne({ userId: first._id });
    const users = names.map(name => ({ ...first, _id: new ObjectId(), name, email: emailOf(name), image: picture() }));
    await db.collection('user').insertMany(users);
    await db.collection('account').insertMany(users.map(({ _id }) => ({ ...account, _id: new ObjectId(), userId: _id, accountId: `${_id}` })));
  },
});
