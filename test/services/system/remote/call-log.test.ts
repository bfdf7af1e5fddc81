/** The rows that a driver keeps for remote callers. */
import { test } from 'tap';
import { CallLog } from '../../../../src/services/system/calls/call-log.js';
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
