/**
 * S26: a node's size counters are accurate, and a leader rejects work exactly when a limit is
 * reached.
 */
import { bytesOf, type CheckedStep, ROUNDING_BYTES } from './step.js';

/** So many reads may wait for the first commit of a term. */
export const EARLY_READS = 65_536;

export function checkBusy({ event, was, effects }: CheckedStep): string | undefined {
  const { leader, log, commitIndex, options } = was;
  if (leader === null) return undefined;
  const isRefused = effects.some((it) => it.type === 'refuse');
  if (event.type === 'readsRequested') {
    const count = commitIndex < leader.startIndex ? leader.early.length + event.waiters.length : 0;
    if (isRefused === count > EARLY_READS) return undefined;
    return `S26: it ${isRefused ? 'refuses' : 'takes'} reads, with which ${count} would wait`;
  }
  if (leader.transfer !== null) return undefined;
  const over = bytesOf(log, commitIndex + 1, log.lastIndex) - options.uncommittedBytesMax;
  if (Math.abs(over) <= ROUNDING_BYTES || isRefused === over > 0) return undefined;
  return `S26: ${over} bytes above its bound it ${isRefused ? 'refuses' : 'takes'} proposals`;
}

/** After a change of the log: its sizes cover it, and no write under way has what is gone. */
export function checkMarks({ was, is, effects }: CheckedStep): string | undefined {
  const { sizes, firstIndex, lastIndex } = is.log;
  const isCovered = sizes[0]?.[0] === firstIndex - 1 && sizes.at(-1)?.[0] === lastIndex;
  if (!isCovered || sizes.some((it, at) => at > 0 && it[0] <= (sizes[at - 1]?.[0] ?? 0))) {
    return `S26: the sizes of ${firstIndex} … ${lastIndex} are ${JSON.stringify(sizes)}`;
  }
  let kept = was.log.lastIndex;
  for (const it of effects) {
    if (it.type === 'persistEntries') kept = it.first - 1;
    else if (it.type === 'persistSnapshot' && it.isReset) kept = was.commitIndex;
  }
  if (is.durableIndex > kept) return `S38: all behind ${kept} is new, and counts as on its disk`;
  const wrong = was.unsynced.find(({ token, lastIndex: had }, at) => {
    const write = is.unsynced[at];
    return write?.token === token && write.lastIndex !== Math.min(had, kept);
  });
  return wrong && `S38: all up to ${kept} stays, and write ${wrong.token} is not taken to say so`;
}
