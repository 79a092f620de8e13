// The table of long work, with the buttons that steer it.
import {call} from './api.js';
import {byId, duration, element, show, stored, table} from './elements.js';

const SHOWN_ENDED = 10;
const ENDS = ['DONE', 'UNDONE', 'FAILED'];
const WISHES = {'Pause': 'PAUSE_JOB', 'Resume': 'RESUME_JOB', 'Cancel': 'CANCEL_JOB', 'Roll back': 'ROLL_BACK_JOB', 'Finish': 'FINISH_JOB'};
const RESHARDING_WISHES = {Pause: 'STOP_RESHARDING', Resume: 'RESUME_RESHARDING', Cancel: 'CANCEL_RESHARDING'};

let known = [];

const words = (name) => name.toLowerCase().replace('_', ' ');

function stateOf({kind, state, isFailing}) {
  if (isFailing) return 'failing';
  const isMove = kind === 'SHARD_MOVE';
  if (state === 'UNDOING') return isMove ? 'rolling back' : 'cancelling';
  if (state === 'UNDONE') return isMove ? 'rolled back' : 'cancelled';
  return words(state);
}

function verbsOf({kind, state, archive}) {
  if (state === 'REVERSIBLE') return ['Finish', 'Roll back'];
  if (state !== 'RUNNING' && state !== 'PAUSED') return [];
  const end = kind === 'SHARD_MOVE' ? 'Roll back' : 'Cancel';
  const canPause = kind !== 'BACKUP' || archive.schedule;
  return canPause ? [state === 'PAUSED' ? 'Resume' : 'Pause', end] : [end];
}

// Each kind keeps its own request, and so the right that this needs.
function requestFor({id, kind, shard, collection, index}, verb) {
  const pauses = verb === 'Pause' || verb === 'Resume';
  if (kind === 'INDEX_BUILD' && !pauses) return ['DropIndex', {collection, name: index}];
  if (kind === 'RESHARDING') return ['SteerResharding', {name: collection, wish: RESHARDING_WISHES[verb]}];
  if (kind === 'DRAIN' && !pauses) return ['DrainShards', {shards: [shard], cancel: true}];
  if (kind !== 'CHUNK_MOVE') return ['SteerJob', {id, wish: WISHES[verb]}];
  if (pauses) return ['PauseMigration', {id, resume: verb === 'Resume'}];
  return verb === 'Cancel' ? ['AbortMigration', {id}] : ['DecideMigration', {id, decision: verb === 'Finish' ? 'FINISH' : 'ROLLBACK'}];
}

function jobRow(job, maySteer) {
  const hasBar = !ENDS.includes(job.state) && job.kind !== 'BACKUP' && job.kind !== 'RESTORE';
  const bar = hasBar ? [element('progress', {'max': 1, 'value': job.done, 'aria-label': 'done'}), ' '] : [];
  const left = job.secondsLeft > 0 ? duration(1000 * Math.ceil(job.secondsLeft)) : '';
  const buttons = (maySteer ? verbsOf(job) : []).flatMap((verb) => [
    element('button', {'type': 'button', 'data-key': `${verb} ${job.id}`, 'data-job': job.id, 'aria-label': `${verb} job ${job.id}`}, verb), ' ']);
  const isAlarming = job.isFailing || job.pausedItself || job.state === 'FAILED';
  return [stored(job.id), words(job.kind), stored(job.subject), stateOf(job),
    [...bar, stored(job.progress), element('span', {class: isAlarming ? 'advice error' : 'advice'}, stored(job.reason))],
    left && job.state === 'REVERSIBLE' ? `${left} of its window` : left, buttons];
}

export function showJobs(jobs, maySteer) {
  // The table of moves has the chunks that have arrived.
  const ended = jobs.filter((job) => ENDS.includes(job.state) && job.kind !== 'CHUNK_MOVE');
  known = [...jobs.filter((job) => !ENDS.includes(job.state)), ...ended.slice(-SHOWN_ENDED).toReversed()];
  show(byId('job-list'), table(['Job', 'Kind', 'Subject', 'State', 'Progress', 'Left', 'Action'],
    known.map((job) => jobRow(job, maySteer)), 'No job is running.'));
}

byId('job-list').addEventListener('click', async ({target}) => {
  const job = known.find(({id}) => id === target.dataset.job);
  const verb = target.textContent;
  if (!job || (verb !== 'Pause' && verb !== 'Resume' && !confirm(`${verb} job ${job.id} (${words(job.kind)} ${job.subject})?`))) return;
  show(byId('job-result'));
  await call(...requestFor(job, verb)).catch((error) => show(byId('job-result'), stored(error.message)));
});
