/** The Raft labs, part D: compaction of the log (labs 2D and 3D). */
import type { Script } from '../script.js';
import type { RaftLab } from './raft-lab.js';
import { raftTest } from './sim-bed.js';

/** A service takes a snapshot every so many commands. */
const SNAPSHOT_EVERY = 10;
/** Term, vote and log together; the labs' bound, made for Go's encoding. */
const LOG_BYTES_MAX = 2000;
const ROUNDS = 30;

/** The fault that a server suffers in each round. */
type Trouble = 'none' | 'disconnect' | 'crash';

function snapshots(trouble: Trouble): (lab: RaftLab) => Script {
  return function* (lab) {
    yield* lab.one(lab.command(), { servers: 3, retry: true });
    let leader = yield* lab.checkOneLeader();
    for (let round = 0; round < ROUNDS; round++) {
      const next = lab.after(leader);
      // In every third round it is the leader that is struck.
      const [victim, sender] = round % 3 === 1 ? [leader, next] : [next, leader];
      const remaining = yield* strike(lab, trouble, victim);
      yield* proposeSome(lab, sender);
      yield* lab.one(lab.command(), { servers: remaining, retry: true });
      yield* checkLogSize(lab);
      if (trouble === 'none') continue;
      if (trouble === 'crash') yield* lab.start(victim);
      lab.connect(victim);
      yield* lab.one(lab.command(), { servers: 3, retry: true });
      leader = yield* lab.checkOneLeader();
    }
  };
}

/** How many servers are left. */
function* strike(lab: RaftLab, trouble: Trouble, victim: number): Script<number> {
  if (trouble === 'none') return 3;
  if (trouble === 'disconnect') lab.disconnect(victim);
  else yield* lab.crash(victim);
  yield* lab.one(lab.command(), { servers: 2, retry: true });
  return 2;
}

/** Enough for a snapshot or two: 5 to 14, the 11 of 2021 among them. */
function* proposeSome(lab: RaftLab, sender: number): Script {
  const count = SNAPSHOT_EVERY / 2 + lab.random.below(SNAPSHOT_EVERY);
  yield* lab.proposeBurst(sender, lab.commands(count));
}

function* checkLogSize(lab: RaftLab): Script {
  const bytes = yield* lab.logSize();
  lab.expect(bytes < LOG_BYTES_MAX, `a log of ${bytes} bytes, not below ${LOG_BYTES_MAX}`);
}

function* restartAll(lab: RaftLab): Script {
  yield* lab.crash(...lab.all());
  yield* lab.restart(...lab.all());
}

function* snapshotAllCrash(lab: RaftLab): Script {
  yield* lab.one(lab.command(), { servers: 3, retry: true });
  for (let round = 0; round < 5; round++) {
    const count = SNAPSHOT_EVERY / 2 + lab.random.below(SNAPSHOT_EVERY);
    for (let n = 0; n < count; n++) yield* lab.one(lab.command(), { servers: 3, retry: true });
    const before = yield* lab.one(lab.command(), { servers: 3, retry: true });
    yield* restartAll(lab);
    const after = yield* lab.one(lab.command(), { servers: 3, retry: true });
    lab.expect(after >= before + 1, `index ${after} after the crash, ${before} before it`);
  }
}

/** A server that rewrites its state after a restart must not lose the snapshot. */
function* snapshotInit(lab: RaftLab): Script {
  for (let n = 0; n < SNAPSHOT_EVERY + 1; n++) {
    yield* lab.one(lab.command(), { servers: 3, retry: true });
  }
  yield* lab.one(lab.command(), { servers: 3, retry: true });
  for (let round = 0; round < 2; round++) {
    yield* restartAll(lab);
    yield* lab.one(lab.command(), { servers: 3, retry: true });
  }
}

const PLAN = { servers: 3, snapshotEvery: SNAPSHOT_EVERY };
const UNRELIABLE = { ...PLAN, unreliable: true };

export const PART_D = [
  raftTest('D', 'SnapshotBasic', { ...PLAN, onThreads: true }, snapshots('none')),
  raftTest('D', 'SnapshotInstall', PLAN, snapshots('disconnect')),
  raftTest('D', 'SnapshotInstallUnreliable', UNRELIABLE, snapshots('disconnect')),
  raftTest('D', 'SnapshotInstallCrash', PLAN, snapshots('crash')),
  raftTest('D', 'SnapshotInstallUnCrash', UNRELIABLE, snapshots('crash')),
  raftTest('D', 'SnapshotAllCrash', PLAN, snapshotAllCrash),
  raftTest('D', 'SnapshotInit', PLAN, snapshotInit),
  // In 2025 these two run on the unreliable network.
  raftTest('D', 'SnapshotAllCrashUnreliable', UNRELIABLE, snapshotAllCrash),
  raftTest('D', 'SnapshotInitUnreliable', UNRELIABLE, snapshotInit),
];
