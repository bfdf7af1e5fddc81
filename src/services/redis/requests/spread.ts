/**
 * Splits a command across shards when no single group owns them all. Each shard executes its part
 * independently, so the command is not atomic.
 */

import { bulk } from '../protocol/arguments.js';
import { type CommandSpec, commandOf, SESSION_WORDS } from '../store/commands.js';
import { tooLong } from '../store/execute.js';
import type { Reply } from '../store/reply.js';
import { type Argv, encodeCommand, encodeTransaction } from '../store/request.js';
import { type Join, splitOverAll, splitOverKeys } from '../store/splitting.js';
import { SpreadRequest } from './store-request.js';

/** Splits a multi-key command by the shard of each key. Returns undefined if it cannot be split. */
export function spreadOverKeys(
  argv: Argv,
  database: number,
  shardOf: (key: Uint8Array) => number,
): SpreadRequest | undefined {
  const split = splitOverKeys(argv, shardOf);
  if (split === undefined) return undefined;
  const parts = split.parts.map((part) => {
    return { shard: part.shard, bytes: encodeCommand(part.argv, 0, database) };
  });
  const isRead = commandOf(argv)?.kind === 'read';
  return new SpreadRequest({ parts, isRead, join: split.join });
}

/** `isDirect` is false inside `CONCLAVE.SESSION`. `random` is an unsigned 32-bit integer. */
export interface Scope {
  readonly shards: readonly number[];
  readonly isDirect: boolean;
  readonly random: number;
  readonly database: number;
}

/** Sends the same command to each shard. Returns undefined if the replies cannot be combined. */
export function spreadOverAll(
  spec: CommandSpec,
  argv: Argv,
  scope: Scope,
): SpreadRequest | undefined {
  const { shards, isDirect, random, database } = scope;
  if (spec.name === 'randomkey') return randomKey(argv, scope);
  const split = splitOverAll(spec, argv, shards);
  if (split === undefined) return undefined;
  const bytes = encodeCommand(argv, random, database);
  const parts = shards.map((shard) => ({ shard, bytes }));
  return new SpreadRequest({ parts, isRead: spec.kind === 'read' && isDirect, join: split.join });
}

/** Each shard returns a random key and its key count. One key is chosen, weighted by count. */
function randomKey(argv: Argv, { shards, random, database, isDirect }: Scope): SpreadRequest {
  const multi = [[bulk('DBSIZE')], argv];
  const bytes = encodeTransaction({ multi, watch: [] }, random, database);
  const join: Join = (replies) => {
    const drawn = replies as readonly (readonly [number, Reply])[];
    const total = drawn.reduce((count, [size]) => count + size, 0);
    let left = random % Math.max(1, total);
    for (const [size, key] of drawn) {
      if (left < size) return key;
      left -= size;
    }
    return null;
  };
  const parts = shards.map((shard) => ({ shard, bytes }));
  return new SpreadRequest({ parts, isRead: isDirect, join });
}

/** Validates a command before it is split, so that an invalid one is not partly executed. */
export function isValidForSplit(argv: Argv): boolean {
  if (tooLong(argv) !== undefined) return false;
  const command = commandOf(argv)?.name === 'conclave.session' ? argv.slice(SESSION_WORDS) : argv;
  return commandOf(command)?.name !== 'mset' || command.length % 2 === 1;
}
