/**
 * The invariants of the coordinator's state and of its steps. The simulator checks both after every
 * step. Each function returns a description of the violation, or undefined.
 */
import { type JobContext, phaseOf } from './job-state.js';
import type { LiveAttempt, TaskContext, TaskState } from './task.js';

/** Duplicates `LIVE_ATTEMPTS_MAX` on purpose, so that a wrong value there is detected. */
const LIVE_ATTEMPTS_ALLOWED = 2;

/** The coordinator's snapshot as the host sees it. */
export interface JobSnapshot {
  readonly value: unknown;
  readonly context: JobContext;
}

/** Checks one state. */
export function checkState({ value, context }: JobSnapshot): string | undefined {
  return (
    checkCounts(context) ??
    checkPhase(pathOf(value), context) ??
    firstOf(context.maps, (task) => checkTask(task, context)) ??
    firstOf(context.reduces, (task) => checkTask(task, context)) ??
    checkWorkers(context) ??
    checkGone(context) ??
    checkAccounts(context)
  );
}

/** Checks one step. */
export function checkDelta(before: JobSnapshot, after: JobSnapshot): string | undefined {
  const [a, b] = [before.context, after.context];
  return (
    checkOrder(pathOf(before.value), pathOf(after.value), a, b) ??
    checkTally(a, b) ??
    checkRaces(a, b) ??
    firstOf(b.maps, (task, i) => checkTaskDelta(a.maps[i], task, a, b)) ??
    firstOf(b.reduces, (task, i) => checkTaskDelta(a.reduces[i], task, a, b))
  );
}

