// Evaluates one file of mongo-perf's test cases with stand-ins for the mongo shell, and writes one BSON document for each case:
//   {name, setup: [command...], ops: [operation of benchRun...]}  or  {name, leftOut: reason}
//
//   node export_cases.js CHECKOUT FILE [NAME...]   those cases, or all
//   node export_cases.js CHECKOUT FILE --names     only {name} of each case
//
// Random numbers, ObjectIds and the clock start anew for each case, so equal setups have equal bytes.
'use strict';
const fs = require('fs');
const path = require('path');
const vm = require('vm');

const COLLECTION = 'c';
const MOST_DOCUMENTS = 20000;
const MOST_BYTES = 12 << 20;
const BATCH = 5000;
const EPOCH_MS = Date.UTC(2020, 0, 1);
const JAVASCRIPT_FIELDS = new Set(['$where', '$function', '$accumulator', 'mapReduce', 'mapreduce']);

class LeftOut extends Error {}

// A value that is already encoded.
class Encoded {
  constructor(type, bytes) { Object.assign(this, {type, bytes}); }
  toString() { return this.bytes.toString('hex'); }
}

// BSON

const output = Buffer.allocUnsafe(4 * MOST_BYTES);
let end = 0;

function reserve(bytes) {
  if (end + bytes > output.length - 1024) throw new LeftOut('large data');
}

function writeText(text) {
  let done = 0;  // Buffer.write is slow for short texts
  if (text.length < 40) for (let code; done < text.length && (code = text.charCodeAt(done)) < 128; done++) output[end++] = code;
  reserve(done < text.length ? Buffer.byteLength(text) : 0);
  if (done < text.length) end += output.write(text.slice(done), end);
  output[end++] = 0;
}

function writeField(key, value) {
  const type = end++;
  writeText(key);
  output[type] = writeValue(value);
}

// Returns the type. As in the shell, each plain number is a double. `id` is for a document without an _id.
function writeValue(value, id) {
  if (value === null || value === undefined) return 0x0a;
  if (typeof value === 'function') throw new LeftOut('JavaScript on the server');
  if (typeof value === 'number') { end = output.writeDoubleLE(value, end); return 0x01; }
  if (typeof value === 'boolean') { output[end++] = Number(value); return 0x08; }
  if (typeof value === 'string') {
    const start = end;
    end += 4;
    writeText(value);
    output.writeInt32LE(end - start - 4, start);
    return 0x02;
  }
  if (value instanceof Encoded) { reserve(value.bytes.length); end += value.bytes.copy(output, end); return value.type; }
  if (value instanceof Date) { end = output.writeBigInt64LE(BigInt(value.getTime()), end); return 0x09; }
  if (value instanceof RegExp) { writeText(value.source); writeText(value.flags.replace(/[^ims]/g, '')); return 0x0b; }
  const start = end;
  end += 4;
  if (id !== undefined) writeField('_id', id);
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) writeField(String(index), value[index]);
  } else {
    for (const key of Object.keys(value)) {
      if (JAVASCRIPT_FIELDS.has(key)) throw new LeftOut('JavaScript on the server');
      writeField(key, value[key]);
    }
  }
  output[end++] = 0;
  output.writeInt32LE(end - start, start);
  return Array.isArray(value) ? 0x04 : 0x03;
}

function encode(document, id) {
  end = 0;
  const type = writeValue(document, id);
  const bytes = Buffer.allocUnsafe(end);
  output.copy(bytes, 0, 0, end);
  return new Encoded(type, bytes);
}

// The shell

let state;

function reset() {
  state = {setup: [], documents: 0, bytes: 0, random: 1, ids: 0, now: EPOCH_MS};
}

function random() {  // Mulberry32
  let bits = state.random = (state.random + 0x6d2b79f5) | 0;
  bits = Math.imul(bits ^ (bits >>> 15), bits | 1);
  bits ^= bits + Math.imul(bits ^ (bits >>> 7), bits | 61);
  return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
}

function seed(value = 1) { state.random = value; }

function ObjectId(hex) {
  if (hex) return new Encoded(0x07, Buffer.from(hex, 'hex'));
  const bytes = Buffer.allocUnsafe(12).fill(0);
  bytes.writeUInt32BE(EPOCH_MS / 1000);
  bytes.writeUInt32BE(++state.ids, 8);
  return new Encoded(0x07, bytes);
}

function NumberLong(value = 0) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(typeof value === 'number' ? Math.trunc(value) : value));
  return new Encoded(0x12, bytes);
}

function NumberInt(value = 0) {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(Math.trunc(value));
  return new Encoded(0x10, bytes);
}

function NumberDecimal(value = 0) {
  const [, sign, whole, fraction = '', exponent = '0'] = /^(-?)(\d*)(?:\.(\d*))?(?:e([-+]?\d+))?$/i.exec(String(value));
  const bits = (sign ? 1n << 127n : 0n) | (BigInt(6176 + Number(exponent) - fraction.length) << 113n) | BigInt(whole + fraction);
  return new Encoded(0x13, Buffer.from(bits.toString(16).padStart(32, '0'), 'hex').reverse());
}

