// The charts of the cluster's requests. Marks at the top are moves.
import {byId, count, duration, element, plural, show} from './elements.js';

const WIDTH = 1000;

function drawn(tag, attributes, ...children) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

const clock = (ms) => `${new Date(ms).toISOString().slice(11, 16)} UTC`;

// A step without requests has no sample.
function stepsOf(load, from) {
  const stepMs = Number(load.stepMs);
  const samples = new Map(load.samples.map((sample) => [Number(sample.beganMs), sample]));
  const steps = [];
  for (let ms = Math.max(from, Number(load.sinceMs)); ms < Number(load.untilMs); ms += stepMs) {
    const sample = samples.get(ms) ?? {};
    const rate = (name) => 1000 * Number(sample[name] ?? 0) / stepMs;
    steps.push({ms: ms + stepMs, reads: rate('reads'), writes: rate('writes'), errors: rate('errors'), refused: rate('refused'),
      p99: sample.p99Ms ?? 0, median: sample.p50Ms ?? 0});
  }
  return steps;
}

function chart({steps, moves, from, until}, names, format, unit) {
  const x = (ms) => WIDTH * (Math.min(until, Math.max(from, ms)) - from) / (until - from);
  const peak = Math.max(0, ...steps.flatMap((step) => names.map((name) => step[name])));
  const stripes = moves.map((move) => {
    const left = Math.min(x(Number(move.createdMs)), WIDTH - 4);
    return drawn('rect', {x: left, width: Math.max(4, x(Number(move.finishedMs) || until) - left), y: 0, height: 6},
      drawn('title', {}, `move ${move.id} to ${move.target}`));
  });
  const lines = names.map((name, i) => drawn('polyline', {class: `series-${i}`,
    points: steps.map((step) => `${x(step.ms).toFixed(1)},${(98 - 88 * step[name] / (peak || 1)).toFixed(1)}`).join(' ')}));
  const caption = names.flatMap((name, i) => [i > 0 ? ', ' : '',
    element('strong', {class: `series-${i}`}, format(steps.at(-1)?.[name] ?? 0)), ` ${name}`]);
  return element('figure', {}, element('figcaption', {}, caption, unit),
    drawn('svg', {'viewBox': `0 0 ${WIDTH} 100`, 'preserveAspectRatio': 'none', 'aria-hidden': 'true'}, ...stripes, ...lines),
    element('p', {class: 'axis hint'}, [clock(from), `peak ${format(peak)}`, clock(until)].map((text) => element('span', {}, text))));
}

export function showLoad(load, migrations) {
  const until = Number(load.untilMs);
  const from = until - Number(byId('span').value);
  const moves = migrations.filter((move) => (Number(move.finishedMs) || Infinity) >= from);
  const data = {steps: stepsOf(load, from), moves, from, until};
  const few = (rate) => (rate > 0 && rate < 10 ? rate.toFixed(1) : count(rate));
  show(byId('charts'), chart(data, ['reads', 'writes'], few, ' per second'), chart(data, ['p99', 'median'], duration, ''),
    chart(data, ['errors', 'refused'], few, ' per second'),
    element('p', {class: 'hint wide'}, moves.length === 0 ? 'No chunk has moved in this time.' : `Marked at the top: ${plural(moves.length, 'move')}.`));
}
