/**
 * Encodes MapReduce's messages as positional arrays. Frequent nested values (result files and
 * progress) are positional too. Decoders validate the fields that the machines rely on and throw
 * otherwise. The actor then logs and drops the message.
 */
import type {
  Assignment,
  AttemptFailure,
  CounterName,
  JobSpec,
  MapTask,
  NamedCounts,
  RecordId,
  ReduceInput,
  ResultFile,
  SkippedRecords,
} from '../../machines/mapreduce/job-spec.js';
import type {
  ClientNews,
  JobStatusResult,
  NextTask,
  NextTaskResult,
  Report,
  TaskProgress,
  TaskProgressResult,
  WorkerConfigResult,
  WorkerId,
  WorkerTimings,
} from '../../machines/mapreduce/messages.js';
import { array, count, MalformedMessage, text, unpack } from '../codec/fields.js';
import { type Encodable, encode } from '../codec/positional.js';
import type { Envelope, LoggerPort } from '../ports.js';

export { MalformedMessage };

/** A flat object as an array, in the order of `checks`. Each function validates one field. */
function row<T>(checks: { readonly [Name in keyof T]: (value: unknown) => T[Name] }) {
  const names = Object.keys(checks) as (keyof T)[];
  return {
    pack: (value: T) => names.map((name) => value[name] as Encodable),
    read: (value: unknown): T => {
      const items = array(value, names.length);
      return Object.fromEntries(names.map((name, at) => [name, checks[name](items[at])])) as T;
    },
  };
}

const WORKER_ID = row<WorkerId>({ worker: text, incarnation: count });
const FILE = row<ResultFile>({
  partition: count,
  path: text,
  offset: count,
  bytes: count,
  records: count,
  checksum: count,
});
const COUNTERS = row<Record<CounterName, number>>({
  bytesIn: count,
  recordsIn: count,
  pairsOut: count,
  bytesOut: count,
  spills: count,
  cpuMicros: count,
});
const NEXT_TASK = row<NextTask>({
  worker: text,
  incarnation: count,
  sequence: count,
  previous: (it) => (it === null ? null : toReport(it)),
});
const REDUCE_INPUT = row<ReduceInput>({ map: count, attempt: text, file: FILE.read });
const RECORD = row<RecordId>({ input: count, offset: count });

/**
 * Decodes a message into events. A malformed message is logged and yields no events. Any other
 * error from `decodeEvents` propagates.
 */
export function eventsOfMessage<E>(
  envelope: Envelope,
  logger: LoggerPort,
  decodeEvents: (envelope: Envelope) => readonly E[],
): readonly E[] {
  try {
    return decodeEvents(envelope);
  } catch (error) {
    if (!(error instanceof MalformedMessage)) throw error;
    const { from, kind } = envelope;
    logger.log('warn', `dropped a '${kind}' from '${from}': ${error.message}`);
    return [];
  }
}

/** The payload of `workerConfig` and of `workerLost`. */
export function encodeWorkerId(id: WorkerId): Uint8Array {
  return encode(WORKER_ID.pack(id));
}

export function decodeWorkerId(bytes: Uint8Array): WorkerId {
  return WORKER_ID.read(unpack(bytes));
}

export function encodeWorkerConfigResult(result: WorkerConfigResult): Uint8Array {
  return encode([plain(result.spec), plain(result.timings)]);
}

export function decodeWorkerConfigResult(bytes: Uint8Array): WorkerConfigResult {
  const [spec, timings] = array(unpack(bytes), 2);
  return { spec: object<JobSpec>(spec), timings: object<WorkerTimings>(timings) };
}

export function encodeNextTask(call: NextTask): Uint8Array {
  const { worker, incarnation, sequence, previous } = call;
  return encode([worker, incarnation, sequence, previous === null ? null : fromReport(previous)]);
}

export function decodeNextTask(bytes: Uint8Array): NextTask {
  return NEXT_TASK.read(unpack(bytes));
}

function fromReport(report: Report): Encodable {
  if (report.type === 'failed') return ['failed', report.attempt, plain(report.failure)];
  const { attempt, files, counters } = report;
  const { skipped, named } = counters;
  // The optional fields come last, and are left out if none is present.
  const fields = [skipped ? plain(skipped) : null, named ?? null];
  const optional = fields.every((field) => field === null) ? [] : fields;
  return ['finished', attempt, files.map(FILE.pack), COUNTERS.pack(counters), ...optional];
}

function toReport(value: unknown): Report {
  const [type, attempt, third, numbers, skipped = null, named = null] = array(value, 3);
  if (type === 'failed') {
    return { type, attempt: text(attempt), failure: object<AttemptFailure>(third) };
  }
  if (type !== 'finished') throw new MalformedMessage('a report of an unknown type');
  const files = array(third, 0).map(FILE.read);
  const counters = {
    ...COUNTERS.read(numbers),
    ...(skipped !== null && { skipped: object<SkippedRecords>(skipped) }),
    ...(named !== null && { named: array(named, 0).map(toNamedCount) }),
  };
  return { type, attempt: text(attempt), files, counters };
}

