/** Executes commands and transactions on a keyspace, at one time and for one request. */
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
import { evaluate, type Scripts } from './scripts/evaluate.js';
import { effectOnLibraries } from './scripts/function-command.js';
import { COUNTER_COMMANDS } from './strings/counters.js';
import { RANGE_COMMANDS } from './strings/ranges.js';
import { STRING_COMMANDS } from './strings/strings.js';
import { VERSION_COMMANDS } from './strings/versioned.js';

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

export class RequestExecution {
  readonly #databases: Databases;
  readonly #times: CallTimes;
  readonly #random: number;
  readonly #lack: ErrorReply | undefined;
  readonly #scripts: Scripts | undefined;
  /** The number of the database; `SELECT` in a transaction or a script changes it. */
  #index: number;
  #isOverdue = false;
  #published: Publication[] | undefined;
  #publishedBytes = 0;

  constructor(
    databases: Databases,
    times: CallTimes,
    { random = 0, database = 0, lack }: Pick<Request, 'random' | 'database' | 'lack'> = {},
    scripts?: Scripts,
  ) {
    this.#databases = databases;
    this.#times = times;
    this.#random = random;
    this.#lack = lack && NO_ROOM[lack];
    this.#index = database;
    this.#scripts = scripts;
  }

  /** See `Call.isOverdue`. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  /** What scripts have published goes with the reply. */
  withPublished(reply: Reply): Reply {
    return this.#published === undefined ? reply : { published: this.#published, reply };
  }

  /** Bulk strings of the reply are views, for as long as nothing is changed. */
  run(argv: Argv, draw = 0): Reply {
    const spec = commandOf(argv);
    if (spec === undefined) return unknownCommand(argv);
    if (!hasArity(spec, argv)) return wrongArity(spec.name);
    if (spec.kind === 'write' && !this.#times.isLogged) return WRITES;
    const refusal = tooLong(argv, this.#times.limits);
    if (refusal !== undefined) return refusal;
    // What is drawn within a transaction is not the same each time.
    const place = { databases: this.#databases, index: this.#index };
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
   * A script as a query, within so many steps: its reply, in an array. Null: it came to a write or
   * published, which only an entry of the log does.
   */
  trial(argv: Argv, steps: number): Reply {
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
    const run = (inner: Argv, count: number): Reply => {
      return commandOf(inner)?.kind === 'write' ? publish() : this.run(inner, count);
    };
    const place = { databases: this.#databases, index: this.#index };
    const call = new Call(argv, place, this.#times, this.#random);
    const { unixMicros } = this.#times;
    const surroundings = { scripts: this.#scripts, lack: undefined, unixMicros, run, publish };
    const reply = evaluate(call, spec, { ...surroundings, steps });
    return isWriting ? null : [reply];
  }

  #once(call: Call, draw: number): Reply {
    const split = this.#databases.split(call.argv);
    if (split === undefined) return executeOnce(call, (inner) => this.run(inner, draw));
    const request = { random: this.#random, database: this.#index };
    const replies = split.parts.map(({ databases, argv }) => {
      return new RequestExecution(databases, this.#times, request).run(argv, draw);
    });
    return replies.find(isError) ?? split.join(replies);
  }

  /** What a script selects is selected until it ends. */
  #evaluate(call: Call, spec: CommandSpec, draw: number): Reply {
    const { unixMicros, isLogged } = this.#times;
    if (!isLogged && (effectOnLibraries(call.argv, spec) ?? 'reads') !== 'reads') return WRITES;
    const run = (argv: Argv, count: number): Reply => this.run(argv, draw + count);
    const publish = (publication: Publication) => this.#publish(publication);
    const surroundings = { scripts: this.#scripts, lack: this.#lack, unixMicros, run, publish };
    const reply = evaluate(call, spec, surroundings);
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

  /** All of its commands, or none. Null: a key that was watched has changed. */
  transact({ multi, watch }: Transaction): Reply {
    if (!multi.every(isExecutable)) return EXEC_ABORTED;
    const hasChanged = watch.map(([key, version, of = 0]) => this.#versionOf(key, of) !== version);
    if (hasChanged.includes(true)) return null;
    let sizeBytes = 0;
    return multi.map((argv, index) => {
      const reply = this.run(argv, index);
      sizeBytes += bulkBytes(reply);
      return sizeBytes > BATCH_BYTES_MAX ? VALUES_TOO_LONG : heldReply(reply);
    });
  }

  /** What a transaction that watches these keys is to be told. */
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

/** Whether Redis would have taken it into a transaction, and it is one on keys. */
function isExecutable(argv: Argv): boolean {
  const spec = commandOf(argv);
  if (spec === undefined || !hasArity(spec, argv)) return false;
  if (spec === SESSION || spec === SELECT) return true;
  return spec.group === 'scripting' || EXECUTORS.has(spec);
}

/** What comes in parts, of the words of a command. */
export function longBytesOf(argv: Argv): number {
  let sizeBytes = 0;
  for (const { length } of argv) if (length > LIMITS.valueBytes) sizeBytes += length;
  return sizeBytes;
}

/** What is refused whatever it does: a key, a value or all of it is too long. */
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
  // Long values have come in parts.
  const restBytes = limits === LIMITS ? sizeBytes : sizeBytes - longBytesOf(argv);
  return restBytes > commandBytes ? commandTooLong(limits) : undefined;
}