function firstOf<T>(
  items: readonly T[],
  check: (item: T, index: number) => string | undefined,
): string | undefined {
  for (const [index, item] of items.entries()) {
    const wrong = check(item, index);
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/** Converts `{ working: 'mapping' }` to `working.mapping`. */
function pathOf(value: unknown): string {
  if (typeof value === 'string') return value;
  const [[parent, child] = ['', '']] = Object.entries(value as Record<string, string>);
  return `${parent}.${child}`;
}

/** Each finished task is counted exactly once. */
function checkCounts(context: JobContext): string | undefined {
  const done = (tasks: readonly TaskState[]) => tasks.filter((it) => it.value === 'done').length;
  if (done(context.maps) !== context.mapsDone) {
    return `mapsDone is ${context.mapsDone}, but ${done(context.maps)} maps are done`;
  }
  if (done(context.reduces) !== context.reducesDone) {
    return `reducesDone is ${context.reducesDone}, but ${done(context.reduces)} reduces are done`;
  }
  return undefined;
}

const PHASE_STATES = {
  map: 'working.mapping',
  reduce: 'working.reducing',
  commit: 'working.committing',
};

/** The chart's state matches the phase that the task counts imply. */
function checkPhase(path: string, context: JobContext): string | undefined {
  if (path.startsWith('ended.')) {
    if (path === `ended.${context.ended}`) return undefined;
    return `the chart is in ${path} and the outcome is ${context.ended}`;
  }
  if (context.ended !== null || context.failure !== null)
    return `the job has ended but is still in ${path}`;
  const expected = PHASE_STATES[phaseOf(context)];
  return path === expected ? undefined : `the chart is in ${path} instead of ${expected}`;
}

function nameOf({ context }: TaskState): string {
  return `${context.kind} ${context.index}`;
}

function checkTask(task: TaskState, job: JobContext): string | undefined {
  const { live, winner, failuresCount, limits, attemptsCount } = task.context;
  const name = nameOf(task);
  if (live.length > LIVE_ATTEMPTS_ALLOWED) return `${name} has ${live.length} live attempts`;
  if (new Set(live.map((it) => it.id)).size < live.length) return `${name} has one attempt twice`;
  if (live.length > 0 && task.value !== 'running') {
    return `${name} is ${task.value} with live attempts`;
  }
  if (live.length === 0 && task.value === 'running') return `${name} runs without an attempt`;
  if ((winner !== null) !== (task.value === 'done'))
    return `the winner of ${name} does not match its state ${task.value}`;
  if (live.length > attemptsCount) return `${name} has attempts that were never assigned`;
  if (task.value !== 'failed' && failuresCount >= limits.maxAttempts) {
    return `${name} has failed ${failuresCount} times but is still being retried`;
  }
  return winner === null ? undefined : checkWinner(task, job);
}

function checkWinner(task: TaskState, job: JobContext): string | undefined {
  const { kind, winner, index } = task.context;
  const name = nameOf(task);
  if (kind === 'reduce') {
    if (winner?.epoch !== job.epoch) return `${name} used map output from another epoch`;
    return winner.files[0]?.partition === index ? undefined : `${name} has the wrong partition`;
  }
  const partitions = winner?.files.map((file) => file.partition).join();
  const all = job.reduces.map((reduce) => reduce.context.index).join();
  return partitions === all ? undefined : `${name} does not have a file for each partition`;
}

/** A dead incarnation has no attempt and no parked request. */
function checkGone(context: JobContext): string | undefined {
  const ghost = Object.entries(context.workers).find(
    ([, { isGone, attempt, parked }]) => isGone && (attempt !== null || parked !== null),
  );
  return ghost === undefined ? undefined : `dead worker ${ghost[0]} is busy or parked`;
}

/**
 * Each live attempt belongs to the current incarnation of a worker, and no worker has more than one
 * live attempt.
 */
function checkWorkers(context: JobContext): string | undefined {
  const seen = new Set<string>();
  return firstOf([...context.maps, ...context.reduces], (task) =>
    firstOf(task.context.live, (attempt) => {
      const record = context.workers[attempt.worker];
      if (seen.has(attempt.worker)) return `worker ${attempt.worker} has two live attempts`;
      seen.add(attempt.worker);
      const isOnRecord =
        record?.attempt === attempt.id && record.incarnation === attempt.incarnation;
      return isOnRecord ? undefined : `${attempt.id} is not assigned to ${attempt.worker}`;
    }),
  );
}

/** Each attempt is counted once when it is assigned, and once more if it has to be retried. */
function checkAccounts({ maps, reduces, tally }: JobContext): string | undefined {
  let [attempts, backups, retries] = [0, 0, 0];
  for (const { context } of [...maps, ...reduces]) {
    attempts += context.attemptsCount;
    backups += context.backupsCount;
    retries += context.retriesCount;
    const { live } = context;
    const wrong = live.find((it) => it.startedAt > it.progressAt || it.progressAt > it.heardAt);
    if (wrong !== undefined) return `the timestamps of ${wrong.id} are out of order`;
  }
  if (attempts !== tally.attempts) return `${attempts} attempts, ${tally.attempts} in the tally`;
  const second = tally.reissues + tally.backups;
  if (backups !== second) return `${backups} second attempts, ${second} in the tally`;
  const lost = tally.failures + tally.silences + tally.revocations;
  return retries === lost ? undefined : `${retries} attempts lost, ${lost} in the tally`;
}

/** When a task with two attempts finishes, the tally records whether the backup won. */
function checkRaces(before: JobContext, after: JobContext): string | undefined {
  let [won, lost] = [0, 0];
  for (const kind of ['maps', 'reduces'] as const) {
    for (const [at, { context }] of after[kind].entries()) {
      const was = before[kind][at]?.context;
      if (was === undefined || context.winner === null || context.winner === was.winner) continue;
      const { id } = context.winner;
      won += was.live.filter((it) => it.isBackup && it.id === id).length;
      lost += was.live.filter((it) => it.isBackup && it.id !== id).length;
    }
  }
  const isRight =
    after.tally.backupsWon - before.tally.backupsWon === won &&
    after.tally.backupsLost - before.tally.backupsLost === lost;
  return isRight ? undefined : `the tally misses ${won} won or ${lost} lost backups`;
}

/**
 * Phases advance in order. A job returns to an earlier phase only if map output is lost, and a job
 * that has ended never resumes.
 */
function checkOrder(
  from: string,
  to: string,
  before: JobContext,
  after: JobContext,
): string | undefined {
  if (from === to) return undefined;
  if (from.startsWith('ended.')) return `the job changed state after it ended: ${from} to ${to}`;
  const isBack = to === 'working.mapping' || from === 'working.committing';
  if (to.startsWith('working.') && isBack && after.tally.mapsLost === before.tally.mapsLost) {
    return `the job went from ${from} back to ${to} though no map was lost`;
  }
  if (to === 'ended.succeeded' && from !== 'working.committing') return `${from} led to success`;
  return undefined;
}

function checkTally(before: JobContext, after: JobContext): string | undefined {
  const shrank = (Object.keys(before.tally) as (keyof JobContext['tally'])[]).find(
    (name) => after.tally[name] < before.tally[name],
  );
  return shrank === undefined ? undefined : `the tally of ${shrank} went down`;
}

function checkTaskDelta(
  before: TaskState | undefined,
  after: TaskState,
  jobBefore: JobContext,
  job: JobContext,
): string | undefined {
  if (before === undefined || before === after) return undefined;
  const [was, is] = [before.context, after.context];
  const name = nameOf(after);
  if (is.attemptsCount < was.attemptsCount) return `the attempt count of ${name} went down`;
  if (was.winner !== null && is.winner !== was.winner) {
    const isAllowed = is.kind === 'map' ? is.lost === was.winner : job.epoch > jobBefore.epoch;
    if (!isAllowed) return `${name} was won by ${was.winner.id} and then again`;
  }
  const known = new Set(was.live.map((attempt) => attempt.id));
  return firstOf(
    is.live.filter((attempt) => !known.has(attempt.id)),
    (attempt) => checkGiven(is, attempt, job),
  );
}

/** Checks an attempt that was assigned in this step. */
function checkGiven(
  { kind, live }: TaskContext,
  attempt: LiveAttempt,
  job: JobContext,
): string | undefined {
  if (kind === 'reduce' && job.mapsDone < job.maps.length) {
    return `${attempt.id} was assigned while a map was not done`;
  }
  const tasks = kind === 'map' ? job.maps : job.reduces;
  if (attempt.isBackup && tasks.some((task) => task.value === 'idle')) {
    return `${attempt.id} was assigned as a backup while a task was idle`;
  }
  const isSameWorker = live.some((it) => it !== attempt && it.worker === attempt.worker);
  return isSameWorker ? `${attempt.id} and the other attempt share a worker` : undefined;
}
