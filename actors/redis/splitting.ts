/**
 * Commands on keys of several shards, or on all keys there are, of which each shard can do its
 * part: what it is asked, and one reply of theirs. Where Redis's meaning does not bear that, there
 * is no row here.
 */
import { type CommandSpec, commandOf, keysOf, SESSION_WORDS } from './commands.js';
import { BATCH_BYTES_MAX, VALUES_TOO_LONG } from './errors.js';
import { bulkBytes, type Reply } from './reply.js';
import type { Argv } from './request.js';

/** Makes one reply of theirs, in the order of the parts; none of them is an error. */
export type Join = (replies: readonly Reply[]) => Reply;

export interface Split {
  /** At most one for each shard. */
  readonly parts: readonly { readonly shard: number; readonly argv: Argv }[];
  readonly join: Join;
}

const sum: Join = (replies) => replies.reduce((total: number, it) => total + Number(it), 0);
const ok: Join = () => 'OK';

/** Commands whose keys may be in several shards; `step` words belong to a key. */
const OF_KEYS: Readonly<Record<string, { readonly step: number; readonly join: Join }>> = {
  mset: { step: 2, join: ok },
  del: { step: 1, join: sum },
  unlink: { step: 1, join: sum },
  exists: { step: 1, join: sum },
  touch: { step: 1, join: sum },
};

const OF_ALL_KEYS: Readonly<Record<string, Join>> = {
  keys: (replies) => bounded(replies.flat() as Reply[]),
  dbsize: sum,
  flushall: ok,
  flushdb: ok,
  function: ([first = null]) => first,
};

/** It is about all keys, whatever its words are. */
export function isOfAllKeys({ name }: CommandSpec): boolean {
  return Object.hasOwn(OF_ALL_KEYS, name) || ['randomkey', 'scan', 'swapdb'].includes(name);
}

/** Whether each shard can do its part. */
export function isSplit(spec: CommandSpec | undefined): boolean {
  const name = spec?.name ?? '';
  if (name === 'mget' || name === 'randomkey') return true;
  return Object.hasOwn(OF_KEYS, name) || Object.hasOwn(OF_ALL_KEYS, name);
}

/** Undefined: the command cannot be split. `shardOf` is of a key. */
export function splitOverKeys(argv: Argv, shardOf: (key: Uint8Array) => number): Split | undefined {
  const isOnce = commandOf(argv)?.name === 'conclave.session';
  const head = isOnce ? argv.slice(0, SESSION_WORDS) : [];
  const command = isOnce ? argv.slice(SESSION_WORDS) : argv;
  const spec = commandOf(command);
  const [name] = command;
  if (spec === undefined || name === undefined) return undefined;
  const isGet = spec.name === 'mget';
  if (!isGet && !Object.hasOwn(OF_KEYS, spec.name)) return undefined;
  const { step, join } = isGet ? { step: 1, join: joinOfGets(command, shardOf) } : rowOf(spec);
  if ((command.length - 1) % step !== 0) return undefined;
  const parts = new Map<number, Uint8Array[]>();
  for (let at = 1; at < command.length; at += step) {
    const shard = shardOf(command[at] as Uint8Array);
    const words = parts.get(shard) ?? [...head, name];
    if (words.length === head.length + 1) parts.set(shard, words);
    words.push(...command.slice(at, at + step));
  }
  return { parts: [...parts].map(([shard, words]) => ({ shard, argv: words })), join };
}

/** The same command to each of the shards. Undefined: one of them is no answer for all. */
export function splitOverAll(
  { name }: CommandSpec,
  argv: Argv,
  shards: readonly number[],
): Split | undefined {
  const join = OF_ALL_KEYS[name];
  return join && { parts: shards.map((shard) => ({ shard, argv })), join };
}

function rowOf({ name }: CommandSpec) {
  return OF_KEYS[name] as (typeof OF_KEYS)[string];
}

/** The values in the order of the keys; shards stand in the order of their first. */
function joinOfGets(argv: Argv, shardOf: (key: Uint8Array) => number): Join {
  const shards = keysOf(argv).map(shardOf);
  const order = [...new Set(shards)];
  return (replies) => {
    const next = order.map(() => 0);
    const values = shards.map((shard): Reply => {
      const at = order.indexOf(shard);
      const index = next[at] as number;
      next[at] = index + 1;
      return (replies[at] as readonly Reply[])[index] ?? null;
    });
    return bounded(values);
  };
}

function bounded(replies: readonly Reply[]): Reply {
  return bulkBytes(replies) > BATCH_BYTES_MAX ? VALUES_TOO_LONG : replies;
}
