/** The Raft labs, part A: elections (labs 2A and 3A). */
import { ELECTION_MILLIS } from '../lab-cluster.js';
import type { Script } from '../script.js';
import type { RaftLab } from './raft-lab.js';
import { raftTest } from './sim-bed.js';

/**
 * Differs from the labs, which only warn if the term changes without a failure. On a real clock it
 * is still only a warning, because a busy machine may send a heartbeat late.
 */
function* initialElection(lab: RaftLab): Script {
  yield* lab.checkOneLeader();
  yield* lab.sleep(50);
  const term = yield* lab.checkTerms();
  lab.expect(term >= 1, `term ${term} is not at least 1`);
  yield* lab.sleep(2 * ELECTION_MILLIS);
  const later = yield* lab.checkTerms();
  lab.expectStricter(
    later === term || !lab.world.isExact,
    `the term after two calm seconds: ${later} instead of ${term}`,
  );
  yield* lab.checkOneLeader();
}

function* reElection(lab: RaftLab): Script {
  const first = yield* lab.checkOneLeader();
  lab.disconnect(first);
  yield* lab.checkOneLeader();
  // The old leader comes back and must not disturb the new one.
  lab.connect(first);
  const second = yield* lab.checkOneLeader();
  const other = lab.after(second);
  lab.disconnect(second, other);
  yield* lab.sleep(2 * ELECTION_MILLIS);
  yield* lab.checkNoLeader();
  lab.connect(other);
  yield* lab.checkOneLeader();
  lab.connect(second);
  yield* lab.checkOneLeader();
}

function* manyElections(lab: RaftLab): Script {
  yield* lab.checkOneLeader();
  for (let round = 1; round < 10; round++) {
    const away = [0, 0, 0].map(() => lab.random.below(lab.servers));
    lab.disconnect(...away);
    yield* lab.checkOneLeader();
    lab.connect(...away);
  }
  yield* lab.checkOneLeader();
}

export const PART_A = [
  raftTest('A', 'InitialElection', { servers: 3, onThreads: true }, initialElection),
  raftTest('A', 'ReElection', { servers: 3, onThreads: true }, reElection),
  raftTest('A', 'ManyElections', { servers: 7 }, manyElections),
];
