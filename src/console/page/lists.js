// The tables of moves, collections and running requests, and the query box.
import {bytesOf, call, textOf} from './api.js';
import {byId, bytes, coloured, count, duration, element, plural, show, stored, table} from './elements.js';

const ABORTABLE = ['PLANNED', 'PREPARING', 'COPYING', 'CATCHING_UP', 'VERIFYING', 'FENCING'];
export const hasEnded = (move) => ['DONE', 'ABORTED', 'ROLLED_BACK'].includes(move.stage);

// A button that makes a call about the thing with this id.
const action = (label, name, id) =>
  element('button', {'type': 'button', 'data-key': id, 'data-call': name, 'aria-label': `${label} ${id}`}, label);

function progressOf(move, progress) {
  const figures = move.figures ?? {};
  if (move.stage === 'DONE') {
    return `${plural(figures.documents ?? 0, 'document')}, ${bytes(figures.bytes ?? 0)}; equal on both sides`;
  }
  const total = Number(progress?.bytesTotal ?? 0);
  if (total === 0) return stored(move.reason);
  const copied = Math.min(total, Number(progress.bytesCopied));
  return [element('progress', {'max': total, 'value': copied, 'aria-label': 'copied'}),
    ` ${bytes(copied)} of ${bytes(total)} `, stored(move.reason)];
}

function moveRow({migration: move, progress}, names, mayAbort) {
  const figures = move.figures ?? {};
  const rate = progress?.mbPerS || figures.copyMbPerS;
  const pauses = figures.writePauseMs ? `writes ${duration(figures.writePauseMs)}, reads ${duration(figures.readPauseMs)}` : '';
  return [move.id, stored(names.get(move.collectionId) ?? 'dropped'), stored(`${move.source} → ${move.target}`),
    move.paused ? 'paused' : move.stage.toLowerCase().replace('_', ' '), progressOf(move, progress),
    [rate ? `${rate.toFixed(1)} MB/s` : '', progress?.pace].filter(Boolean).join(', '), pauses,
    mayAbort && ABORTABLE.includes(move.stage) ? action('Abort', 'AbortMigration', move.id) : ''];
}

export function showMoves(moves, collections, mayAbort) {
  const names = new Map(collections.map(({collection}) => [collection.id, collection.name]));
  show(byId('move-list'), table(['Move', 'Collection', 'Shards', 'Stage', 'Progress', 'Pace', 'Pause', 'Action'],
    moves.map((move) => moveRow(move, names, mayAbort)), 'No chunk has moved yet.'));
}

function indexLine(index) {
  const traits = [index.unique && 'unique', index.sparse && 'sparse', index.hidden && 'hidden', index.filter && 'partial',
    index.expireAfterSeconds && `expires after ${index.expireAfterSeconds} s`,
    index.state !== 'READY' && `${index.state.toLowerCase()} ${index.problem}`];
  return element('div', {}, stored(index.name), ' ', element('code', {}, stored(textOf(index.key))), ' ',
    stored(traits.filter(Boolean).join(', ')));
}

export function showCollections(collections) {
  const rows = collections.map(({collection, ...size}) => [
    [coloured(element('span', {class: 'swatch'}), collection.id), stored(collection.name)],
    collection.unsharded ? 'not sharded' : element('code', {}, stored(textOf(collection.shardKey))),
    count(size.chunks), count(size.documents), bytes(size.bytes),
    collection.indexes.length === 0 ? 'none' : collection.indexes.map(indexLine)]);
  show(byId('collection-list'), table(['Name', 'Shard key', 'Chunks', 'Documents', 'Size', 'Indexes'], rows,
    'There is no collection that you may read. To make one: terrane collection create.'));
  show(byId('find').elements.collection,
    collections.map(({collection}) => element('option', {value: collection.name}, collection.name)));
}

export function showOperations(operations) {
  // The calls of this page would fill the list.
  const rows = operations.filter((operation) => operation.runningMs >= 100).slice(0, 50).map((operation) => [
    element('code', {}, operation.id), duration(operation.runningMs), stored(operation.user), operation.client,
    operation.name, stored(operation.collection), element('code', {}, stored(operation.filter)),
    operation.cancelled ? 'cancelled' : action('Cancel', 'CancelOperation', operation.id)]);
  show(byId('operation-list'), table(['Request', 'Running', 'User', 'Client', 'Operation', 'Collection', 'Filter', 'Action'],
    rows, 'No request has run for longer than 100 ms.'));
}

document.addEventListener('click', async ({target}) => {
  if (!target.dataset?.call) return;
  await call(target.dataset.call, {id: target.dataset.key}).catch((error) => alert(error.message));
});

byId('find').addEventListener('submit', async (event) => {
  event.preventDefault();
  const {collection, filter} = event.target.elements;
  show(byId('find-result'), 'Searching…');
  show(byId('documents'));
  try {
    const {documents, more} =
      await call('Find', {collection: collection.value, format: 'EXTENDED_JSON', filter: bytesOf(filter.value.trim())});
    show(byId('find-result'), `${more ? 'The first ' : ''}${plural(documents.length, 'document')}`);
    show(byId('documents'), documents.map((text) => element('li', {}, element('div', {}, stored(text)))));
  } catch (error) {
    show(byId('find-result'), element('span', {class: 'error'}, stored(error.message)));
  }
});
