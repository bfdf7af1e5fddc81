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
  const log = new CallLog([], { isReplicated: true });
  return {
    call(slot: number, number: number, floor = number, bytes = 1) {
      log.take('app', { caller: slot * CALLERS_PER_SLOT, number, floor });
      const correlation = slot * CORRELATIONS_PER_SLOT + number;
      log.replyWaits({ to: 'app', kind: 'custom', correlation, payload: new Uint8Array(bytes) });
      const onCommit = log.store((key, value) => (value ? rows.set(key, value) : rows.delete(key)));
      log.replySent();
      onCommit?.();
    },
    /** The numbers of the calls whose replies a successor would send to the slot. */
    storedFor(slot: number) {
      const { loadedReplies } = new CallLog([...rows], { isReplicated: true });
      const numbers = loadedReplies.map(
        (it) => Number(it.correlation) - slot * CORRELATIONS_PER_SLOT,
      );
      return numbers.filter((it) => it > 0 && it < CORRELATIONS_PER_SLOT);
    },
  };
}

test('a reply stays stored until its server shows that the call has ended', async (t) => {
  const log = replicatedLog();
  log.call(1, 1);
  for (let number = 1; number <= 50; number++) log.call(2, number);
  t.same([log.storedFor(1), log.storedFor(2)], [[1], [49, 50]]);
  log.call(1, 2);
  t.same(log.storedFor(1), [2]);
});

test('one long call keeps only the latest replies of its server', async (t) => {
  const log = replicatedLog();
  for (let number = 1; number <= 100; number++) log.call(1, number, 1, 500_000);
  t.same(log.storedFor(1), [96, 97, 98, 99, 100]);
});
