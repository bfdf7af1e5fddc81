/**
 * S48: every attempt starts and ends for a valid reason (MapReduce §3.3, §3.6). No worker idles
 * while a task needs one, and no task gets an unnecessary backup attempt. Work is discarded only if
 * it is lost, late or obsolete. A task is charged only for its own failures.
 */
import type { AttemptFailure } from '../../../../../machines/mapreduce/job-spec.js';
import type { JobContext } from '../../../../../machines/mapreduce/job-state.js';
import type {
  LiveAttempt,
  TaskContext,
  TaskState,
} from '../../../../../machines/mapreduce/task.js';
import { attemptOf, counted, type JobStep, tasksOf, workerOf } from './step.js';

/** Stated here again, so that a slip in the machine's own constants is seen. */
const SLOW_MEDIANS = 2;
const BACKUP_TENTHS = 6;
const DEATHS_ALLOWED = 3;
const LOOKS_PER_TIMEOUT = 20;

export function checkAttempts(step: JobStep): string | undefined {
  if (step.was.ended !== null) return undefined;
  let wrong = checkServed(step) ?? checkProgress(step) ?? checkEpoch(step) ?? checkClocks(step);
  const before = tasksOf(step.was);
  for (const [at, task] of tasksOf(step.is).entries()) {
    const was = (before[at] as TaskState).context;
    if (before[at] === task) continue;
    if (was === task.context) wrong ??= `${was.kind} ${was.index} is as it was, and is copied`;
    wrong ??=
      checkEnded(step, was, task) ??
      checkBegun(step, was, task.context) ??
      checkBlame(step, was, task.context) ??
      checkReason(step, task);
  }
  return wrong && `S48: ${wrong}`;
}

/** Whether the first attempt at a task is overdue, or so slow that another would be done sooner. */
export function needsSecond(
  job: JobContext,
  { kind, index, live }: TaskContext,
  now: number,
): boolean {
  const { progressAt, startedAt, progress } = live[0] as LiveAttempt;
  const { taskTimeoutMicros } = job.spec;
  if (now - progressAt >= taskTimeoutMicros) return true;
  const took = (kind === 'map' ? job.maps : job.reduces)
    .flatMap(({ context }) => context.winner?.durationMicros ?? [])
    .sort((a, b) => a - b);
  const median = took[(took.length - 1) >> 1];
  const elapsed = now - startedAt;
  if (median === undefined || elapsed <= SLOW_MEDIANS * median) return false;
  if (elapsed >= Math.trunc((taskTimeoutMicros * BACKUP_TENTHS) / 10)) return true;
  const inputs =
    kind === 'map' ? [job.plan[index]] : job.maps.map((it) => it.context.winner?.files[index]);
  const left = inputs.reduce((sum, it) => sum + (it?.bytes ?? 0), -progress.bytes);
  return progress.bytes > 0 && Math.trunc((elapsed * left) / progress.bytes) > median;
}

function checkServed({ event, was, is }: JobStep): string | undefined {
  const hasLooked =
    event.type === 'sweepDue' || (is.workers !== was.workers && event.type !== 'progressReported');
  if (!hasLooked || is.ended !== null) return undefined;
  if (!Object.values(is.workers).some(({ parked }) => parked)) return undefined;
  const needy = (is.mapsDone < is.maps.length ? is.maps : is.reduces).find(({ value, context }) => {
    return value === 'idle' || (context.live.length === 1 && needsSecond(is, context, event.now));
  })?.context;
  return needy && `${needy.kind} ${needy.index} needs a worker, and one waits`;
}

function checkBegun(
  { event, is: job }: JobStep,
  was: TaskContext,
  is: TaskContext,
): string | undefined {
  const second = is.live[1];
  if (second === undefined || is.attemptsCount === was.attemptsCount) return undefined;
  return needsSecond(job, is, event.now) ? undefined : `nothing calls for ${second.id}`;
}

