import { test } from 'tap';
import { MajorityClock } from '../../../../src/services/system/cluster/majority-clock.js';
import { EMPTY_STATE } from '../../../../src/services/system/cluster/table/protocol.js';
import { clusterUnixMs, Tenure } from '../../../../src/services/system/cluster/tenure.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

const HOUR = 3_600_000;
const NOW = 1_000 * HOUR;
const SERVERS = ['a', 'b', 'c'].map((name) => ({ name }));

/** The time of an epoch, given the table's time and the clocks of the servers that are up. */
function timeWith(tableMs: number, clocks: Record<string, number>): number {
  const loop = new ManualLoop();
  const majorityClock = new MajorityClock(loop);
  for (const [name, unixMs] of Object.entries(clocks)) majorityClock.note(name, unixMs, SERVERS);
  const { cells } = new Tenure({
    loop,
    table: {} as never,
    claimed: { ...EMPTY_STATE, epoch: 1, holder: 'a', unixMs: tableMs },
    claimSentMs: loop.elapsedMs(),
    majorityClock,
    sharedNumbers: (length) => new Float64Array(length),
    onEnd: () => {},
  });
  return clusterUnixMs(loop, cells);
}

test("an epoch's time is never behind the clocks of a majority", async (t) => {
  const stopped = NOW - 12 * HOUR;
  t.equal(timeWith(stopped, { a: NOW, c: NOW + 5_000 }), NOW, 'downtime counts');
  t.equal(timeWith(NOW, { a: NOW, c: NOW + 2 * HOUR }), NOW, 'one fast clock does not');
  t.equal(timeWith(NOW, { a: NOW, c: NOW - 2 * HOUR }), NOW, 'nor does one slow clock');
  t.equal(timeWith(NOW, { c: NOW + 2 * HOUR }), NOW);
});
