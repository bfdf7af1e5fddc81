/**
 * Splits multi-key and whole-keyspace commands into one command per shard, and combines the
 * replies. Commands that only make sense atomically, such as `RENAME` and `MSETNX`, cannot be
 * split.
 */
import { type CommandSpec, commandOf, keysOf, SESSION_WORDS } from './commands.js';
import { BATCH_BYTES_MAX, VALUES_TOO_LONG } from './errors.js';
import { bulkBytes, type Reply } from './reply.js';
import type { Argv } from './request.js';

/** Combines the replies, given in the order of the parts. Not called if any is an error. */
export type Join = (replies: readonly Reply[]) => Reply;

export interface Split {
  /** At most one part per shard. */
  readonly parts: readonly { readonly shard: number; readonly argv: Argv }[];
  readonly join: Join;
}

const sum: Join = (replies) => replies.reduce((total: number, it) => total + Number(it), 0);
const ok: Join = () => 'OK';

/** The commands that can be split by key, except for `MGET`. */
const OF_KEYS: Readonly<Record<string, Join>> = {
  mset: ok,
  del: sum,
  unlink: sum,
  exists: sum,
  touch: sum,
};

const OF_ALL_KEYS: Readonly<Record<string, Join>> = {
  keys: (replies) => bounded(replies.flat() as Reply[]),
  dbsize: sum,
  flushall: ok,
  flushdb: ok,
  function: ([first = null]) => first,
};

/** Returns true for a command that covers the whole keyspace. */
export function isOfAllKeys({ name }: CommandSpec): boolean {
  return Object.hasOwn(OF_ALL_KEYS, name) || ['randomkey', 'scan', 'swapdb'].includes(name);
}

/** Returns true if the command can be split across shards. */
export function isSplit(spec: CommandSpec | undefined): boolean {
  const name = spec?.name ?? '';
  if (name === 'mget' || name === 'randomkey') return true;
  return Object.hasOwn(OF_KEYS, name) || Object.hasOwn(OF_ALL_KEYS, name);
}

/** Splits a multi-key command by the shard of each key. Returns undefined if it cannot be split. */
export function splitOverKeys(argv: Argv, shardOf: (key: Uint8Array) => number): Split | undefined {
  const isOnce = commandOf(argv)?.name === 'conclave.session';
  const head = isOnce ? argv.slice(0, SESSION_WORDS) : [];
  const command = isOnce ? argv.slice(SESSION_WORDS) : argv;
  const spec = commandOf(command);
  const [name] = command;
  if (spec === undefined || name === undefined) return undefined;
  const { step } = spec;
  const join = spec.name === 'mget' ? joinOfGets(command, shardOf) : OF_KEYS[spec.name];
  if (join === undefined || (command.length - 1) % step !== 0) return undefined;
  const parts = new Map<number, Uint8Array[]>();
  for (let at = 1; at < command.length; at += step) {
    const shard = shardOf(command[at] as Uint8Array);
    const words = parts.get(shard) ?? [...head, name];
    if (words.length === head.length + 1) parts.set(shard, words);
    words.push(...command.slice(at, at + step));
  }
  return { parts: [...parts].map(([shard, words]) => ({ shard, argv: words })), join };
}

/** Repeats the command for each shard. Returns undefined if the replies cannot be combined. */
export function splitOverAll(
  { name }: CommandSpec,
  argv: Argv,
  shards: readonly number[],
): Split | undefined {
  const join = OF_ALL_KEYS[name];
  return join && { parts: shards.map((shard) => ({ shard, argv })), join };
}

/** Restores the key order of an `MGET`. Parts are ordered by the first key of each shard. */
function joinOfGets(argv: Argv, shardOf: (key: Uint8Array) => number): Join {
  const shards = keysOf(argv).map(shardOf);
  const order = [...new Set(shards)];
  return (replies) => {
    const values = replies.map((reply) => (reply as readonly Reply[]).values());
    return bounded(shards.map((shard) => values[order.indexOf(shard)]?.next().value ?? null));
  };
}

function bounded(replies: readonly Reply[]): Reply {
  return bulkBytes(replies) > BATCH_BYTES_MAX ? VALUES_TOO_LONG : replies;
}
