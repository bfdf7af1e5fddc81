/** Command lookup and metadata: arity, key positions, flags and where each command executes. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { GROUPS, type Row } from './command-rows.js';
import { unknownCommand, unknownSubcommand, wrongArity } from './errors.js';
import { parseInteger } from './integers.js';
import type { ErrorReply } from './reply.js';

export { SLOTS, shardOf, slotOf } from '../../../../actors/shards/slots.js';

/**
 * Where a command executes. The state machine runs `read` commands as queries and `write` commands
 * from the log. The Redis server handles the other kinds itself.
 */
type CommandKind = 'read' | 'write' | 'connection' | 'transaction' | 'cluster';

export interface CommandSpec {
  /** The name in lower case. */
  readonly name: string;
  readonly kind: CommandKind;
  /** The number of arguments, including the name. A negative value -n means at least n. */
  readonly arity: number;
  /** The flags, as in `COMMAND INFO`. */
  readonly flags: readonly string[];
  /** The position of the first key, or 0 if the command has no keys. */
  readonly firstKey: number;
  /** The position of the last key. A negative value counts from the end. */
  readonly lastKey: number;
  readonly step: number;
  /** The ACL categories, without the `@`. */
  readonly categories: readonly string[];
  readonly group: string;
  readonly summary: string;
  /** For a container command, the arity of each subcommand, including the container's name. */
  readonly subcommands: ReadonlyMap<string, number>;
}

const DANGEROUS = new Set([
  'restore',
  'info',
  'keys',
  'swapdb',
  'flushdb',
  'flushall',
  'conclave.admin',
]);
const OF_KEYSPACE = new Set(['dbsize', 'swapdb', 'flushdb', 'flushall']);
const OF_CONNECTION = new Set(['readonly', 'readwrite', 'asking', 'wait', 'command']);
/** Container commands. Their ACL categories belong to the subcommands. */
const CONTAINERS = new Set(['function', 'client', 'config', 'cluster', 'script', 'pubsub']);

function specOf(group: string, row: Row): CommandSpec {
  const [name, arity, words, [firstKey, lastKey, step], summary, subcommands = ''] = row;
  const flags = wordsOf(words);
  return {
    name,
    kind: kindOf(group, name, flags),
    arity,
    flags,
    firstKey,
    lastKey,
    step,
    categories: categoriesOf(group, name, flags),
    group,
    summary,
    subcommands: aritiesOf(subcommands),
  };
}

function wordsOf(text: string): readonly string[] {
  return text === '' ? [] : text.split(' ');
}

function aritiesOf(text: string): ReadonlyMap<string, number> {
  if (text === '') return new Map();
  return new Map(
    wordsOf(`${text} help:2`).map((word) => {
      const [name = '', arity] = word.split(':');
      return [name, Number(arity)];
    }),
  );
}

function kindOf(group: string, name: string, flags: readonly string[]): CommandKind {
  if (flags.includes('readonly')) return 'read';
  if (flags.includes('write')) return 'write';
  if (group === 'transactions') return 'transaction';
  if (group === 'scripting' && !CONTAINERS.has(name)) return 'write';
  return group === 'cluster' || name === 'wait' ? 'cluster' : 'connection';
}

function categoriesOf(group: string, name: string, flags: readonly string[]): readonly string[] {
  const categories: string[] = [];
  const isConnection = group === 'connection' || OF_CONNECTION.has(name);
  if ((group === 'generic' && name !== 'wait') || OF_KEYSPACE.has(name)) {
    categories.push('keyspace');
  }
  const isScript = group === 'scripting';
  if (flags.includes('readonly') && !isScript) categories.push('read');
  if (flags.includes('write')) categories.push('write');
  if (group === 'string' || name === 'conclave.get' || name === 'conclave.put') {
    categories.push('string');
  }
  categories.push(flags.includes('fast') ? 'fast' : 'slow');
  if (DANGEROUS.has(name)) categories.push('dangerous');
  if (isConnection && !CONTAINERS.has(name)) categories.push('connection');
  if (group === 'transactions') categories.push('transaction');
  if (isScript && !CONTAINERS.has(name)) categories.push('scripting');
  if (flags.includes('pubsub')) categories.push('pubsub');
  return categories;
}

/** All commands, by lower-case name. */
export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map(
  GROUPS.flatMap(([group, rows]) => rows.map((row) => [row[0], specOf(group, row)] as const)),
);

/** Longer than any command name. */
const NAME_LENGTH_MAX = 32;

