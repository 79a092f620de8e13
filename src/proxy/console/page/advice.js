// The costly queries with the indexes that would help, and what the balancer does and why.
import {byId, bytes, count, duration, element, moment, plural, show, stored, table} from './elements.js';

const SHOWN_LINES = 5;
const shellWord = (text) => (/^[\w.-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

function commandFor({collection, key, collation, sparse, hiddenIndex}) {
  if (hiddenIndex) return `terrane index set ${shellWord(collection)} ${shellWord(hiddenIndex)} --hidden off`;
  return [`terrane index create ${shellWord(collection)} ${shellWord(key)}`, sparse && '--sparse',
    collation && `--collation ${shellWord(collation)}`].filter(Boolean).join(' ');
}

function queryRow({shape, figures, p99Ms, plan, proposals}) {
  const forEachCall = (sum) => Number(sum) / Math.max(1, Number(figures.calls));
  const text = [shape.filter, shape.sort && `sort ${shape.sort}`, shape.collation && `collation ${shape.collation}`];
  const commands = proposals.map((one) => element('div', {class: 'good'}, 'Would help: ', element('code', {}, stored(commandFor(one)))));
  return [[stored(`${shape.operation} ${shape.collection} `), element('code', {}, stored(text.filter(Boolean).join(' '))), ...commands],
    duration(figures.microseconds / 1000), count(figures.calls), duration(p99Ms), count(forEachCall(figures.keys)),
    count(forEachCall(figures.documents)), stored(plan), stored(figures.applications.join(', '))];
}

// Null: the user may not see them.
export function showQueries(list) {
  byId('queries').hidden = list === null;
  if (list === null) return;
  const unused = list.unused.slice(0, SHOWN_LINES).map(({collection, name}) => `${name} of ${collection}`).join(', ');
  show(byId('query-list'),
    table(['Query', 'Time', 'Calls', 'p99', 'Keys', 'Documents', 'Plan', 'Application'], list.queries.map(queryRow), 'There was no query.'),
    element('p', {class: 'hint'}, `${plural(list.shapes, 'shape')} since ${moment(list.sinceMs)}. Keys and documents are of one call. `,
      unused ? stored(`Unused indexes: ${unused}${list.unused.length > SHOWN_LINES ? ', and more (terrane queries)' : ''}.`) : ''));
}

export function showPlan(plan, history) {
  const shards = plan.shards.map((shard) => [stored(shard.name), stored(shard.tags.join(', ')), count(shard.chunks),
    shard.answers ? bytes(shard.bytes) : 'unknown', bytes(shard.bytesAfter), count(shard.requestsPerSecond),
    stored([shard.draining && 'drains', shard.drainWaits].filter(Boolean).join(': '))]);
  const list = (title, lines) => (lines.length === 0 ? []
    : [element('h3', {}, title), element('ul', {}, lines.slice(0, SHOWN_LINES).map((line) => element('li', {}, stored(line))))]);
  show(byId('plan'),
    element('p', {}, stored(`The balancer is ${plan.balancer}. Planned: ${plural(plan.moves, 'move')} with ${bytes(plan.moveBytes)}, ` +
      `${plural(plan.splits, 'split')}, ${plural(plan.merges, 'merge')}, ${plural(plan.spreads, 'collection')} to spread.`)),
    table(['Shard', 'Zones', 'Chunks', 'Size', 'After the plan', 'Requests/s', ''], shards, 'There is no shard.'),
    list('Warnings', plan.warnings), list('Next', plan.steps.map((step) => [`${step.text}.`, ...step.costs].join(' '))),
    list('Done', history.entries.toSorted((a, b) => b.event.wallMs - a.event.wallMs)
      .map(({event, outcome}) => `${moment(event.wallMs)} ${event.text}${outcome ? ` (${outcome})` : ''}`)));
}