function toNamedCount(value: unknown): NamedCounts[number] {
  const [name, total] = array(value, 2);
  if (typeof total !== 'number') throw new MalformedMessage('a counter without a total');
  return [text(name), total];
}

export function encodeNextTaskResult({ sequence, previous, next }: NextTaskResult): Uint8Array {
  if (next.type === 'terminate') return encode([sequence, previous, next.type]);
  const detail = next.type === 'wait' ? next.micros : fromAssignment(next.assignment);
  return encode([sequence, previous, next.type, detail]);
}

export function decodeNextTaskResult(bytes: Uint8Array): NextTaskResult {
  const [sequence, previous, type, detail] = array(unpack(bytes), 3);
  const head = { sequence: count(sequence), previous: verdict(previous) };
  switch (type) {
    case 'terminate':
      return { ...head, next: { type } };
    case 'wait':
      return { ...head, next: { type, micros: count(detail) } };
    case 'task':
      return { ...head, next: { type, assignment: toAssignment(detail) } };
    default:
      throw new MalformedMessage('an answer of an unknown type');
  }
}

function verdict(value: unknown): NextTaskResult['previous'] {
  if (value === 'accepted' || value === 'rejected' || value === 'none') return value;
  throw new MalformedMessage('an unknown verdict');
}

function fromAssignment(assignment: Assignment): Encodable {
  const { id, attempt, task } = assignment;
  if ('skip' in assignment) return [id, attempt, 'map', plain(task), plain(assignment.skip)];
  const rows = assignment.inputs.map((input) => [input.map, input.attempt, FILE.pack(input.file)]);
  return [id, attempt, 'reduce', task.index, rows];
}

function toAssignment(value: unknown): Assignment {
  const [id, attempt, kind, task, rest] = array(value, 5);
  const head = { id: text(id), attempt: count(attempt) };
  if (kind === 'map') {
    return { ...head, task: object<MapTask>(task), skip: array(rest, 0).map(object<RecordId>) };
  }
  if (kind !== 'reduce') throw new MalformedMessage('a task of an unknown kind');
  const inputs = array(rest, 0).map(REDUCE_INPUT.read);
  return { ...head, task: { kind, index: count(task) }, inputs };
}

export function encodeTaskProgress(call: TaskProgress): Uint8Array {
  const { worker, incarnation, attempt, progress } = call;
  const { bytes, records, pairs, record, isStarting = false } = progress;
  const current = record === undefined ? null : RECORD.pack(record);
  return encode([worker, incarnation, attempt, bytes, records, pairs, current, isStarting]);
}

export function decodeTaskProgress(payload: Uint8Array): TaskProgress {
  const [worker, incarnation, attempt, bytes, records, pairs, current, isStarting] = array(
    unpack(payload),
    7,
  );
  return {
    worker: text(worker),
    incarnation: count(incarnation),
    attempt: text(attempt),
    progress: {
      bytes: count(bytes),
      records: count(records),
      pairs: count(pairs),
      ...(current !== null && { record: RECORD.read(current) }),
      ...(isStarting === true && { isStarting }),
    },
  };
}

export function encodeTaskProgressResult(result: TaskProgressResult): Uint8Array {
  return encode([result.attempt, result.verdict === 'abort']);
}

export function decodeTaskProgressResult(bytes: Uint8Array): TaskProgressResult {
  const [attempt, isAborted] = array(unpack(bytes), 2);
  return { attempt: text(attempt), verdict: isAborted === true ? 'abort' : 'continue' };
}

export function encodeClientNews(news: ClientNews): Uint8Array {
  return encode(news.type === 'commitFailed' ? [news.type, news.message] : [news.type]);
}

export function decodeClientNews(bytes: Uint8Array): ClientNews {
  const [type, message] = array(unpack(bytes), 1);
  if (type === 'none' || type === 'committed' || type === 'cancel') return { type };
  if (type === 'commitFailed') return { type, message: text(message) };
  throw new MalformedMessage('a client update of an unknown type');
}

export function encodeJobStatusResult(status: JobStatusResult): Uint8Array {
  return encode([plain(status)]);
}

export function decodeJobStatusResult(bytes: Uint8Array): JobStatusResult {
  const [status] = array(unpack(bytes), 1);
  return object<JobStatusResult>(status);
}

/** Casts plain data to the codec's type, which an interface does not satisfy on its own. */
function plain(value: object): Encodable {
  return value as unknown as Encodable;
}

/** Checks only that the value is an object. The sender runs the same version of this program. */
function object<T extends object>(value: unknown): T {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as T;
  throw new MalformedMessage('an object is expected');
}
