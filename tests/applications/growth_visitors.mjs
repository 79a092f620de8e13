// Signs up and logs in until the file `stop` exists. Writes the file `loaded` before that, and `visits.json` at the end.
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';

export const PASSWORD = 'secret-secret';
export const emailOf = name => `${name}@example.test`;
export const picture = () => `data:image/png;base64,${randomBytes(900).toString('base64')}`;

// `signUp(name, email)` returns false for a duplicate. `copy(names)` stores users like the first one, because the
// application would need hours to hash their passwords. `logIn` returns a function that changes and reads the profile.
export async function visit({ signUp, logIn, copy }) {
  assert.ok(await signUp('first', emailOf('first')));
  const old = Array.from({ length: Number(process.env.USERS) }, (_, number) => `old${number}`);
  for (let from = 0; from < old.length; from += 1000) await copy(old.slice(from, from + 1000));
  writeFileSync('loaded', '');

  const figures = { signUps: 0, refused: 0, logins: 0, edits: 0, errors: [] };
  const sessions = [];
  async function round(name) {
    const known = old[randomInt(old.length)];
    const attempts = [[name, emailOf(name)], [`${name}b`, emailOf(name)], [`${name}c`, emailOf(known)]];
    const accepted = await Promise.all(attempts.map(attempt => signUp(...attempt)));
    for (const yes of accepted) figures[yes ? 'signUps' : 'refused']++;
    assert.ok(accepted[0] !== accepted[1] && !accepted[2], `sign-ups of ${name}: ${accepted}`);
    sessions.push(await logIn(...attempts[accepted.indexOf(true)]), await logIn(known, emailOf(known)));
    figures.logins += 2;
  }
  async function edit() {
    await sessions[randomInt(sessions.length)](picture());
    figures.edits++;
  }
  async function repeat(work) {
    for (let number = 0; !existsSync('stop'); number++) {
      await work(number).catch(error => figures.errors.push(String(error)));
      await setTimeout(20);
    }
  }
  await round('second');
  await Promise.all([repeat(number => round(`new${number}`)), repeat(edit)]);
  writeFileSync('visits.json', JSON.stringify(figures));
  process.exit(0);
}
