// The table of all replicas, with their lag, disk, clock and version.
import {byId, bytes, count, duration, element, show, stored, table} from './elements.js';

const MOST_ROWS = 300;

const time = (ms) => duration(Math.abs(Number(ms)));
const alarming = (text) => element('strong', {class: 'error'}, text);
const stateOf = (view) =>
  !view.answers ? alarming('silent') : view.leader ? 'leader' : view.nonVoter ? 'non-voter' : view.learner ? 'learner' : 'follower';

function diskOf({diskFreeBytes: free, diskTotalBytes: total}) {
  return Number(total) === 0 ? '' : `${Math.round(100 * (1 - free / total))} % of ${bytes(total)}`;
}

function clockOf({clock}) {
  if (!clock) return '';
  const offset = `${Number(clock.offsetMs) < 0 ? '−' : '+'}${time(clock.offsetMs)}`;
  return clock.suspect ? alarming(`${offset}, suspect`) : offset;
}

function copyOf({copy, lacksState}) {
  if (!copy) return lacksState ? alarming('needed') : '';
  const bar = Number(copy.bytes) === 0 ? [] : [
    element('progress', {'max': copy.bytes, 'value': copy.receivedBytes, 'aria-label': 'copied'}),
    ` ${bytes(copy.receivedBytes)} of ${bytes(copy.bytes)} `];
  return [...bar, copy.waiting ? alarming('waits') : Number(copy.leftMs) > 0 ? `(${time(copy.leftMs)} left)` : 'runs'];
}

function replicaRow(view, partial) {
  const {condition} = view;
  const positions = view.answers ? `${count(view.applied)} of ${count(view.last)}` : '';
  return [stored(view.shard || 'metadata'), view.replicaId === '0' ? '' : view.replicaId, stored(view.endpoint), stateOf(view),
    partial ? positions : view.lagMs === undefined ? '' : time(view.lagMs),
    ...(condition ? [diskOf(condition), time(condition.syncMs), clockOf(condition), stored(condition.version), copyOf(condition)]
      : ['', '', '', '', ''])];
}

export function showReplicas({replicas, problems, partial}) {
  let shown = replicas;
  if (replicas.length > MOST_ROWS) {
    const named = new Set(problems.flatMap((problem) => problem.split(/[.,:]? /)));
    const isNamed = (view) => named.has(view.endpoint);
    shown = [...replicas].sort((a, b) => isNamed(b) - isNamed(a)).slice(0, MOST_ROWS);
  }
  show(byId('replica-list'),
    table(['Group', 'Number', 'Address', 'State', partial ? 'Applied entries' : 'Lag', 'Disk', 'Sync', 'Clock', 'Version', 'Whole copy'],
      shown.map((view) => replicaRow(view, partial)), 'The metadata service runs an older version, which does not list them.'),
    element('p', {class: 'hint'}, shown.length < replicas.length ? `terrane status lists ${count(replicas.length - shown.length)} more.` : ''));
}
