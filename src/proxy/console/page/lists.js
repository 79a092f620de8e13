// The tables of moves, collections and running requests.
import {call, textOf} from './api.js';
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

function moveRow({migration: move, progress}, mayAbort) {
  const figures = move.figures ?? {};
  const rate = progress?.mbPerS || figures.copyMbPerS;
  const left = progress?.secondsLeft >= 1 && `about ${duration(1000 * Math.round(progress.secondsLeft))} left`;
  const pauses = figures.writePauseMs ? `writes ${duration(figures.writePauseMs)}, reads ${duration(figures.readPauseMs)}` : '';
  return [move.id, stored(textOf(move.requestId) || 'dropped'), stored(`${move.source} → ${move.target}`),
    move.paused ? 'paused' : move.stage.toLowerCase().replace('_', ' '), progressOf(move, progress),
    [rate ? `${rate.toFixed(1)} MB/s` : '', progress?.pace, left].filter(Boolean).join(', '), pauses,
    mayAbort && ABORTABLE.includes(move.stage) ? action('Abort', 'AbortMigration', move.id) : ''];
}

export function showMoves(moves, mayAbort) {
  show(byId('move-list'), table(['Move', 'Collection', 'Shards', 'Stage', 'Progress', 'Pace', 'Pause', 'Action'],
    moves.map((move) => moveRow(move, mayAbort)), 'No chunk has moved yet.'));
}

function indexLine(index) {
  const traits = [index.unique && 'unique', index.global && 'global',
    index.sparse && 'sparse', index.hidden && 'hidden', index.filter && 'partial',
    index.expireAfterSeconds && `expires after ${index.expireAfterSeconds} s`,
    index.state !== 'READY' && `${index.state.toLowerCase()} ${index.problem}`];
  return element('div', {}, stored(index.name), ' ', element('code', {}, stored(textOf(index.key))), ' ',
    stored(traits.filter(Boolean).join(', ')));
}

const PAGE = 20;
let skip = 0;

export const askForCollections = () => call('ListCollections', {search: byId('search').value.trim(), skip, limit: PAGE});

// Calls `changed` when the user wants to see other collections.
export function onOtherCollections(changed) {
  const goTo = (first) => {
    skip = Math.max(0, first);
    changed();
  };
  byId('search').addEventListener('input', () => goTo(0));
  byId('previous').addEventListener('click', () => goTo(skip - PAGE));
  byId('next').addEventListener('click', () => goTo(skip + PAGE));
}

export function showCollections({collections, total}) {
  show(byId('page'), collections.length === 0 ? '' : `${count(skip + 1)} to ${count(skip + collections.length)} of ${count(total)}`);
  byId('previous').disabled = skip === 0;
  byId('next').disabled = skip + PAGE >= Number(total);
  const rows = collections.map(({collection, ...size}) => [
    [coloured(element('span', {class: 'swatch'}), collection.id), stored(collection.name)],
    collection.options?.viewOn !== undefined ? 'view' : collection.unsharded ? 'not sharded'
      : collection.spread ? 'spread' : element('code', {}, stored(textOf(collection.shardKey))),
    count(size.chunks), count(size.documents), bytes(size.bytes),
    collection.indexes.length === 0 ? 'none' : collection.indexes.map(indexLine)]);
  show(byId('collection-list'), table(['Name', 'Shard key', 'Chunks', 'Documents', 'Size', 'Indexes'], rows,
    byId('search').value ? 'No name contains that.' : 'There is no collection that you may read. To make one: terrane collection create.'));
  show(byId('names'), collections.map(({collection}) => element('option', {value: collection.name})));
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
