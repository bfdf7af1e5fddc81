/** Checks and records the idempotency keys of commits, from `RETAINING_SNAPSHOT` on. */
import type { Row } from './instance-table.js';
import { createsRecipient } from './messages.js';
import {
  ANY_EVENT,
  IDEMPOTENCY_KEYS_MAX,
  type LOOK_UP,
  lacksState,
  marked,
  type ReplyOf,
  type RequestOf,
  type View,
} from './protocol.js';
import { type Commit, NONE } from './rows.js';
import type { ShardState } from './shard-state.js';

/**
 * Returns the view of a conflict if the commit repeats a key that has left the row's list. That
 * view lists the key, and has a new version, so that the host adopts it and runs its batch again.
 */
export function viewOfRepeatedKeys(shard: ShardState, row: Row, commit: Commit): View | undefined {
  const { extension, isRefusable, idempotencyKeys } = commit;
  if (shard.olderKeys.size === 0) return undefined;
  // A commit that cannot be refused may end a lock, whose actions have already run.
  const added = isRefusable ? idempotencyKeys : NONE;
  const unchecked = extension?.uncheckedKeys.flatMap((it) => [it, marked(it)]) ?? added;
  const repeated = unchecked.filter((it) => shard.olderKeys.has(row, it));
  if (repeated.length === 0) return undefined;
  shard.table.set({ ...row, version: ++shard.counter });
  const view = shard.view(row.key, commit.host, shard.nowMicros);
  return { ...view, idempotencyKeys: [...repeated, ...view.idempotencyKeys] };
}

/** Returns `Row.eventDigests` after the commit, and keeps the keys that leave the row's list. */
export function recordKeys(
  shard: ShardState,
  before: Row | undefined,
  created: number,
  commit: Commit,
): Row['eventDigests'] {
  const { idempotencyKeys: added, extension } = commit;
  const digestsBefore = before?.eventDigests ?? NONE;
  if (added.length === 0) return digestsBefore;
  const keysBefore = before?.idempotencyKeys ?? NONE;
  const addedDigests = added.map((_, at) => extension?.eventDigests[at] ?? ANY_EVENT);
  const eventDigests = digestsBefore.concat(addedDigests);
  const surplus = keysBefore.length + added.length - IDEMPOTENCY_KEYS_MAX();
  if (surplus <= 0) return eventDigests;
  const all = { created, idempotencyKeys: keysBefore.concat(added), eventDigests };
  shard.olderKeys.takeFrom(all, surplus, shard.nowMicros);
  return eventDigests.slice(-IDEMPOTENCY_KEYS_MAX());
}

export function lookUp(
  shard: ShardState,
  { key, host, extension }: RequestOf<typeof LOOK_UP>,
  nowMicros: number,
): ReplyOf<typeof LOOK_UP> {
  const view = shard.view(key, host, nowMicros);
  const row = shard.table.get(key);
  if (row === undefined || extension === undefined) return { view };
  const keys = extension.flatMap((it) => [it, marked(it)]);
  const usedKeys = keys.flatMap((it) => shard.olderKeys.find(row, it) ?? []);
  const creator = (lacksState(row.record) && row.inbox.find(createsRecipient)) || '';
  return { view, found: { usedKeys, creator } };
}
