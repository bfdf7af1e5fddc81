/**
 * S26: a node tracks its log's size and disk positions with a few marks. After a snapshot it
 * rewrites a short log tail and leaves a long one in place.
 */
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { LogMetadata } from '../../../../../../machines/raft/log-metadata.js';
import { bytesOf, type CheckedStep, ROUNDING_BYTES } from './step.js';

const MARKS_MAX = 256;
const MARK_BYTES = 32 * 1024;

type EffectOf<T extends RaftEffect['type']> = Extract<RaftEffect, { type: T }>;

function totalOf({ sizes }: LogMetadata): number {
  return (sizes.at(-1)?.[1] ?? 0) - (sizes[0]?.[1] ?? 0);
}

export function checkGrowth(
  step: CheckedStep,
  effect: EffectOf<'persistEntries'>,
): string | undefined {
  const { was, is } = step;
  const { first, skip, entries } = effect;
  const count = is.log.lastIndex - first + 1;
  const added = (entries.length * count) / (count + skip);
  const isCut = first <= was.log.lastIndex;
  const kept = isCut ? bytesOf(was.log, was.log.firstIndex, first - 1) : totalOf(was.log);
  if (Math.abs(totalOf(is.log) - kept - added) > ROUNDING_BYTES) {
    return `S26: ${kept} bytes and ${added} more are taken for ${totalOf(is.log)}`;
  }
  const before = was.log.sizes;
  const after = is.log.sizes;
  const isApart = (after.at(-1)?.[1] ?? 0) - (before.at(-2)?.[1] ?? -MARK_BYTES) >= MARK_BYTES;
  if (!isCut && !isThinned(before.length + Number(isApart), after.length)) {
    return `S26: ${after.length} marks of sizes after ${before.length}`;
  }
  return checkPlaces(step, effect);
}

/** When there are too many, every other one of the older half goes. */
function isThinned(wanted: number, count: number): boolean {
  return count === (wanted > MARKS_MAX ? wanted - MARKS_MAX / 4 : wanted);
}

function checkPlaces(
  { was, is }: CheckedStep,
  { first, token }: EffectOf<'persistEntries'>,
): string | undefined {
  const at = was.placed.findLastIndex((it) => it[0] <= first);
  const last = at < 0 ? undefined : was.placed[at];
  const apart =
    last === undefined ? Number.POSITIVE_INFINITY : bytesOf(was.log, last[0], first - 1);
  const over = apart - is.options.rewrittenBytesMax / 4;
  const isNoted = is.placed.at(-1)?.[1] === token;
  const isRight =
    (isNoted === over > 0 || Math.abs(over) <= ROUNDING_BYTES) &&
    isThinned(at + 1 + Number(isNoted), is.placed.length) &&
    (last === undefined || is.placed[0] === was.placed[0]);
  return isRight ? undefined : `S26: ${is.placed.length} places on the disk after ${at + 1}`;
}

export function checkTail(
  { was, is }: CheckedStep,
  { snapshot, isReset, writesTail, firstToken }: EffectOf<'persistSnapshot'>,
): string | undefined {
  const { firstIndex, lastIndex } = is.log;
  const kept = isReset ? 0 : bytesOf(was.log, firstIndex, lastIndex);
  if (Math.abs(totalOf(is.log) - kept) > ROUNDING_BYTES) return `S26: not ${kept} bytes are left`;
  const first = snapshot.index + 1;
  // Where an earlier life has written it nobody knows.
  const place = isReset ? undefined : was.placed.findLast(([from]) => from <= first);
  const over = bytesOf(was.log, first, lastIndex) - is.options.rewrittenBytesMax;
  if (Math.abs(over) > ROUNDING_BYTES && writesTail === (place !== undefined && over > 0)) {
    return `S26: a tail of ${over} bytes above the bound ${writesTail ? 'is written' : 'stays'}`;
  }
  const isPlaced =
    is.unsyncedSnapshots.at(-1)?.before === (writesTail ? firstToken : place?.[1]) &&
    (writesTail ? `${is.placed}` === `${first},${firstToken}` : is.placed === was.placed);
  return isPlaced ? undefined : `S38: it does not know where ${first} is on its disk`;
}
