/** Executes one request, either a command or a transaction, at a fixed point in time. */
import { Call, type CallTimes, databaseIn, type Executor, type Executors } from './call.js';
import { COMMANDS, type CommandSpec, commandOf, hasArity, keysOf } from './commands.js';
import type { Databases } from './databases.js';
import {
  BATCH_BYTES_MAX,
  commandTooLong,
  EXEC_ABORTED,
  KEY_BYTES_MAX,
  KEY_TOO_LONG,
  LIMITS,
  NO_ROOM,
  NOT_A_REQUEST,
  NOT_OF_KEYS,
  REPLY_BYTES_MAX,
  REPLY_TOO_LONG,
  unknownCommand,
  VALUES_TOO_LONG,
  valueTooLong,
  WRITES,
  wrongArity,
} from './errors.js';
import { executeOnce } from './exactly-once.js';
import { DATABASE_COMMANDS } from './keys/database-commands.js';
import { DUMP_COMMANDS } from './keys/dumping.js';
import { EXPIRY_COMMANDS } from './keys/expiring.js';
import { KEY_COMMANDS } from './keys/keys.js';
import { SCAN_COMMANDS } from './keys/scanning.js';
import {
  bulkBytes,
  type ErrorReply,
  heldReply,
  isError,
  type Publication,
  type Reply,
} from './reply.js';
import type { Argv, Request, Transaction } from './request.js';
import { evaluate, type ScriptContext, type Scripts } from './scripts/evaluate.js';
import { effectOnLibraries } from './scripts/function-command.js';
import { COUNTER_COMMANDS } from './strings/counters.js';
import { RANGE_COMMANDS } from './strings/ranges.js';
import { STRING_COMMANDS } from './strings/strings.js';
import { VERSION_COMMANDS } from './strings/versioned.js';
import { type Charge, STEPS_OF_PART } from './work.js';

const BY_NAME: Executors = {
  ...STRING_COMMANDS,
  ...RANGE_COMMANDS,
  ...COUNTER_COMMANDS,
  ...KEY_COMMANDS,
  ...DATABASE_COMMANDS,
  ...EXPIRY_COMMANDS,
  ...SCAN_COMMANDS,
  ...VERSION_COMMANDS,
  ...DUMP_COMMANDS,
};

const EXECUTORS: ReadonlyMap<CommandSpec, Executor> = new Map(
  Object.entries(BY_NAME).map(([name, run]) => [COMMANDS.get(name) as CommandSpec, run]),
);
const SESSION = COMMANDS.get('conclave.session');
const SELECT = COMMANDS.get('select');

type RequestSettings = Pick<Request, 'random' | 'database' | 'shortage' | 'isMetered'>;

export class RequestExecution {
  readonly #databases: Databases;
  readonly #times: CallTimes;
  readonly #random: number;
  readonly #shortage: ErrorReply | undefined;
  readonly #scripts: Scripts | undefined;
  readonly #isMetered: boolean;
  /** The selected database. `SELECT` inside a transaction or script changes it. */
  #index: number;
  #isOverdue = false;
  #published: Publication[] | undefined;
  #publishedBytes = 0;

  constructor(
    databases: Databases,
    times: CallTimes,
    { random = 0, database = 0, shortage, isMetered = false }: RequestSettings = {},
    scripts?: Scripts,
  ) {
    this.#databases = databases;
    this.#times = times;
    this.#random = random;
    this.#shortage = shortage && NO_ROOM[shortage];
    this.#index = database;
    this.#scripts = scripts;
    // A query is never replayed, so it needs no flag.
    this.#isMetered = isMetered || !times.isLogged;
  }

  /** See `Call.isOverdue`. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  /** Attaches the messages that scripts published to the reply. */
  withPublished(reply: Reply): Reply {
    return this.#published === undefined ? reply : { published: this.#published, reply };
  }

