// The regions and nodes, and what the node planner has done.
import {byId, duration, element, moment, show, stored, table} from './elements.js';

const SHOWN_EVENTS = 30;

const roleText = (group, {leader, learner, nonVoter}) =>
  `${group || 'metadata'}${leader ? ' (leads)' : nonVoter ? ' (non-voter)' : learner ? ' (learns)' : ''}`;
const stateCell = (answers, silentMs, otherwise = 'answers') => (answers ? otherwise
  : element('strong', {class: 'error'}, silentMs === undefined ? 'silent' : `silent for ${duration(Number(silentMs))}`));

function nodeRow(node) {
  const roles = node.roles.map((role) => roleText(role.shard, role));
  const state = node.retiring ? 'retires' : Number(node.holdLeftMs) > 0 ? 'in maintenance' : undefined;
  return [node.number, node.address, stored(node.region), stored(node.failureDomain),
    stored([...roles, ...(node.roles.some((role) => role.shard) ? [] : ['spare'])].join(', ')),
    stateCell(node.answers, node.silentMs, state)];
}

// For a cluster whose servers were started one by one.
function processRows(status) {
  const replicas = status.shards.flatMap((shard) => shard.replicas.map((replica) => {
    const heard = shard.statistics?.replicas.find((other) => other.replicaId === replica.replicaId);
    const answers = shard.leaderEndpoint !== '' && (!heard || heard.leader || Number(heard.silentMs) < 3000);
    return [replica.replicaId, replica.endpoint, '', '', stored(roleText(shard.name, answers ? heard ?? {} : {})),
      stateCell(answers, shard.leaderEndpoint ? heard?.silentMs : undefined)];
  }));
  return [...status.metadata.map((node) => [node.replicaId, node.endpoint, '', '', roleText('', node), stateCell(node.reachable)]),
    ...replicas];
}

function regionRow([name, nodes], survives) {
  const answering = nodes.filter((node) => node.answers).length;
  const state = `${answering} of ${nodes.length}`;
  const loss = survives?.regions.includes(name) ? 'survives' : survives?.neededRegions.includes(name) ? 'stops' : '';
  return [stored(name), answering === nodes.length ? state : element('strong', {class: 'error'}, answering === 0 ? `lost: ${state}` : state),
    nodes.flatMap((node) => node.roles).filter((role) => role.leader).length, answering === 0 ? '' : loss];
}

export function showNodes(status) {
  const regions = [...Map.groupBy(status.nodes.filter((node) => node.region), (node) => node.region)].sort(([a], [b]) => a.localeCompare(b));
  show(byId('region-list'), regions.length === 0 ? []
    : table(['Region', 'Nodes that answer', 'Leaders', 'Without it, the cluster'], regions.map((region) => regionRow(region, status.survives))));
  // In a large cluster, the silent ones must not be far down.
  const nodes = status.nodes.toSorted((a, b) => a.answers - b.answers);
  show(byId('node-list'), table(['Number', 'Address', 'Region', 'Failure domain', 'Serves', 'State'],
    nodes.length > 0 ? nodes.map(nodeRow) : processRows(status), 'No node has registered.'));
}

export function showNodeHistory(events) {
  show(byId('node-events'), table(['Time', 'Event'],
    events.slice(-SHOWN_EVENTS).toReversed().map(({wallMs, text}) => [moment(wallMs), stored(text)]), 'Nothing yet.'));
}
