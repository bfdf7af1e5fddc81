/** Rare orders of events in a cluster, which its parts get here directly. */
import { test } from 'tap';
import { CallLog } from '../../../../src/services/system/calls/call-log.js';
import {
  CALLERS_PER_SLOT,
  CORRELATIONS_PER_SLOT,
} from '../../../../src/services/system/messaging/call-header.js';
import type { RowKey } from '../../../../src/services/system/storage/rows.js';

function replicatedLog() {
  const rows = new Map<RowKey, Uint8Array>();
  const confirmed = new Map<number, number>();
  let nowMs = 0;
  const receipts = {
    elapsedMs: () => ++nowMs,
    confirmedMs: (slot: number) => confirmed.get(slot) ?? 0,
  };
  const log = new CallLog([], receipts);
  const write = () => log.store((key, value) => (value ? rows.set(key, value) : rows.delete(key)));
  const reply = (slot: number, number: number, bytes = 1) => {
    const correlation = slot * CORRELATIONS_PER_SLOT + number;
    log.replyWaits({ to: 'app', kind: 'custom', correlation, payload: new Uint8Array(bytes) });
    const onCommit = write();
    log.replySent();
    onCommit?.();
  };
  return {
    reply,
    call(slot: number, number: number, bytes = 1) {
      log.take('app', { caller: slot * CALLERS_PER_SLOT, number, floor: number });
      reply(slot, number, bytes);
    },
    confirm: (slot: number) => confirmed.set(slot, ++nowMs),
    /** Returns whether the cleanup has written. */
    cleanUp() {
      const writes = log.prepareCleanup();
      write()?.();
      return writes;
    },
    /** The numbers of the calls whose replies a successor would send to the slot. */
    storedFor(slot: number) {
      const { loadedReplies } = new CallLog([...rows], receipts);
      const numbers = loadedReplies.map(
        (it) => Number(it.correlation) - slot * CORRELATIONS_PER_SLOT,
      );
      return numbers.filter((it) => it > 0 && it < CORRELATIONS_PER_SLOT);
    },
  };
}

test('a reply stays stored until its server has it, whichever driver was called', async (t) => {
  const log = replicatedLog();
  log.reply(1, 7);
  log.call(1, 1);
  for (let number = 1; number <= 50; number++) {
    log.confirm(2);
    log.call(2, number);
  }
  t.same(
    [log.storedFor(1), log.storedFor(2)],
    [
      [7, 1],
      [49, 50],
    ],
  );
  log.confirm(1);
  log.call(1, 2);
  t.same(log.storedFor(1), [2]);
});

test('a driver keeps only the latest replies of a server that is gone', async (t) => {
  const log = replicatedLog();
  for (let number = 1; number <= 10; number++) log.call(1, number, 5 << 20);
  t.same(log.storedFor(1), [6, 7, 8, 9, 10]);
});

test('an idle driver deletes a large reply once it has arrived, and then stops writing', async (t) => {
  const log = replicatedLog();
  log.call(1, 1, 1 << 20);
  t.same([log.cleanUp(), log.cleanUp(), log.storedFor(1)], [true, false, [1]]);
  log.confirm(1);
  t.same([log.cleanUp(), log.cleanUp(), log.storedFor(1)], [true, false, []]);
});
