/** Delivers messages to the inboxes of a shard's instances, exactly once and in order. */
import { limit } from '../../machines/limits.js';
import { getOrAdd } from '../get-or-add.js';
import { noteGrowth, type Row } from './instance-table.js';
import { convertTimes, createsRecipient, isPinned, mergeByTime, sentMicrosOf } from './messages.js';
import {
  CREATING,
  type DELIVER,
  PLACEHOLDER,
  PLAIN_COMMIT,
  type ReplyOf,
  type Transfer,
} from './protocol.js';
import { awaitsCreation, ignoresMessages, isHeld, NONE, rowAfter, viewedInboxOf } from './rows.js';
import type { ShardState } from './shard-state.js';

/** While all inboxes together exceed this size, messages wait in their senders' outboxes. */
export const INBOXES_BYTES_MAX = limit('durable.inboxesBytes', 64 * 1024 * 1024, [64, 512]);

export function deliver(
  shard: ShardState,
  transfer: Transfer,
  bytesMax: number,
): ReplyOf<typeof DELIVER> {
  const { from, first, messages } = convertTimes(transfer, shard.nowMicros);
  const next = shard.received.get(from) ?? 0;
  if (first > next || shard.table.inboxBytes >= bytesMax) return { next, missing: NONE };
  const bodies = new Map<string, string[]>();
  const fresh = messages.slice(next - first);
  for (const { key, body } of fresh) getOrAdd(bodies, key, () => []).push(body);
  const missing: string[] = [];
  for (const [key, added] of bodies) {
    let row = shard.table.get(key);
    if (shard.isUpgraded && (row === undefined || row.record === PLACEHOLDER)) {
      keepMessages(shard, key, added);
      continue;
    }
    if (added.some(createsRecipient)) row ??= newPlaceholder(shard, key);
    if (row === undefined) missing.push(key);
    else if (!ignoresMessages(row)) receive(shard, row, added);
  }
  shard.received.set(from, next + fresh.length);
  return { next: next + fresh.length, missing };
}

/** Keeps messages for the next instance with this key, which would ignore the pinned ones. */
export function keepMessages(shard: ShardState, key: string, inbox: readonly string[]): void {
  const kept = shard.isUpgraded ? inbox.filter((body) => !isPinned(body)) : inbox;
  if (kept.length > 0) receive(shard, shard.table.get(key) ?? newPlaceholder(shard, key), kept);
}

function newPlaceholder(shard: ShardState, key: string): Row {
  const fields = { key, host: '', expected: 0, record: PLACEHOLDER, state: CREATING };
  return rowAfter(undefined, { ...PLAIN_COMMIT, ...fields }, ++shard.counter, shard.nowMicros);
}

function receive(shard: ShardState, row: Row, added: readonly string[]): void {
  const last = row.inbox.at(-1);
  // Otherwise the instance is due already, or a host has claimed it.
  const wasIdle = last === undefined || row.isAwaited;
  const isAwaited = shard.isUpgraded && wasIdle && awaitsCreation(row.record, added);
  const wakes = wasIdle && !isAwaited && !isHeld(row);
  const wakeMicros = Math.min(row.wakeMicros, wakes ? shard.nowMicros : Infinity);
  // The order between senders matters only if a timer may have to fire between their messages.
  const isLate = last !== undefined && sentMicrosOf(added[0] as string) < sentMicrosOf(last);
  const sorts = isLate && (isHeld(row) || row.timerMicros <= sentMicrosOf(last));
  // The pending steps of a held instance refer to messages from before its last commit.
  const fixedMicros = isHeld(row) ? row.committedMicros : 0;
  const inbox = sorts ? mergeByTime(row.inbox, added, fixedMicros) : row.inbox.concat(added);
  noteGrowth(row.inbox, added, inbox);
  // A commit consumes messages by their position, so a new order needs a new version. Only the
  // messages in a view count, or a stream of late messages would make every commit conflict.
  const isReordered = sorts && viewedInboxOf(row).some((body, at) => body !== inbox[at]);
  const version = isReordered ? ++shard.counter : row.version;
  shard.table.set({ ...row, inbox, wakeMicros, version, isAwaited });
}
