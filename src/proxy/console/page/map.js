// The shards with their replicas and chunks, and the form that moves a chunk.
import {call, textOf} from './api.js';
import {byId, bytes, coloured, count, duration, element, plural, show, stored} from './elements.js';

const MOST_CHUNKS = 400;  // of one shard
const SHARDS_ON_A_PAGE = 12;

let known = {shards: [], chunks: [], mayMove: false};
let skipped = 0;  // shards on earlier pages
let chosen = null;  // the key of a chunk

const keyOf = (info) => `${info.chunk.collectionId}/${info.chunk.range.min}`;

// The proxy has put the text of the range in the place of its upper bound.
function describe(info) {
  const documents = info.digest?.documents;
  const size = documents ? `${plural(documents.count, 'document')}, ${bytes(documents.bytes)}` : 'size unknown';
  const moving = info.chunk.migrationId === '0' ? '' : `, in move ${info.chunk.migrationId}`;
  return `${info.collection} ${textOf(info.chunk.range.max)} on ${info.chunk.shard}: ${size}${moving}`;
}

function replicaLine(replica) {
  const silent = !replica.leader && Number(replica.silentMs) >= 3000;
  const state = replica.leader ? 'leads' : silent ? 'silent' : replica.learner && !replica.nonVoter ? 'learns' : 'follows';
  return element('li', {class: silent ? 'error' : ''}, `replica ${replica.replicaId} at ${replica.endpoint} ${state}`);
}

function shardCard(shard) {
  const all = known.chunks.filter((info) => info.chunk.shard === shard.name);
  const chunks = all.slice(0, MOST_CHUNKS);
  const tabStop = Math.max(0, chunks.findIndex((info) => keyOf(info) === chosen));
  const buttons = chunks.map((info, i) => coloured(element('button', {
    'type': 'button', 'class': info.chunk.migrationId === '0' ? 'chunk' : 'chunk moving', 'data-chunk': keyOf(info),
    'title': describe(info), 'aria-pressed': keyOf(info) === chosen, 'tabindex': i === tabStop ? 0 : -1,
  }), info.chunk.collectionId));
  const figures = shard.statistics ?? {};
  return element('div', {class: 'shard'},
    element('h3', {}, stored(shard.name)),
    element('p', {}, `${plural(figures.chunks ?? 0, 'chunk')}, ${plural(figures.documents ?? 0, 'document')}, ` +
      `${bytes(figures.documentBytes ?? 0)}; ${bytes(figures.diskFreeBytes ?? 0)} free`),
    element('p', {}, `${count(figures.readsPerSecond ?? 0)} reads/s, ${count(figures.writesPerSecond ?? 0)} writes/s, ` +
      `p99 ${duration(figures.foregroundP99Ms ?? 0)}`),
    element('ul', {}, shard.leaderEndpoint ? (figures.replicas ?? []).map(replicaLine) : element('li', {class: 'error'}, 'no leader')),
    element('div', {'class': 'chunks', 'role': 'toolbar', 'aria-label': `Chunks of ${shard.name}`}, buttons),
    all.length > chunks.length ? element('p', {class: 'hint'}, `and ${count(all.length - chunks.length)} more`) : '');
}

function shardsOfPage() {
  const found = known.shards.filter((shard) => shard.name.includes(byId('shard-search').value.trim()))
    .sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
  if (skipped >= found.length) skipped = 0;
  const shown = found.slice(skipped, skipped + SHARDS_ON_A_PAGE);
  byId('shard-pages').hidden = known.shards.length <= SHARDS_ON_A_PAGE && found.length === known.shards.length;
  show(byId('shard-page'), shown.length === 0 ? 'none' : `shards ${skipped + 1} to ${skipped + shown.length} of ${count(found.length)}`);
  byId('earlier-shards').disabled = skipped === 0;
  byId('later-shards').disabled = skipped + SHARDS_ON_A_PAGE >= found.length;
  return shown;
}

function turnTo(first) {
  skipped = Math.max(0, first);
  draw();
}

function draw() {
  show(byId('shards'), shardsOfPage().map(shardCard));
  const info = known.chunks.find((other) => keyOf(other) === chosen);
  byId('chunk').hidden = !info;
  if (!info) return;
  show(byId('chunk-text'), stored(describe(info)));
  const targets = known.shards.filter((shard) => shard.name !== info.chunk.shard);
  byId('chunk-move').hidden = !known.mayMove || targets.length === 0;
  show(byId('chunk').elements.target, targets.map((shard) => element('option', {value: shard.name}, shard.name)));
}

export function showMap(shards, chunks, mayMove) {
  const ownerOfChosen = () => known.chunks.find((info) => keyOf(info) === chosen)?.chunk.shard;
  const before = ownerOfChosen();
  known = {shards, chunks, mayMove};
  draw();
  if (ownerOfChosen() && ownerOfChosen() !== before) explainChosen();
}

function choose(button) {
  chosen = button.dataset.chunk;
  show(byId('chunk-result'));
  show(byId('chunk-reasons'));
  draw();
  button.focus();
  explainChosen();
}

async function explainChosen() {
  const info = known.chunks.find((other) => keyOf(other) === chosen);
  const {sentences} = await call('ExplainChunk', {collection: info.collection, key: info.chunk.range.min})
    .catch((error) => ({sentences: [error.message]}));
  if (keyOf(info) === chosen) show(byId('chunk-reasons'), sentences.map((sentence) => element('span', {class: 'advice'}, stored(sentence))));
}

byId('shard-search').addEventListener('input', () => turnTo(0));
byId('earlier-shards').addEventListener('click', () => turnTo(skipped - SHARDS_ON_A_PAGE));
byId('later-shards').addEventListener('click', () => turnTo(skipped + SHARDS_ON_A_PAGE));

byId('shards').addEventListener('click', ({target}) => {
  if (!target.dataset.chunk) return;
  choose(target);
  if (!byId('chunk-move').hidden) byId('chunk').elements.target.focus();
});

byId('shards').addEventListener('keydown', (event) => {
  const step = {ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1}[event.key];
  if (!step || !event.target.dataset.chunk) return;
  event.preventDefault();
  const buttons = [...byId('shards').querySelectorAll('.chunk')];
  choose(buttons.at((buttons.indexOf(event.target) + step) % buttons.length));
});

byId('chunk').addEventListener('submit', async (event) => {
  event.preventDefault();
  const info = known.chunks.find((other) => keyOf(other) === chosen);
  try {
    const {migration} = await call('MoveChunk',
      {collection: info.collection, key: info.chunk.range.min, target: event.target.elements.target.value});
    show(byId('chunk-result'), `Move ${migration.id} was started.`);
  } catch (error) {
    show(byId('chunk-result'), element('span', {class: 'error'}, stored(error.message)));
  }
});
