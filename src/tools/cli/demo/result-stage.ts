/**
 * The demo's verification stage. It writes the index to the store and reads it back, then stops the
 * clerks and checks their history for linearizability.
 */
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { checkLinearizable, models } from '../../checker/public.js';
import { formatDuration } from '../quantities.js';
import type { DemoStore } from './demo-store.js';
import type { StageContext, StageReport } from './stage.js';

export const RESULT_TITLE = 'Verification: store the index, read it back and check the history';

/** The maximum number of requests in flight. */
const WINDOW = 2048;
const CHECK_MS = 20_000;

const OUTCOMES = {
  linearizable: { outcome: 'the history is linearizable', holds: true },
  violation: { outcome: 'the history is NOT linearizable', holds: false },
  unknown: { outcome: 'the check did not finish', holds: undefined },
};

export async function resultStage(
  context: StageContext,
  store: DemoStore,
  index: readonly string[],
  checkMs = CHECK_MS,
): Promise<StageReport> {
  const { narrate } = context;
  const entries = index.map((line) => {
    const at = line.indexOf(' ');
    return [line.slice(0, at), line.slice(at + 1)] as const;
  });
  const clerk = store.clerk('indexer');
  const storedMs = context.nowMs();
  await each(entries, (entry) => clerk('put', ...entry));
  const readMs = context.nowMs();
  let missing = 0;
  await each(entries, async ([word, places]) => {
    if ((await clerk('get', word)) !== places) missing++;
  });
  const checkedMs = context.nowMs();
  narrate(
    `${plural(entries.length, 'word')} stored in ${formatDuration(readMs - storedMs)}, ` +
      `read back in ${formatDuration(checkedMs - readMs)}, ${missing} missing`,
  );
  await store.stop();
  const operations = store.history;
  const { verdict } = checkLinearizable(operations, models.kv, { timeoutMs: checkMs });
  const endedMs = context.nowMs();
  const { outcome, holds } = OUTCOMES[verdict];
  narrate(`${plural(operations.length, 'operation')} on the store: ${outcome}`);
  const lost = missing === 0 ? 'nothing lost' : `${formatCount(missing)} LOST`;
  return {
    rows: [
      {
        atMs: storedMs,
        what: 'index stored and read back',
        outcome: `${plural(entries.length, 'word')}, ${lost}`,
        durationMs: checkedMs - storedMs,
      },
      {
        atMs: checkedMs,
        what: 'history checked',
        outcome: `${plural(operations.length, 'operation')}: ${holds ? verdict : outcome}`,
        durationMs: endedMs - checkedMs,
      },
    ],
    checks: [
      { claim: 'the store contains the whole index', holds: missing === 0 },
      { claim: 'the history of the store is linearizable', holds },
    ],
    facts: { words: entries.length, missing, operations: operations.length, verdict },
  };
}

async function each<T>(entries: readonly T[], visit: (it: T) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < entries.length; from += WINDOW) {
    await Promise.all(entries.slice(from, from + WINDOW).map(visit));
  }
}
