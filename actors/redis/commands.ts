/**
 * The commands that there are: how many arguments each takes, where its keys stand, what it does
 * and who executes it. What `COMMAND INFO` says of them is what Redis says.
 */
import { bytesOf, stringOf } from '../codec/byte-strings.js';
import { GROUPS, type Row } from './command-rows.js';
import { unknownCommand, unknownSubcommand, wrongArity } from './errors.js';
import { parseInteger } from './integers.js';
import type { ErrorReply } from './reply.js';

export { SLOTS, shardOf, slotOf } from './slots.js';

/**
 * Who executes a command: `read` and `write` are the state machine's, by the read path and by the
 * log; the others concern the connection, the transaction that it collects, and the cluster.
 */
export type CommandKind = 'read' | 'write' | 'connection' | 'transaction' | 'cluster';

export interface CommandSpec {
  /** In lower case. */
  readonly name: string;
  readonly kind: CommandKind;
  /** How many words it has, the name included; negative: at least so many. */
  readonly arity: number;
  /** As in `COMMAND INFO`. */
  readonly flags: readonly string[];
  /** The word that is the first key; 0: it has none. */
  readonly firstKey: number;
  /** The word that is the last; negative: from the end. */
  readonly lastKey: number;
  readonly step: number;
  /** Without the `@`. */
  readonly categories: readonly string[];
  readonly group: string;
  readonly summary: string;
  /** The arity of each subcommand of a container, counting all words. */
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
/** Their container says nothing of them; its subcommands would. */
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

/** By name, in lower case. */
export const COMMANDS: ReadonlyMap<string, CommandSpec> = new Map(
  GROUPS.flatMap(([group, rows]) => rows.map((row) => [row[0], specOf(group, row)] as const)),
);

/** Longer than any name. */
const NAME_LENGTH_MAX = 32;

const SHORT_NAME_MAX = 6;
const LETTER_BITS = 5;
const LOWER_CASE_BIT = 0x20;
const BEFORE_A = 0x60;

/**
 * A name of a few letters, in any case, as a number: every command is looked up on its way several
 * times, and a string for each would cost more than what most of them do. 0: it is another name.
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

/** The command that the first word names, in any case; undefined: there is none. */
export function commandOf(argv: readonly Uint8Array[]): CommandSpec | undefined {
  const name = argv[0];
  if (name === undefined || name.length > NAME_LENGTH_MAX) return undefined;
  const code = codeOfName(name);
  return code === 0 ? COMMANDS.get(stringOf(name).toLowerCase()) : BY_CODE.get(code);
}

/**
 * Server commands that were added after the first release with scripts. They stay unknown to
 * scripts and sessions: an old log entry may have stored the error, and must replay the same way.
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

/** Whether there are as many words as the command takes. */
export function hasArity(
  { arity }: Pick<CommandSpec, 'arity'>,
  argv: readonly Uint8Array[],
): boolean {
  return arity < 0 ? argv.length >= -arity : argv.length === arity;
}

/**
 * What Redis refuses before it looks at anything else, and before it takes a command into a
 * transaction: names that there are not, and too few or too many words.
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

/** The words of `EVAL script count key…` before its keys. */
const SCRIPT_WORDS = 3;

function keysOfScript(argv: readonly Uint8Array[]): readonly Uint8Array[] {
  const count = argv[2] === undefined ? undefined : parseInteger(argv[2]);
  if (typeof count !== 'number' || count <= 0) return [];
  return argv.slice(SCRIPT_WORDS, SCRIPT_WORDS + count);
}

/** The words before the command that `CONCLAVE.SESSION id seq command…` executes. */
export const SESSION_WORDS = 3;

/**
 * The keys of a command, as views. None of a command that there is not, or that has too few words
 * for any.
 */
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
