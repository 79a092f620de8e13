// Two Socket.IO servers, whose adapters exchange events through a capped collection.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/mongo-adapter';
import { MongoClient } from 'mongodb';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';

const CAP_BYTES = 1e6;
const EVENT_BYTES = 50e3;
const client = await MongoClient.connect(process.env.DATABASE_URI);
const events = await client.db().createCollection('socket.io-adapter-events', { capped: true, size: CAP_BYTES });

async function startServerWithClient() {
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const server = new Server(http, { adapter: createAdapter(events) });
  const socket = io(`http://127.0.0.1:${http.address().port}`);
  await once(socket, 'connect');
  return { server, socket };
}

// An adapter does not tell when its change stream is open, and misses what was sent before.
async function greet(from, to) {
  const timer = setInterval(() => from.server.emit('greeting', from.socket.id), 100);
  await new Promise(heard => to.socket.on('greeting', sender => sender === from.socket.id && heard()));
  clearInterval(timer);
}

const [near, far] = [await startServerWithClient(), await startServerWithClient()];
await Promise.all([greet(near, far), greet(far, near)]);

// These events fill the collection three times.
const sent = [...Array(3 * CAP_BYTES / EVENT_BYTES).keys()];
const received = [];
far.socket.on('number', number => received.push(number));
for (const number of sent) {
  near.server.emit('number', number, '.'.repeat(EVENT_BYTES));
  await once(far.socket, 'number');
}

const everybody = [near.socket.id, far.socket.id].sort();
assert.deepEqual((await near.server.fetchSockets()).map(socket => socket.id).sort(), everybody);
for (const { socket } of [near, far]) socket.on('who', answer => answer(socket.id));
assert.deepEqual((await far.server.timeout(60e3).emitWithAck('who')).sort(), everybody);
assert.deepEqual(received, sent);

const kept = await events.find({ 'data.packet.data': 'number' }).map(event => event.data.packet.data[1]).toArray();
assert.deepEqual(kept, sent.slice(1 - CAP_BYTES / EVENT_BYTES));
process.exit(0);
