/**
 * `EVAL`, `FCALL` and their variants. This module decides which commands a script may call and on
 * which keys. A script's time and random seed come from its log entry or query, so execution is
 * deterministic.
 */
import { bytesOf, stringOf } from '../../../../../actors/codec/byte-strings.js';
import { shardOf, slotOf } from '../../../../../actors/shards/slots.js';
import type { Call } from '../call.js';
import {
  COMMANDS,
  type CommandSpec,
  commandOf,
  hasArity,
  keysOf,
  nestedCommandOf,
  SESSION_WORDS,
} from '../commands.js';
import type { Databases } from '../databases.js';
import { NO_FUNCTION, wrongArity } from '../errors.js';
import type { ErrorReply, Publication, Reply } from '../reply.js';
import type { Argv } from '../request.js';
import { type Charge, STEPS_OF_KEY, stepsOfArguments } from '../work.js';
import type { ScriptEngine } from './engine.js';
import { executeFunctionCommand } from './function-command.js';
import { Libraries } from './libraries.js';
import type { RedisApi, ScriptCalls } from './redis-api.js';

/** The scripting configuration of a state machine. */
export interface Scripts {
  /** Returns the engine, creating it on first use. Undefined means that scripts are unsupported. */
  readonly engine: () => ScriptEngine | undefined;
  /** This machine's shard. A script is confined to it unless it runs on the whole store. */
  readonly shard: number;
  readonly shards: number;
}

/** The services that `redis.call` needs from the enclosing request. */
export interface ScriptContext {
  readonly scripts: Scripts | undefined;
  readonly unixMicros: number;
  /** See `ScriptRun.shortage`. */
  readonly shortage: ErrorReply | undefined;
  /** See `ScriptRun.steps`. */
  readonly steps?: number | undefined;
  /** See `Request.isMetered`. */
  readonly isMetered: boolean;
  /** Buffers a published message. Returns an error if the script has published too much. */
  readonly publish: (publication: Publication) => ErrorReply | undefined;
  /** Executes a command. `count` differs for each call, which varies the random number. */
  readonly run: (argv: Argv, count: number, charge?: Charge) => Reply;
}

const refusal = (words: string): ErrorReply => ({ error: words });

const NO_ENGINE = refusal('ERR this server executes no scripts');
const NO_SCRIPT = refusal('NOSCRIPT No matching script. Please use EVAL.');
const TOO_MANY_KEYS = refusal("ERR Number of keys can't be greater than number of args");
const NEGATIVE_KEYS = refusal("ERR Number of keys can't be negative");
const BAD_KEY_COUNT = refusal('ERR Bad number of keys provided');
const UNKNOWN = refusal('ERR Unknown Redis command called from script');
const WRONG_WORDS = refusal('ERR Wrong number of args calling Redis command from script');
const NOT_ALLOWED = refusal('ERR This Redis command is not allowed from script');
const NO_WRITES = refusal('ERR Write commands are not allowed from read-only scripts.');
const OTHER_SHARD = refusal(
  'ERR Script attempted to access a key of another shard. With several groups of replicas a ' +
    'script reaches the shard of its KEYS: keys with the same {tag} in their names are in one',
);

/** The number of arguments before the keys: the command, the script and the key count. */
const WORDS_BEFORE_KEYS = 3;

/**
 * Redis's blocking commands. Conclave does not support them, but a script that calls one gets the
 * same "not allowed" error as in Redis.
 */
const BLOCKING = /^b(lpop|rpop|rpoplpush|lmove|zpopmin|zpopmax)$/i;

const PUBLISHES = new Set(['publish', 'spublish']);

/** Commands that may copy the value of their first key without growing the store. */
const COPYING = /^(copy|move|rename|renamenx|p?expire(at)?|persist)$/;
const COPIERS = new Set([...COMMANDS.values()].filter(({ name }) => COPYING.test(name)));
/** Copying a smaller value is covered by the base cost of a command. */
const COPIED_BYTES_MIN = 4096;
const BYTES_OF_STEP = 16;
const STRLEN = bytesOf('STRLEN');

export function evaluate(call: Call, spec: CommandSpec, scriptContext: ScriptContext): Reply {
  // The server rewrites `EVALSHA` to `EVAL` if it has the script. An `EVALSHA` that arrives here
  // therefore names an unknown script.
  if (spec.name.startsWith('evalsha')) return NO_SCRIPT;
  if (spec.name === 'function') {
    return executeFunctionCommand(call, (source) => {
      return scriptContext.scripts?.engine()?.library(source) ?? NO_ENGINE;
    });
  }
  const engine = scriptContext.scripts?.engine();
  if (engine === undefined) return NO_ENGINE;
  if (spec.name === 'script') return loaded(engine, call.word(2));
  const functionName = spec.name.startsWith('fcall') ? stringOf(call.word(1)) : undefined;
  const isScript = functionName === undefined;
  const source = isScript ? call.word(1) : new Libraries(call.databases).sourceOf(functionName);
  if (source === undefined) return NO_FUNCTION;
  const count = call.integer(2);
  if (typeof count === 'object') return isScript ? count : BAD_KEY_COUNT;
  if (count > call.argv.length - WORDS_BEFORE_KEYS) return TOO_MANY_KEYS;
  if (count < 0) return NEGATIVE_KEYS;
  const end = WORDS_BEFORE_KEYS + Number(count);
  return engine.run({
    source,
    functionName,
    shortage: scriptContext.shortage,
    steps: scriptContext.steps,
    keys: call.argv.slice(WORDS_BEFORE_KEYS, end),
    args: call.argv.slice(end),
    random: call.random,
    isReading: spec.kind === 'read',
    calls: new KeyspaceCalls(call.databases, scriptContext),
  });
}

