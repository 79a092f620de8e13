// The state of the cluster in sentences, and the charts of this proxy's requests.
import {byId, bytes, count, duration, element, plural, show} from './elements.js';

// For problems whose sentence does not say what to do.
const ADVICE = [
  [/^metadata node .* does not answer/, 'Start its process. If its machine is gone: terrane metadata replace.'],
  [/^no further/, 'Bring the missing ones back before you stop or upgrade anything.'],
  [/^replica .* has not been heard of/, 'Start its process. If its machine is gone: terrane shard replica replace.'],
  [/^shard .* has been silent/, 'Start its replicas. If most of them are lost for good: terrane shard recover.'],
  [/^replica .* waits/, 'The log of that replica says more.'],
  [/^migration /, 'Wait, or abort the move below; its chunk then stays where it is.'],
  [/is not usable yet/, 'Start the shards that do not answer.'],
  [/^no shard has registered/, 'Start a shard with the addresses of this metadata service.'],
];
const SAMPLES = 120;
const SVG = 'http://www.w3.org/2000/svg';

const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;

export function showHealth(status) {
  const state = status.problems.length === 0
    ? element('strong', {class: 'good'}, 'Healthy')
    : element('strong', {class: 'error'}, plural(status.problems.length, 'problem'));
  const answering = status.metadata.filter((node) => node.reachable).length;
  show(byId('summary'), state, `: ${plural(status.shards.length, 'shard')}, ${plural(status.chunks, 'chunk')}, ` +
    `${plural(status.documents, 'document')}, ${bytes(status.bytes)}. ` +
    `Metadata nodes that answer: ${answering} of ${status.metadata.length}.`);
  const problems = status.problems.map((problem) => element('li', {}, element('span', {class: 'error'}, sentence(problem)),
    element('span', {class: 'advice'}, ADVICE.find(([pattern]) => pattern.test(problem))?.[1] ?? '')));
  show(byId('problems'), problems, status.open.map((door) => element('li', {class: 'open'}, sentence(door))));
}

// In milliseconds. Assumes that the requests of a bucket are spread evenly over it.
function percentile(counts, bounds, share) {
  let rank = share * counts.reduce((a, b) => a + b, 0);
  for (const [i, bound] of bounds.entries()) {
    const lower = i === 0 ? 0 : bounds[i - 1];
    if (counts[i] > 0 && rank <= counts[i]) return 1000 * (lower + (bound - lower) * rank / counts[i]);
    rank -= counts[i];
  }
  return rank > 0 ? 1000 * bounds.at(-1) : 0;
}

function chart(caption, values, format) {
  const peak = Math.max(...values);
  const line = document.createElementNS(SVG, 'polyline');
  const point = (value, i) => `${SAMPLES - values.length + i},${(98 - 94 * value / (peak || 1)).toFixed(1)}`;
  line.setAttribute('points', values.map(point).join(' '));
  const picture = document.createElementNS(SVG, 'svg');
  picture.setAttribute('viewBox', `0 0 ${SAMPLES} 100`);
  picture.setAttribute('preserveAspectRatio', 'none');
  picture.setAttribute('aria-hidden', 'true');
  picture.append(line);
  return element('figure', {}, element('figcaption', {}, caption), picture, element('p', {class: 'hint'}, `peak ${format(peak)}`));
}

const samples = [];
let before = null;

export function showLoad(load) {
  const now = {...load, time: performance.now()};
  const last = before ?? now;
  before = now;
  // The counts begin again when the proxy does.
  const counts = now.counts.map((value, i) => Math.max(0, value - last.counts[i]));
  const seconds = (now.time - last.time) / 1000 || 1;
  samples.push({rate: counts.reduce((a, b) => a + b, 0) / seconds, p99: percentile(counts, now.bounds, 0.99)});
  samples.splice(0, samples.length - SAMPLES);
  const {rate, p99} = samples.at(-1);
  const refused = now.overloaded > last.overloaded
    ? element('span', {class: 'error'}, `; overloaded: ${count((now.overloaded - last.overloaded) / seconds)} refused`) : '';
  const median = duration(percentile(counts, now.bounds, 0.5));
  show(byId('charts'),
    chart([element('strong', {}, count(rate)), ' per second', refused], samples.map((sample) => sample.rate), count),
    chart([element('strong', {}, duration(p99)), ` p99, median ${median}`], samples.map((sample) => sample.p99), duration));
}
