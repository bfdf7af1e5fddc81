import { test } from 'tap';
import { electionMsIn } from '../../bench/peers/election-log.js';

const SIGNAL_MS = Date.UTC(2026, 0, 1);
const timeAt = (ms: number): string => new Date(SIGNAL_MS + ms).toISOString();
const logOf = (...lines: object[]): string => lines.map((it) => `${JSON.stringify(it)}\n`).join('');

test("bench failover: an election ends with the data group's winner's own line", async (t) => {
  const won = { event: 'leader_elected', group: 1, replica: 'a', leader: 'a', durationMs: 5 };
  const others = logOf(
    { ...won, time: timeAt(-1) },
    { ...won, time: timeAt(10), group: 0 },
    { ...won, time: timeAt(20), event: 'leader_restored' },
    { ...won, time: timeAt(30), replica: 'b' },
  );
  t.equal(electionMsIn([others], SIGNAL_MS), undefined);
  const winner = `cut off"}\n${logOf({ ...won, time: timeAt(40) })}{"time":`;
  t.equal(electionMsIn([logOf({ ...won, time: timeAt(90) }), others, winner], SIGNAL_MS), 40);
});

test("bench failover: etcd's election ends when it became leader, in any time zone", async (t) => {
  const log = logOf(
    { ts: timeAt(5), msg: '23f3 became candidate at term 3' },
    { ts: '2026-01-01T01:00:00.125+0100', msg: '23f3 became leader at term 3' },
  );
  t.equal(electionMsIn([log], SIGNAL_MS), 125);
});