function record(command) {
  if ('setParameter' in command) throw new LeftOut('server parameters');
  state.setup.push(encode(command));
  return {ok: 1};
}

function refuseLarge(documents, bytes = 0) {
  if (documents > MOST_DOCUMENTS || bytes > MOST_BYTES) throw new LeftOut('large data');
}

class Bulk {
  constructor(name) { Object.assign(this, {name, documents: []}); }

  insert(document) {
    const encoded = encode(document, '_id' in document ? undefined : ObjectId());
    state.bytes += encoded.bytes.length;
    refuseLarge(++state.documents, state.bytes);
    this.documents.push(encoded);
  }

  // Adjacent inserts become one command, since some setups insert thousands of documents one by one.
  execute() {
    for (const document of this.documents.splice(0)) {
      const last = state.setup.at(-1);
      if (last?.insert === this.name && last.documents.length < BATCH) last.documents.push(document);
      else state.setup.push({insert: this.name, documents: [document], ordered: false});
    }
    return {ok: 1};
  }
}

class Collection {
  constructor(name) { this.name = name; }
  getName() { return this.name; }
  getDB() { return database; }
  getPlanCache() { return {clear() {}}; }  // a new collection has no plans
  drop() { if (state.setup.length) record({drop: this.name}); }
  dropIndexes() { return record({dropIndexes: this.name, index: '*'}); }
  runCommand(name, fields) { return record(typeof name === 'string' ? {[name]: this.name, ...fields} : name); }
  initializeUnorderedBulkOp() { return new Bulk(this.name); }
  insertMany(documents) { return this.insert(documents); }
  createIndex(key, options) { return this.createIndexes([key], options); }

  createIndexes(keys, options) {
    const indexes = keys.map((key) => ({key, name: Object.entries(key).flat().join('_'), ...options}));
    return record({createIndexes: this.name, indexes});
  }

  insert(documents) {
    refuseLarge(documents.length);
    const bulk = new Bulk(this.name);
    for (const document of Array.isArray(documents) ? documents : [documents]) bulk.insert(document);
    return bulk.execute();
  }
}

const database = new Proxy({
  getCollection: (name) => new Collection(name),
  createCollection: (name, options) => record({create: name, ...options}),
  createView: (name, viewOn, pipeline, options) => record({create: name, viewOn, pipeline, ...options}),
  runCommand: record,
  adminCommand: record,
}, {get: (methods, name) => methods[name] ?? new Collection(name)});

function extend(target, source, deep) {
  for (const [key, value] of Object.entries(source ?? {})) {
    const nested = deep && (Array.isArray(value) || value?.constructor === Object);
    target[key] = nested ? extend(Array.isArray(value) ? [] : {}, value, deep) : value;
  }
  return target;
}

function installShell() {
  const pass = (result) => result;
  Object.assign(globalThis, {
    tests: [], db: database, print() {}, ObjectId, NumberLong, NumberInt, NumberDecimal,
    assert: Object.assign(() => {}, {commandWorked: pass, writeOK: pass, eq() {}, lte() {}}),
    Random: {rand: random, randInt: (bound) => Math.floor(random() * bound), setRandomSeed: seed, srand: seed},
    Date: new Proxy(Date, {construct: (RealDate, given) => new RealDate(...(given.length ? given : [state.now++]))}),
    ISODate: function(...given) { return new Date(...given); },
  });
  Math.random = random;
  Object.extend = extend;
  Object.merge = (first, second, deep) => extend(extend({}, first, deep), second, deep);
  Object.bsonsize = (document) => encode(document).bytes.length;
}

// The cases

// Lets a helper of utils.js refuse by its argument, before it generates the documents.
function guardHelper(name, countAt) {
  const helper = globalThis[name];
  globalThis[name] = (...given) => (given[countAt] > MOST_DOCUMENTS ? () => refuseLarge(given[countAt]) : helper(...given));
}

function exported(test) {
  reset();
  try {
    const ops = encode(test.ops);
    test.generateData?.(new Collection(COLLECTION), {threads: 1});
    test.pre?.(new Collection(COLLECTION), {threads: 1});
    return encode({name: test.name, setup: state.setup, ops});
  } catch (error) {
    if (!(error instanceof LeftOut)) throw error;
    return encode({name: test.name, leftOut: error.message});
  }
}

function load(script) {
  vm.runInThisContext(fs.readFileSync(script, 'utf8'), {filename: script});
}

const [checkout, file, ...names] = process.argv.slice(2);
reset();
installShell();
load(path.join(checkout, 'util/utils.js'));
load(path.join(checkout, 'util/docGenerators.js'));
guardHelper('collectionPopulator', 1);
guardHelper('generateDocs', 0);
load(file);
for (const test of globalThis.tests) {
  if (names[0] === '--names') fs.writeFileSync(1, encode({name: test.name}).bytes);
  else if (!names.length || names.includes(test.name)) fs.writeFileSync(1, exported(test).bytes);
}