function loaded(engine: ScriptEngine, source: Uint8Array): Reply {
  const name = engine.load(source);
  return typeof name === 'string' ? bytesOf(name) : name;
}

/** Runs a script's commands. Each byte added costs a step, which bounds a script's growth. */
class KeyspaceCalls implements ScriptCalls {
  readonly #databases: Databases;
  readonly #scriptContext: ScriptContext;
  #count = 0;
  #hasWritten = false;

  constructor(databases: Databases, scriptContext: ScriptContext) {
    this.#databases = databases;
    this.#scriptContext = scriptContext;
  }

  execute(argv: Argv, caller: RedisApi): Reply {
    const spec = nestedCommandOf(argv);
    if (spec === undefined) {
      return BLOCKING.test(stringOf((argv[0] as Uint8Array).subarray(0, 16)))
        ? NOT_ALLOWED
        : UNKNOWN;
    }
    if (!hasArity(spec, argv)) return WRONG_WORDS;
    const inner = spec.name === 'conclave.session' ? commandOf(argv.slice(SESSION_WORDS)) : spec;
    // The engine is not reentrant, so a script cannot run another script.
    if (spec.flags.includes('noscript') || inner?.group === 'scripting') return NOT_ALLOWED;
    if (PUBLISHES.has(spec.name)) return this.#publish(spec, argv, caller);
    if (spec.kind !== 'read' && spec.kind !== 'write') return this.#answer(spec, argv);
    if (spec.kind === 'write' && caller.isReading) return NO_WRITES;
    const { isMetered } = this.#scriptContext;
    if (isMetered) caller.charge(stepsOfArguments(spec, argv, this.#databases.shardCount));
    if (!this.#isHere(spec, argv)) return OTHER_SHARD;
    // As in Redis, a script that has already written is not stopped halfway.
    const shortage = this.#hasWritten ? undefined : caller.shortage;
    if (shortage !== undefined && inner?.flags.includes('denyoom')) return shortage;
    if (spec.kind === 'write') this.#hasWritten = true;
    // Entries from before cluster version 3 assume that a command without keys visits all keys.
    if (!isMetered && spec.firstKey === 0) caller.charge(STEPS_OF_KEY * this.#databases.size);
    if (COPIERS.has(inner ?? spec)) this.#chargeCopy(keysOf(argv, spec)[0], caller);
    return this.#run(spec, argv, caller);
  }

  /** Runs a command. It costs its work or the bytes that it adds, whichever is more. */
  #run(spec: CommandSpec, argv: Argv, caller: RedisApi): Reply {
    let charged = 0;
    const charge: Charge = (steps) => {
      charged += steps;
      caller.charge(steps);
    };
    const { run, isMetered } = this.#scriptContext;
    const meter = isMetered ? charge : undefined;
    if (spec.kind === 'read') return run(argv, ++this.#count, meter);
    const measure = this.#databases.sizeMeter(keysOf(argv, spec));
    const sizeBytes = measure();
    const reply = run(argv, ++this.#count, meter);
    caller.charge(Math.max(0, measure() - sizeBytes - charged));
    return reply;
  }

  #chargeCopy(key: Uint8Array | undefined, caller: RedisApi): void {
    const length = key && this.#scriptContext.run([STRLEN, key], this.#count);
    if (typeof length !== 'number' || length < COPIED_BYTES_MIN) return;
    caller.charge(Math.floor(length / BYTES_OF_STEP));
  }

  /**
   * `PUBLISH` in a script always returns 0. Replicas do not know the number of subscribers, and all
   * replicas must return the same result.
   */
  #publish({ name }: CommandSpec, argv: Argv, caller: RedisApi): Reply {
    if (caller.isReading) return NO_WRITES;
    const [, channel, message] = argv as readonly [Uint8Array, Uint8Array, Uint8Array];
    caller.charge(channel.byteLength + message.byteLength);
    const publication = { channel: channel.slice(), message: message.slice() };
    return this.#scriptContext.publish({ ...publication, isOfShard: name === 'spublish' }) ?? 0;
  }

  #isHere(spec: CommandSpec, argv: Argv): boolean {
    const { shard, shards } = this.#scriptContext.scripts as Scripts;
    if (shards === 1 || this.#databases.isWhole) return true;
    if (spec.firstKey === 0) return false;
    return keysOf(argv).every((key) => shardOf(slotOf(key), shards) === shard);
  }

  /** Answers the commands without keys that scripts may call. */
  #answer({ name }: CommandSpec, argv: Argv): Reply {
    const [, word] = argv;
    switch (name) {
      case 'ping':
        if (argv.length > 2) return wrongArity(name);
        return word === undefined ? 'PONG' : word.slice();
      case 'echo':
        return (word as Uint8Array).slice();
      case 'time': {
        const { unixMicros } = this.#scriptContext;
        return [Math.floor(unixMicros / 1e6), unixMicros % 1e6].map((it) => bytesOf(String(it)));
      }
      case 'select':
        return this.#scriptContext.run(argv, ++this.#count);
      default:
        return NOT_ALLOWED;
    }
  }
}
