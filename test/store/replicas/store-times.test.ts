import { test } from 'tap';
import { raftOptions, SLEEP_MICROS, sharedSettings } from '../../../src/store/replicas/options.js';
import { CLUSTER_OPTIONS } from '../../../src/tools/scenarios/raft/silence.js';

function millisOf(...given: Parameters<typeof raftOptions>): number[] {
  const { electionMinMicros, heartbeatMicros, reserveMicros } = raftOptions(...given);
  return [electionMinMicros, heartbeatMicros, reserveMicros].map((micros) => micros / 1000);
}

test('store times: a deferred follower waits a fifth of a heartbeat, at most 20 ms, unless configured', (t) => {
  t.same(millisOf({}, 'sharded'), [300, 100, 20]);
  t.same(millisOf({}, 'cluster'), [600, 100, 20]);
  t.same(millisOf({ electionMs: [30, 60] }, 'cluster'), [30, 10, 2]);
  t.same(millisOf({ electionMs: [3000, 6000] }, 'sharded'), [3000, 1000, 20]);
  t.same(millisOf({ options: { reserveMicros: 0 } }, 'sharded'), [300, 100, 0]);
  t.end();
});

test('store times: a cluster detects silence, unless its election timeout is set', (t) => {
  const detects = (...given: Parameters<typeof raftOptions>) =>
    raftOptions(...given).silenceMicros !== 0;
  t.ok(detects({}, 'cluster'));
  t.notOk(detects({ electionMs: [600, 1200] }, 'cluster'));
  t.notOk(detects({ options: { electionMinMicros: 200_000 } }, 'cluster'));
  t.notOk(detects({ options: { silenceMicros: 0 } }, 'cluster'));
  t.ok(detects({ electionMs: [600, 1200], options: { silenceMicros: 1000 } }, 'cluster'));
  t.end();
});

test("store times: the simulation of silent leaders has a cluster's defaults", async (t) => {
  t.strictSame(CLUSTER_OPTIONS, raftOptions({ options: { sleepMicros: SLEEP_MICROS } }, 'cluster'));
});

test('store options: lease reads are the default only where the replicas share a clock', (t) => {
  const defaults = (['group', 'sharded', 'cluster'] as const).map((it) => raftOptions({}, it));
  t.same(
    defaults.map((it) => it.leaseReads),
    [true, true, false],
  );
  t.equal(raftOptions({ options: { leaseReads: false } }, 'group').leaseReads, false);
  t.equal(raftOptions({ options: { leaseReads: true } }, 'cluster').leaseReads, true);
  t.end();
});

test('store options: a server that would not honor a lease has other shared settings', (t) => {
  const settingsOf = (options: object) => sharedSettings(raftOptions({ options }, 'cluster'));
  const leased = { leaseReads: true, electionMinMicros: 200_000 };
  const unsafe = [{ leaseReads: false }, { checkQuorum: false }, { electionMinMicros: 199_999 }];
  for (const it of unsafe) t.not(settingsOf({ ...leased, ...it }), settingsOf(leased));
  t.equal(settingsOf({ ...leased, heartbeatMicros: 10_000 }), settingsOf(leased));
  t.equal(settingsOf({ electionMinMicros: 200_000 }), settingsOf({}), 'no lease, no constraint');
  t.end();
});