const SHORT_NAME_MAX = 6;
const LETTER_BITS = 5;
const LOWER_CASE_BIT = 0x20;
const BEFORE_A = 0x60;

/**
 * Packs a short, purely alphabetic name into a case-insensitive integer; returns 0 for other names.
 * Each command is looked up several times, and creating a string each time would cost more than
 * executing most commands.
 */
function codeOfName(name: Uint8Array): number {
  if (name.length > SHORT_NAME_MAX) return 0;
  let code = 0;
  for (let at = 0; at < name.length; at++) {
    const letter = ((name[at] as number) | LOWER_CASE_BIT) - BEFORE_A;
    if (letter < 1 || letter > 26) return 0;
    code = (code << LETTER_BITS) | letter;
  }
  return code;
}

const BY_CODE: ReadonlyMap<number, CommandSpec> = new Map(
  [...COMMANDS.values()].map((spec) => [codeOfName(bytesOf(spec.name)), spec] as const),
);

/** Looks up a command by its first argument, ignoring case. Returns undefined if it is unknown. */
export function commandOf(argv: readonly Uint8Array[]): CommandSpec | undefined {
  const name = argv[0];
  if (name === undefined || name.length > NAME_LENGTH_MAX) return undefined;
  const code = codeOfName(name);
  return code === 0 ? COMMANDS.get(stringOf(name).toLowerCase()) : BY_CODE.get(code);
}

/**
 * Server commands that scripts and sessions treat as unknown. A stored log entry may have got the
 * "unknown command" error for one of them, and must replay with the same result.
 */
const UNKNOWN_TO_REPLICAS = new Set([
  'bgsave',
  'lastsave',
  'memory',
  'replconf',
  'slowlog',
  'sync',
]);

/** `commandOf` for a command that a script or a session executes. */
export function nestedCommandOf(argv: readonly Uint8Array[]): CommandSpec | undefined {
  const spec = commandOf(argv);
  return spec !== undefined && UNKNOWN_TO_REPLICAS.has(spec.name) ? undefined : spec;
}

/** Returns true if the number of arguments is valid for the command. */
export function hasArity(
  { arity }: Pick<CommandSpec, 'arity'>,
  argv: readonly Uint8Array[],
): boolean {
  return arity < 0 ? argv.length >= -arity : argv.length === arity;
}

/**
 * Returns the error for an unknown command or subcommand, or for a wrong number of arguments. Redis
 * makes these checks first, even before it queues a command in a transaction.
 */
export function refusalOfWords(
  argv: readonly Uint8Array[],
  spec = commandOf(argv),
): ErrorReply | undefined {
  if (spec === undefined) return unknownCommand(argv);
  const given = argv[1];
  if (spec.subcommands.size === 0 || given === undefined) {
    return hasArity(spec, argv) ? undefined : wrongArity(spec.name);
  }
  const name = stringOf(given).toLowerCase();
  const arity = spec.subcommands.get(name);
  if (arity === undefined) return unknownSubcommand(argv[0] as Uint8Array, given);
  return hasArity({ arity }, argv) ? undefined : wrongArity(`${spec.name}|${name}`);
}

/** The number of arguments before the keys in `EVAL script count key…`. */
const SCRIPT_WORDS = 3;

function keysOfScript(argv: readonly Uint8Array[]): readonly Uint8Array[] {
  const count = argv[2] === undefined ? undefined : parseInteger(argv[2]);
  if (typeof count !== 'number' || count <= 0) return [];
  return argv.slice(SCRIPT_WORDS, SCRIPT_WORDS + count);
}

/** The number of arguments before the inner command in `CONCLAVE.SESSION id seq command…`. */
export const SESSION_WORDS = 3;

/** Returns a command's keys as views. The list is empty for an unknown command. */
export function keysOf(argv: readonly Uint8Array[], spec = commandOf(argv)): readonly Uint8Array[] {
  if (spec === undefined) return [];
  if (spec.name === 'conclave.session') {
    const inner = argv.slice(SESSION_WORDS);
    return commandOf(inner)?.name === spec.name ? [] : keysOf(inner);
  }
  const { firstKey, lastKey, step } = spec;
  if (spec.flags.includes('movablekeys')) return keysOfScript(argv);
  if (firstKey === 0) return [];
  const last = lastKey < 0 ? argv.length + lastKey : lastKey;
  const keys: Uint8Array[] = [];
  for (let at = firstKey; at <= last; at += step) {
    const key = argv[at];
    if (key !== undefined) keys.push(key);
  }
  return keys;
}