function checkEnded(
  step: JobStep,
  was: TaskContext,
  { value, context: is }: TaskState,
): string | undefined {
  const { event } = step;
  if (is.lastFailure?.kind === 'badInput' && value !== 'failed') return 'bad input is tried again';
  if (is.winner !== null && was.winner === null) {
    const { id, durationMicros } = is.winner;
    const startedAt = was.live.find((it) => it.id === id)?.startedAt;
    return startedAt === event.now - durationMicros ? undefined : `${id} took ${durationMicros} µs`;
  }
  const isVoid = is.kind === 'reduce' && step.is.epoch > step.was.epoch;
  if (isVoid || value === 'failed' || event.type === 'sweepDue') return undefined;
  const caller = workerOf(event);
  const hasLetGo = event.type === 'taskAsked' || event.type === 'workerLost';
  const robbed = was.live.find(({ id, worker, incarnation }) => {
    if (is.live.some((it) => it.id === id)) return false;
    return worker !== caller?.worker || (incarnation === caller.incarnation && !hasLetGo);
  });
  return robbed && `${robbed.id} was ended by ${event.type}`;
}

/** What this step has to hold against a task. */
function failuresOf(
  { event, was: job }: JobStep,
  was: TaskContext,
): readonly Pick<AttemptFailure, 'record'>[] {
  const timeout = job.spec.taskTimeoutMicros;
  if (event.type === 'sweepDue') {
    // Nobody knows whether the attempt of a silent worker hangs.
    return was.live
      .filter((it) => event.now - it.progressAt >= 2 * timeout && event.now - it.heardAt < timeout)
      .map(({ progress }) => progress);
  }
  if (event.type !== 'taskAsked' || event.call.previous?.type !== 'failed') return [];
  const { attempt, failure } = event.call.previous;
  if (attemptOf(job, event.call)?.id !== attempt) return [];
  const isLost = was.winner !== null && was.winner.id === failure.lostMap;
  if (failure.kind === 'inputLost') return isLost ? [failure] : [];
  return was.live.some(({ id }) => id === attempt) ? [failure] : [];
}

/** What a record has caused is forgiven when it is skipped (MapReduce §4.6). */
function checkBlame(step: JobStep, was: TaskContext, is: TaskContext): string | undefined {
  const keyOf = (record: AttemptFailure['record']) => `${record?.input}:${record?.offset}`;
  const skipped = new Set(was.skip.map(keyOf));
  const deaths = new Map(was.deaths.map(({ record, count }) => [keyOf(record), count]));
  const { skipBadRecords, splittable } = step.is.spec;
  let count = was.failuresCount;
  for (const { record } of failuresOf(step, was)) {
    const key = keyOf(record);
    if (skipped.has(key)) continue;
    count++;
    if (record === undefined || !skipBadRecords || !splittable) continue;
    deaths.set(key, 1 + (deaths.get(key) ?? 0));
    if (deaths.get(key) !== DEATHS_ALLOWED) continue;
    deaths.delete(key);
    skipped.add(key);
    count -= DEATHS_ALLOWED;
  }
  const isRight =
    is.failuresCount === count &&
    is.skip.length === skipped.size &&
    is.deaths.length === deaths.size &&
    is.deaths.every((it) => deaths.get(keyOf(it.record)) === it.count);
  if (isRight) return undefined;
  return `${is.kind} ${is.index} should have ${count} failures, and skip [${[...skipped]}]`;
}

/** Whoever reads why a job has failed learns which task it was, of what input, and how often. */
function checkReason({ was, is }: JobStep, { value, context }: TaskState): string | undefined {
  const { kind, index, lastFailure: cause, failuresCount: count } = context;
  if (value !== 'failed' || was.failure !== null) return undefined;
  if (cause === null || is.failure === null) return `${kind} ${index} fails, and nobody says why`;
  // Two may fail in one step.
  if (is.failure.cause !== cause) return undefined;
  const [first, ...more] = new Set(is.plan[index]?.splits.map(({ file }) => file));
  const files = cause.file ?? (more.length > 0 ? `${first} and ${more.length} more` : first);
  const task = kind === 'map' ? `map task ${index} (${files})` : `reduce task ${index}`;
  const { message } = is.failure;
  const isRight =
    message.startsWith(`${task} failed${count === 1 ? '' : ` ${count} times`}: ${cause.message}`) &&
    message.includes('--task-timeout') === (cause.kind === 'timeout');
  return isRight ? undefined : `${task} has failed ${count} times, and the job says '${message}'`;
}

