/**
 * Writes and strictly parses trace files (see `record.ts`). The input is untrusted: sizes are
 * capped, unknown fields and types are rejected, and every error includes its line number.
 */
import { MESSAGE_KINDS } from '../../../actors/message-kinds.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { depthOf } from './json-depth.js';
import { TRACE_VERSIONS, type TraceBody, type TraceEvent, type TraceHeader } from './record.js';

export interface TraceLimits {
  readonly lineChars: number;
  readonly events: number;
  /** The maximum nesting of objects and arrays within a line. */
  readonly depth: number;
}

export const TRACE_LIMITS: TraceLimits = { lineChars: 65_536, events: 10_000_000, depth: 16 };

export interface Trace {
  readonly header: TraceHeader;
  readonly events: readonly TraceEvent[];
}

type Check = (value: unknown) => boolean;
type Fields = Readonly<Record<string, Check>>;

const isString: Check = (value) => typeof value === 'string';
const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const isPresent: Check = (value) => value !== undefined;
const isBase64: Check = (value) => isString(value) && /^[\w+/]*=*$/.test(value as string);
const isRecord: Check = (value) =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isOneOf = (...options: readonly unknown[]): Check => {
  return (value) => options.includes(value);
};
const isKnownVersion = isOneOf(TRACE_VERSIONS.sim, 2, 3, TRACE_VERSIONS.threads);
const isStateValue: Check = (value) =>
  isString(value) || (isRecord(value) && Object.values(value as object).every(isStateValue));
/** Accepts an absent field. JSON has no undefined, so a field that is present is always checked. */
const optional = (check: Check): Check => {
  return (value) => value === undefined || check(value);
};

const isListOf = (check: Check): Check => {
  return (value) => Array.isArray(value) && value.every(check);
};
const isTransitions = isListOf((it) => Array.isArray(it) && isString(it[0]) && isCount(it[1]));
const isMicrostep: Check = (it) =>
  isStateValue(Object(it).to) && isTransitions(Object(it).transitions);
const hasFields = (fields: Fields): Check => {
  return (it) => Object.entries(fields).every(([name, check]) => check(Object(it)[name]));
};

const STATE_CHANGE: Fields = {
  from: (value) => value === null || isStateValue(value),
  to: isStateValue,
  taken: optional(isListOf(isMicrostep)),
};
const CHILD_STEP: Fields = {
  ...STATE_CHANGE,
  path: isString,
  end: optional(isOneOf('done', 'error', 'stopped')),
};
const RETRY: Fields = {
  promise: isString,
  attempt: isCount,
  maxAttempts: isCount,
  delayMs: Number.isFinite,
};

const MESSAGE: Fields = {
  message: isCount,
  from: isString,
  to: isString,
  kind: isOneOf(...MESSAGE_KINDS),
  rpc: isOneOf('none', 'request', 'reply'),
  correlation: Number.isSafeInteger,
  sizeBytes: isCount,
};

const BODIES: Readonly<Record<TraceBody['type'], Fields>> = {
  spawn: { incarnation: isCount },
  restart: { incarnation: isCount },
  exit: {
    incarnation: isCount,
    reason: isOneOf('stopped', 'killed', 'failed'),
    error: optional(isString),
  },
  pause: {},
  resume: {},
  send: { ...MESSAGE, payload: optional(isBase64) },
  deliver: MESSAGE,
  drop: { ...MESSAGE, reason: isOneOf('loss', 'cut', 'gone', 'overflow', 'stray') },
  timerSet: { timer: isString, deadline: isCount },
  timerCancelled: { timer: isString },
  timerFired: { timer: isString },
  transition: {
    event: isString,
    ...STATE_CHANGE,
    receiver: optional(isString),
    children: optional(isListOf(hasFields(CHILD_STEP))),
    error: optional(isString),
    retry: optional(hasFields(RETRY)),
  },
  state: {
    incarnation: isCount,
    machine: isString,
    value: isStateValue,
    context: isPresent,
    shown: optional(isPresent),
    chart: optional(isString),
    clockAheadMicros: optional(Number.isSafeInteger),
  },
  server: {
    isReached: isOneOf(true, false),
    actors: isListOf(isString),
  },
  write: { token: isCount, sizeBytes: isCount },
  persisted: { upTo: isCount },
  fault: { fault: isString, detail: optional(isPresent) },
  log: {
    level: isOneOf('debug', 'info', 'warn', 'error'),
    message: isString,
    fields: optional(isRecord),
  },
  gap: { events: isCount },
  mark: { text: isString },
  violation: { invariant: isString, detail: isString },
};

