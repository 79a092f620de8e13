// The state of the cluster in sentences, and its backups.
import {byId, bytes, duration, element, moment, plural, show, stored} from './elements.js';

// For problems whose sentence does not say what to do.
const ADVICE = [
  [/^no further/, 'Bring the missing ones back before you stop or upgrade anything.'],
  [/^replica .* waits/, 'The log of that replica says more.'],
  [/^move /, 'Wait, or abort the move on the page of jobs; its chunk then stays where it is.'],
  [/^no shard has registered/, 'Start a shard with the addresses of this metadata service.'],
];

const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;

export function showHealth(status) {
  const state = status.problems.length === 0
    ? element('strong', {class: 'good'}, 'Healthy')
    : element('strong', {class: 'error'}, plural(status.problems.length, 'problem'));
  const answering = status.metadata.filter((node) => node.reachable).length;
  show(byId('summary'), state, status.partial
    ? ': the metadata service does not answer, so this is the view of one proxy.'
    : `: ${plural(status.shards.length, 'shard')}, ${plural(status.chunks, 'chunk')}, ` +
      `${plural(status.documents, 'document')}, ${bytes(status.bytes)}. ` +
      `Metadata nodes that answer: ${answering} of ${status.metadata.length}.`);
  show(byId('trouble'), status.problems.length === 0 ? []
    : [element('a', {href: '#health'}, plural(status.problems.length, 'problem')), ': ', stored(sentence(status.problems[0]))]);
  const problems = status.problems.map((problem) => element('li', {}, element('span', {class: 'error'}, stored(sentence(problem))),
    element('span', {class: 'advice'}, ADVICE.find(([pattern]) => pattern.test(problem))?.[1] ?? '')));
  show(byId('problems'), problems,
    [...status.warnings, ...status.open].map((warning) => element('li', {class: 'open'}, stored(sentence(warning)))));
}

function backupLines(backup, isOld) {
  const isFinished = Number(backup.untilMs) !== 0;
  const state = [isFinished ? `${duration(Number(backup.ageMs))} old` : 'Unfinished', backup.isDamaged && 'damaged'];
  return [
    element('p', {}, element('strong', {class: isOld || backup.isDamaged ? 'error' : 'good'}, state.filter(Boolean).join(', ')), ', in ',
      element('code', {}, stored(backup.place))),
    element('p', {class: 'hint'}, isFinished ? `It can restore each moment from ${moment(backup.fromMs)} to ${moment(backup.untilMs)}.` : '')];
}

export function showBackups({lastBackup: last, continuousBackups: continuous = [], warnings}) {
  const lines = continuous.flatMap((backup) => backupLines(backup, backup.isOverdue));
  if (last && !continuous.some(({place}) => place === last.place)) {
    lines.push(...backupLines(last, warnings.some((warning) => warning.startsWith('backups have stopped: the last one'))));
  }
  show(byId('backup'), lines.length > 0 ? lines : [element('p', {class: 'open'}, 'No backup has succeeded yet.'),
    element('p', {class: 'hint'}, 'To begin: terrane backup schedule s3://BUCKET/PREFIX --keep 7d')]);
}