/** The time-out counts anew when an attempt has come further, and only then. */
function checkProgress({ event, was, is }: JobStep): string | undefined {
  if (event.type !== 'progressReported') return undefined;
  const { call, now } = event;
  const [before, after] = [attemptOf(was, call), attemptOf(is, call)];
  if (before?.id !== call.attempt || after === undefined) return undefined;
  const counts = ['bytes', 'records', 'pairs'] as const;
  // While its thread starts, and once it has, it cannot have done anything.
  const isStart = call.progress.isStarting === true || before.progress.isStarting === true;
  const isFurther = isStart
    ? counts.every((it) => before.progress[it] === 0) && before.progress.record === undefined
    : counts.some((it) => call.progress[it] > before.progress[it]);
  const known = isFurther ? call.progress : before.progress;
  // With the same counts only the record in hand may have gone on.
  const isSame = counts.every((it) => call.progress[it] === known[it]);
  const told = isSame ? call.progress.record : undefined;
  const record = placeOf(told) > placeOf(known.record) ? told : known.record;
  const isRight =
    placeOf(after.progress.record) === placeOf(record) &&
    after.heardAt === now &&
    after.progressAt === (isFurther ? now : before.progressAt) &&
    counts.every((it) => after.progress[it] === known[it]);
  return isRight ? undefined : `${after.id} tells its progress, and something else is noted`;
}

/** No input of a run has a gigabyte. */
function placeOf(record: AttemptFailure['record']): number {
  return record === undefined ? -1 : record.input * 2 ** 30 + record.offset;
}

/** Reduces begin anew if a map has made something else than before, and only then (K5). */
function checkEpoch(step: JobStep): string | undefined {
  const { was, is } = step;
  const contentOf = (it: TaskContext['winner']) => {
    return it?.files.map(({ bytes, records, checksum }) => [bytes, records, checksum]).join();
  };
  const isOther = is.maps.some(({ context: { winner, lost } }, at) => {
    const isNew = winner !== null && was.maps[at]?.context.winner === null;
    return isNew && lost !== null && contentOf(winner) !== contentOf(lost);
  });
  const lost = is.maps.filter(({ context }, at) => context.lost !== was.maps[at]?.context.lost);
  if (counted(step, 'mapsLost') !== lost.length) return 'lost maps miscounted';
  if (is.epoch !== was.epoch + Number(isOther)) return `generation ${is.epoch} after ${was.epoch}`;
  const begun = isOther ? was.reduces.filter(({ value }) => value !== 'idle').length : 0;
  return counted(step, 'reducesReset') === begun ? undefined : `${begun} reduces are void`;
}

function phaseOf({ ended, maps, reduces, mapsDone, reducesDone }: JobContext) {
  if (ended !== null) return undefined;
  if (mapsDone < maps.length) return 'map';
  return reducesDone < reduces.length ? 'reduce' : 'commit';
}

/** A phase that ends is given the time since it began; a job that ends looks for nothing more. */
function checkClocks({ event, was, is, effects }: JobStep): string | undefined {
  const rarest = is.spec.taskTimeoutMicros / LOOKS_PER_TIMEOUT;
  const isLazy = effects.some((it) => it.type === 'setTimer' && it.delayMicros > rarest);
  if (isLazy) return 'it looks too seldom for what is late';
  const from = phaseOf(was);
  const to = phaseOf(is);
  if (from === undefined || from === to) return undefined;
  const spent = is.wallMicros[from] - was.wallMicros[from];
  if (spent !== event.now - was.phaseSince) return `the phase '${from}' is given ${spent} µs`;
  if (to !== undefined) return is.phaseSince === event.now ? undefined : `'${to}' has no beginning`;
  return effects.some(({ type }) => type === 'cancelTimer')
    ? undefined
    : 'a timer outlives the job';
}
