// The state of the cluster in sentences, its backups, and its nodes.
import {byId, bytes, duration, element, moment, plural, show, stored, table} from './elements.js';

// For problems whose sentence does not say what to do.
const ADVICE = [
  [/^no further/, 'Bring the missing ones back before you stop or upgrade anything.'],
  [/^replica .* waits/, 'The log of that replica says more.'],
  [/^move /, 'Wait, or abort the move below; its chunk then stays where it is.'],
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
  const problems = status.problems.map((problem) => element('li', {}, element('span', {class: 'error'}, stored(sentence(problem))),
    element('span', {class: 'advice'}, ADVICE.find(([pattern]) => pattern.test(problem))?.[1] ?? '')));
  show(byId('problems'), problems,
    [...status.warnings, ...status.open].map((warning) => element('li', {class: 'open'}, stored(sentence(warning)))));
}

export function showBackup({lastBackup: backup, warnings}) {
  if (!backup) {
    return show(byId('backup'), element('p', {class: 'open'}, 'No backup has succeeded yet.'),
      element('p', {class: 'hint'}, 'To begin: terrane backup create /backups/cluster --follow --keep 168h'));
  }
  const isOld = warnings.some((warning) => warning.startsWith('backups have stopped'));
  show(byId('backup'),
    element('p', {}, element('strong', {class: isOld ? 'error' : 'good'}, `${duration(Number(backup.ageMs))} old`), ', in ',
      element('code', {}, stored(backup.place))),
    element('p', {class: 'hint'}, `It can restore each moment from ${moment(backup.fromMs)} to ${moment(backup.untilMs)}.`));
}

const roleText = (group, {leader, learner, nonVoter}) =>
  `${group || 'metadata'}${leader ? ' (leads)' : nonVoter ? ' (non-voter)' : learner ? ' (learns)' : ''}`;
const stateCell = (answers, silentMs, otherwise = 'answers') => (answers ? otherwise
  : element('strong', {class: 'error'}, silentMs === undefined ? 'silent' : `silent for ${duration(Number(silentMs))}`));

function nodeRow(node) {
  const roles = node.roles.map((role) => roleText(role.shard, role));
  const state = node.retiring ? 'retires' : Number(node.holdLeftMs) > 0 ? 'in maintenance' : undefined;
  return [node.number, node.address, stored(node.failureDomain),
    stored([...roles, ...(node.roles.some((role) => role.shard) ? [] : ['spare'])].join(', ')),
    stateCell(node.answers, node.silentMs, state)];
}

// For a cluster whose servers were started one by one.
function processRows(status) {
  const replicas = status.shards.flatMap((shard) => shard.replicas.map((replica) => {
    const heard = shard.statistics?.replicas.find((other) => other.replicaId === replica.replicaId);
    const answers = shard.leaderEndpoint !== '' && (!heard || heard.leader || Number(heard.silentMs) < 3000);
    return [replica.replicaId, replica.endpoint, '', stored(roleText(shard.name, answers ? heard ?? {} : {})),
      stateCell(answers, shard.leaderEndpoint ? heard?.silentMs : undefined)];
  }));
  return [...status.metadata.map((node) => [node.replicaId, node.endpoint, '', roleText('', node), stateCell(node.reachable)]),
    ...replicas];
}

export function showNodes(status) {
  show(byId('node-list'), table(['Number', 'Address', 'Failure domain', 'Serves', 'State'],
    status.nodes.length > 0 ? status.nodes.map(nodeRow) : processRows(status), 'No node has registered.'));
}
