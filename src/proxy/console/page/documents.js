// The form that finds documents, or explains the search for them.
import {bytesOf, call} from './api.js';
import {byId, count, element, plural, show, stored} from './elements.js';
import {toExtendedJson} from './shell_syntax.js';

const LONGEST_LINE = 160;
let asked = null;  // the last find

// Works on the text, because JavaScript would round large numbers and reorder fields.
function indented(json) {
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.max(0, depth))}`;
  return json.replace(/"(?:[^"\\]|\\.)*"?|\{\}|\[\]|[{[]|[}\]]|, ?/g, (token) => {
    if (token === '{' || token === '[') ++depth;
    if (token === '}' || token === ']') --depth;
    if (token === '}' || token === ']') return line() + token;
    return token === '{' || token === '[' || token[0] === ',' ? token[0] + line() : token;
  });
}

function documentItem(json) {
  if (json.length <= LONGEST_LINE) return element('li', {}, element('div', {}, stored(json)));
  return element('li', {}, element('details', {}, element('summary', {}, stored(`${json.slice(0, LONGEST_LINE)}…`)),
    element('div', {}, stored(indented(json)))));
}

async function showMore() {
  const {documents, more} = await call('Find', {...asked, skip: byId('documents').children.length});
  byId('documents').append(...documents.map(documentItem));
  show(byId('find-result'), `${more ? 'The first ' : ''}${plural(byId('documents').children.length, 'document')}`);
  byId('more').hidden = !more;
}

function stageText(stage) {
  const work = [Number(stage.entries) > 0 && plural(stage.entries, 'key'), Number(stage.documents) > 0 && plural(stage.documents, 'document')];
  const own = [stage.name, stage.index, work.some(Boolean) && `(${work.filter(Boolean).join(', ')})`].filter(Boolean).join(' ');
  return stage.inputs.length === 0 ? own : `${stage.inputs.map(stageText).join(' + ')} → ${own}`;
}

async function explain() {
  const {matches, shards} = await call('Explain', {collection: asked.collection, find: asked});
  show(byId('find-result'), `Matches: ${count(matches)}`);
  show(byId('documents'), shards.flatMap(({shard, chosen}) =>
    chosen.map((stage) => element('li', {}, element('div', {}, stored(`${shard}: ${stageText(stage)}`))))));
}

async function showingErrors(work) {
  show(byId('find-result'), 'Searching…');
  byId('more').hidden = true;
  try {
    await work();
  } catch (error) {
    show(byId('find-result'), element('span', {class: 'error'}, stored(error.message)));
  }
}

byId('find').addEventListener('submit', (event) => {
  event.preventDefault();
  const {collection, filter, sort} = event.target.elements;
  show(byId('documents'));
  showingErrors(() => {
    asked = {collection: collection.value, format: 'EXTENDED_JSON', filter: bytesOf(toExtendedJson(filter.value, 'filter')),
      sort: bytesOf(toExtendedJson(sort.value, 'sort'))};
    return event.submitter?.name === 'explain' ? explain() : showMore();
  });
});

byId('more').addEventListener('click', () => showingErrors(showMore));