const EVENT: Fields = { type: isString, at: isCount, seq: isCount, actor: isString };

const HEADER: Fields = {
  trace: isOneOf('conclave'),
  version: isKnownVersion,
  host: isOneOf('sim', 'threads'),
  seed: (value) => value === null || (isString(value) && /^\d{1,20}$/.test(value as string)),
  scenario: (value) => value === null || isString(value),
  options: isRecord,
};

/** Yields the lines of a trace file, each ending with a line feed. */
export function* formatTrace(header: TraceHeader, events: Iterable<TraceEvent>): Generator<string> {
  yield `${JSON.stringify(header)}\n`;
  for (const event of events) yield `${JSON.stringify(event)}\n`;
}

/**
 * Parses a trace from lines without their line feeds. Trailing empty lines are skipped. Throws a
 * `ConclaveError` with the code `INPUT` for the first invalid line.
 */
export function readTrace(lines: Iterable<string>, limits: TraceLimits = TRACE_LIMITS): Trace {
  let header: TraceHeader | undefined;
  const events: TraceEvent[] = [];
  let lineNumber = 0;
  let hasEnded = false;
  for (const given of lines) {
    lineNumber++;
    const line = bareLine(given, lineNumber);
    if (line === '') {
      hasEnded = true;
      continue;
    }
    if (hasEnded) refuse(lineNumber - 1, 'is empty');
    const value = parseLine(line, lineNumber, limits);
    if (header === undefined) {
      header = checkHeader(value, lineNumber);
    } else {
      events.push(checkEvent(value, lineNumber, events.at(-1)));
      if (events.length > limits.events) refuse(lineNumber, `exceeds ${limits.events} events`);
    }
  }
  if (header === undefined) refuse(1, 'is missing: a trace begins with a header');
  return { header, events };
}

/** Strips a byte order mark and a trailing CR, which some editors add. */
function bareLine(line: string, lineNumber: number): string {
  const start = lineNumber === 1 && line.startsWith('\ufeff') ? 1 : 0;
  return line.slice(start, line.endsWith('\r') ? -1 : undefined);
}

function parseLine(line: string, lineNumber: number, limits: TraceLimits): object {
  if (line.length > limits.lineChars) {
    refuse(lineNumber, `is longer than ${limits.lineChars} characters`);
  }
  if (depthOf(line) > limits.depth) refuse(lineNumber, `is nested deeper than ${limits.depth}`);
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch (cause) {
    refuse(lineNumber, `is not JSON: ${messageOf(cause)}`);
  }
  if (!isRecord(value)) refuse(lineNumber, 'is not a JSON object');
  return value as object;
}

function checkHeader(value: object, lineNumber: number): TraceHeader {
  const { trace, version } = value as Record<string, unknown> & { trace?: unknown };
  if (trace !== 'conclave') refuse(lineNumber, 'is not the header of a conclave trace');
  if (!isKnownVersion(version)) {
    const advice = 'Open the file with the release that wrote it';
    const newest = TRACE_VERSIONS.threads;
    refuse(
      lineNumber,
      `has version ${String(version)}; this program reads 1 to ${newest}. ${advice}`,
    );
  }
  checkFields(value, HEADER, 'header', lineNumber);
  return value as TraceHeader;
}

function checkEvent(value: object, lineNumber: number, before: TraceEvent | undefined): TraceEvent {
  const { type } = value as { type?: unknown };
  if (typeof type !== 'string' || !Object.hasOwn(BODIES, type)) {
    refuse(lineNumber, `has the unknown type ${JSON.stringify(type)}`);
  }
  checkFields(value, { ...EVENT, ...BODIES[type as TraceBody['type']] }, type, lineNumber);
  const event = value as TraceEvent;
  if (before !== undefined && (event.seq <= before.seq || event.at < before.at)) {
    refuse(lineNumber, 'is out of order: seq must increase and at must not decrease');
  }
  return event;
}

function checkFields(value: object, fields: Fields, type: string, lineNumber: number): void {
  for (const [name, check] of Object.entries(fields)) {
    const field = (value as Record<string, unknown>)[name];
    if (check(field)) continue;
    refuse(lineNumber, `${field === undefined ? 'lacks' : 'has an invalid'} '${name}' (${type})`);
  }
  for (const name of Object.keys(value)) {
    if (!Object.hasOwn(fields, name))
      refuse(lineNumber, `has the unknown field '${name}' (${type})`);
  }
}

function refuse(lineNumber: number, problem: string): never {
  throw new ConclaveError('INPUT', `trace: line ${lineNumber} ${problem}`);
}
