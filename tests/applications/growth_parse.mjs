// Parse Server for growth.py. Its ids are random, and names and emails are unique.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { MongoClient } from 'mongodb';
import { ParseServer } from 'parse-server';
import { PASSWORD, emailOf, picture, visit } from './growth_visitors.mjs';

const EMAIL_TAKEN = 203;
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const port = Number(process.env.FREE_PORT);
const serverURL = `http://127.0.0.1:${port}/parse`;
await ParseServer.startApp({
  databaseURI: process.env.DATABASE_URI, appId: 'test', masterKey: 'master', maintenanceKey: 'maintenance',
  host: '127.0.0.1', port, serverURL,
});
const users = (await MongoClient.connect(process.env.DATABASE_URI)).db().collection('_User');

async function call(method, path, body, session) {
  const headers = { 'X-Parse-Application-Id': 'test', 'Content-Type': 'application/json' };
  if (session) headers['X-Parse-Session-Token'] = session;
  const answer = await (await fetch(serverURL + path, { method, headers, body: JSON.stringify(body) })).json();
  assert.ok(answer.code === undefined || answer.code === EMAIL_TAKEN, `${path}: ${JSON.stringify(answer)}`);
  return answer;
}

await visit({
  async signUp(username, email) {
    return 'objectId' in await call('POST', '/users', { username, email, password: PASSWORD, picture: picture() });
  },
  async logIn(username, email) {
    const { objectId, sessionToken } = await call('POST', '/login', { username, password: PASSWORD });
    assert.equal((await call('GET', '/users/me', undefined, sessionToken)).email, email);
    return async picture => {
      await call('PUT', `/users/${objectId}`, { picture }, sessionToken);
      assert.equal((await call('GET', '/users/me', undefined, sessionToken)).picture, picture);
    };
  },
  async copy(names) {
    const first = await users.findOne({ username: 'first' });
    await users.insertMany(names.map(username => {
      const _id = Array.from(first._id, () => LETTERS[randomInt(LETTERS.length)]).join('');
      const rights = { _rperm: [_id], _wperm: [_id], _acl: { [_id]: { r: true, w: true } } };
      return { ...first, ...rights, _id, username, email: emailOf(username), picture: picture() };
    }));
  },
});