  /** Executes a command. Bulk strings in the reply are views, valid until the keyspace changes. */
  run(argv: Argv, draw = 0, charge?: Charge): Reply {
    const spec = commandOf(argv);
    if (spec === undefined) return unknownCommand(argv);
    if (!hasArity(spec, argv)) return wrongArity(spec.name);
    if (spec.kind === 'write' && !this.#times.isLogged) return WRITES;
    const refusal = tooLong(argv, this.#times.limits);
    if (refusal !== undefined) return refusal;
    // Adding `draw` gives each command of a transaction or script a different random number.
    const place = { databases: this.#databases, index: this.#index, charge };
    const call = new Call(argv, place, this.#times, (this.#random + draw) >>> 0);
    if (spec === SESSION) return this.#once(call, draw);
    if (spec === SELECT) return this.#select(call);
    if (spec.group === 'scripting') return this.#evaluate(call, spec, draw);
    const execute = EXECUTORS.get(spec);
    if (execute === undefined) return NOT_OF_KEYS;
    const reply = execute(call);
    if (call.isOverdue) this.#isOverdue = true;
    return reply;
  }

  #select(call: Call): Reply {
    const index = databaseIn(call.word(1));
    if (typeof index !== 'number') return index;
    this.#index = index;
    return 'OK';
  }

  /**
   * Runs a script as a read-only trial with a step limit, and returns its reply wrapped in an
   * array. Returns null if the script tried to write or publish, which requires a log entry.
   */
  trial(argv: Argv, steps: number | undefined): Reply {
    const spec = commandOf(argv);
    if (spec?.group !== 'scripting' || spec.kind === 'connection') return NOT_A_REQUEST;
    if (!hasArity(spec, argv)) return wrongArity(spec.name);
    const refusal = tooLong(argv, this.#times.limits);
    if (refusal !== undefined) return refusal;
    let isWriting = false;
    const publish = (): ErrorReply => {
      isWriting = true;
      return WRITES;
    };
    const run = (inner: Argv, count: number, charge?: Charge): Reply => {
      if (commandOf(inner)?.kind !== 'write') return this.run(inner, count, charge);
      isWriting = true;
      // Use up the steps to end the trial. A script could catch an error and repeat the write.
      charge?.(Number.POSITIVE_INFINITY);
      return WRITES;
    };
    const place = { databases: this.#databases, index: this.#index };
    const call = new Call(argv, place, this.#times, this.#random);
    const { unixMicros } = this.#times;
    const shortage = this.#shortage;
    const scriptContext = { scripts: this.#scripts, shortage, unixMicros, run, publish };
    const reply = evaluate(call, spec, { ...scriptContext, steps, isMetered: true });
    return isWriting ? null : [reply];
  }

  #once(call: Call, draw: number): Reply {
    const split = this.#databases.split(call.argv);
    if (split === undefined)
      return executeOnce(call, (inner) => this.run(inner, draw, call.charge));
    call.charge?.(STEPS_OF_PART * split.parts.length);
    const request = { random: this.#random, database: this.#index };
    const replies = split.parts.map(({ databases, aheadMs, argv }) => {
      const { logMs, nowMs, offsetMs } = this.#times;
      const own = { logMs: logMs + aheadMs, nowMs: nowMs + aheadMs, offsetMs: offsetMs - aheadMs };
      const execution = new RequestExecution(databases, { ...this.#times, ...own }, request);
      return execution.run(argv, draw, call.charge);
    });
    return replies.find(isError) ?? split.join(replies);
  }

  /** Runs a scripting command. A `SELECT` inside a script lasts only until the script ends. */
  #evaluate(call: Call, spec: CommandSpec, draw: number): Reply {
    const { unixMicros, isLogged } = this.#times;
    if (!isLogged && (effectOnLibraries(call.argv, spec) ?? 'reads') !== 'reads') return WRITES;
    const run: ScriptContext['run'] = (argv, count, charge) => this.run(argv, draw + count, charge);
    const publish = (publication: Publication) => this.#publish(publication);
    const scriptContext = {
      scripts: this.#scripts,
      shortage: this.#shortage,
      isMetered: this.#isMetered,
      unixMicros,
      run,
      publish,
    };
    const reply = evaluate(call, spec, scriptContext);
    this.#index = call.index;
    return reply;
  }

  #publish(publication: Publication): ErrorReply | undefined {
    this.#publishedBytes += publication.channel.length + publication.message.length;
    if (this.#publishedBytes > REPLY_BYTES_MAX) return REPLY_TOO_LONG;
    this.#published ??= [];
    this.#published.push(publication);
    return undefined;
  }

  /** Executes a transaction atomically. Returns null if a watched key has changed. */
  transact({ multi, watch }: Transaction): Reply {
    if (!multi.every(isExecutable)) return EXEC_ABORTED;
    const hasChanged = watch.map(([key, version, of = 0]) => this.#versionOf(key, of) !== version);
    if (hasChanged.includes(true)) return null;
    let sizeBytes = 0;
    return multi.map((argv, index) => {
      this.#times.progress?.(Number.POSITIVE_INFINITY);
      const reply = this.run(argv, index);
      sizeBytes += bulkBytes(reply);
      return sizeBytes > BATCH_BYTES_MAX ? VALUES_TOO_LONG : heldReply(reply);
    });
  }

  /** Returns the current versions of the keys, for `WATCH`. */
  versions(keys: Argv): readonly number[] {
    return keys.map((key) => this.#versionOf(key, this.#index));
  }

  #versionOf(key: Uint8Array, database: number): number {
    const { logMs, nowMs } = this.#times;
    const space = this.#databases.at(database);
    const version = space.watchVersion(key, nowMs);
    if (version !== space.watchVersion(key, logMs)) this.#isOverdue = true;
    return version;
  }
}

/** Returns true for a valid command that the state machine can run in a transaction. */
function isExecutable(argv: Argv): boolean {
  const spec = commandOf(argv);
  if (spec === undefined || !hasArity(spec, argv)) return false;
  if (spec === SESSION || spec === SELECT) return true;
  return spec.group === 'scripting' || EXECUTORS.has(spec);
}

/** Returns the total size of the arguments that are large enough to be uploaded in chunks. */
function longBytesOf(argv: Argv): number {
  let sizeBytes = 0;
  for (const { length } of argv) if (length > LIMITS.valueBytes) sizeBytes += length;
  return sizeBytes;
}

/** Returns an error if a key, a value or the whole command exceeds its size limit. */
export function tooLong(argv: Argv, limits = LIMITS): ErrorReply | undefined {
  let sizeBytes = 0;
  let wordBytesMax = 0;
  for (const { length } of argv) {
    sizeBytes += length;
    if (length > wordBytesMax) wordBytesMax = length;
  }
  const { valueBytes, commandBytes } = limits;
  if (wordBytesMax <= KEY_BYTES_MAX && sizeBytes <= commandBytes) return undefined;
  if (keysOf(argv).some(({ length }) => length > KEY_BYTES_MAX)) return KEY_TOO_LONG;
  if (wordBytesMax > valueBytes) return valueTooLong(limits);
  // Large values were uploaded separately and do not count towards the command's size.
  const restBytes = limits === LIMITS ? sizeBytes : sizeBytes - longBytesOf(argv);
  return restBytes > commandBytes ? commandTooLong(limits) : undefined;
}
