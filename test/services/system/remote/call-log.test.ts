/** The rows that a driver keeps for callers in other processes. */
import { test } from 'tap';
import { CallLog } from '../../../../src/services/system/calls/call-log.js';
import {
  CALLERS_PER_SLOT,
  CORRELATIONS_PER_SLOT,
} from '../../../../src/services/system/messaging/call-header.js';
import {
  CALLER_CELLS,
  CallerTable,
} from '../../../../src/services/system/messaging/caller-table.js';

test('an idle driver deletes the row of its last caller, and takes no more of its calls', async (t) => {
  const table = new CallerTable(new Float64Array(CALLER_CELLS), () => 0);
  const rows = new Map<string, Uint8Array>();
  const store = (log: CallLog) =>
    log.store((key, value) => (value ? rows.set(key, value) : rows.delete(key)));
  const call = { caller: -77, number: 1, floor: 1 };
  table.add(call.caller);
  const first = new CallLog([], undefined, table);
  t.equal(first.take('application', call), 'new');
  store(first);
  t.equal(rows.size, 2);

  const restarted = new CallLog([...rows], undefined, table);
  t.equal(restarted.take('application', call), 'repeated');
  table.delete(call.caller);
  t.same(restarted.forgetEndedCallers(), [call.caller]);
  t.ok(restarted.prepareCleanup());
  store(restarted);
  t.equal(rows.size, 1);
  t.notOk(restarted.needsCleanup);
  t.equal(restarted.take('application', call), 'repeated');
});

test('a reply stays stored for the next active server until its caller has it', async (t) => {
  let confirmedMs = -Infinity;
  const receipts = { elapsedMs: () => 0, confirmedMs: () => confirmedMs };
  const rows = new Map<string, Uint8Array>();
  const log = new CallLog([], receipts);
  const commit = (number: number): void => {
    log.take('application', { caller: 2 * CALLERS_PER_SLOT, number, floor: number });
    log.store((key, value) => (value ? rows.set(key, value) : rows.delete(key)))?.();
  };
  const repeated = () => new CallLog([...rows], receipts).loadedReplies.map((it) => it.correlation);
  const correlation = CORRELATIONS_PER_SLOT + 7;
  const payload = new Uint8Array(1);
  log.replyWaits({ to: 'application', kind: 'custom', rpc: 'reply', correlation, payload });
  commit(1);
  log.replySent();
  for (const number of [2, 3, 4]) commit(number);
  t.same(repeated(), [correlation]);
  confirmedMs = 1;
  commit(5);
  t.same(repeated(), []);
});
