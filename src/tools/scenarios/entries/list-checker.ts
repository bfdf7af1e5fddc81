/** Checks the result of `list` against the states that the store had during the call (S123). */
import type { Entry, KeyListOptions } from '../../../services/kv/entries/listing.js';
import { ALL_KEYS } from './plan.js';
import { toUtf8 } from './text.js';
import { describeWrite, isSameEntry, type Timeline } from './timeline.js';

/** Call this before the listing starts, and pass its entries to the returned function. */
export function listChecker(
  timeline: Timeline,
  range: KeyListOptions,
): (listed: readonly Entry[], end: { readonly isComplete: boolean }) => void {
  const { prefix = '', after = '', limit = Infinity } = range;
  const versionsOf = timeline.mark();
  const report = (problem: string): void =>
    timeline.fail('S123', `the list ${JSON.stringify(range)} ${problem}`);
  return (listed, { isComplete }) => {
    let last = after;
    for (const entry of listed) {
      const { key } = entry;
      if (!isBefore(last, key) || !key.startsWith(prefix)) report(`has '${key}' after '${last}'`);
      if (!versionsOf(key).some(({ entries }) => isSameEntry(entries.get(key), entry))) {
        report(`has ${describeWrite(entry)}, which was not current during the call`);
      }
      last = key;
    }
    if (listed.length > limit) report(`has ${listed.length} entries`);
    const coversRange = isComplete && listed.length < limit;
    for (const key of ALL_KEYS) {
      const isInRange =
        key.startsWith(prefix) && isBefore(after, key) && (coversRange || isBefore(key, last));
      if (!isInRange || listed.some((it) => it.key === key)) continue;
      if (versionsOf(key).every(({ entries }) => entries.has(key))) report(`lacks '${key}'`);
    }
  };
}

function isBefore(a: string, b: string): boolean {
  return toUtf8(a) < toUtf8(b);
}
