/** The Raft labs, part B: log replication (labs 2B and 3B). */
import { ELECTION_MILLIS } from '../lab-cluster.js';
import type { Script } from '../script.js';
import type { RaftLab, Started } from './raft-lab.js';
import { raftTest } from './sim-bed.js';

/** The number of attempts for tests that a term change can disturb. */
const TRIES = 5;

function* basicAgree(lab: RaftLab): Script {
  for (let index = 1; index <= 3; index++) {
    lab.checkUncommitted(index);
    lab.equal(yield* lab.one(100 * index, { servers: 3 }), index, 'the index of the agreement');
  }
}

/** Each command is sent to each peer once. */
function* rpcBytes(lab: RaftLab): Script {
  yield* lab.one(99, { servers: 3 });
  const before = lab.traffic.bytes();
  let sent = 0;
  for (let index = 2; index < 12; index++) {
    const command = randomText(lab, 5000);
    lab.equal(yield* lab.one(command, { servers: 3 }), index, 'the index of the agreement');
    sent += command.length;
  }
  const bytes = lab.traffic.bytes() - before;
  const limit = lab.servers * sent + 50_000;
  lab.expect(bytes <= limit, `${bytes} bytes for ${sent} of commands, more than ${limit}`);
}

function* followerFailure(lab: RaftLab): Script {
  yield* lab.one(101, { servers: 3 });
  const first = yield* lab.checkOneLeader();
  lab.disconnect(lab.after(first));
  yield* lab.one(102, { servers: 2 });
  yield* lab.sleep(ELECTION_MILLIS);
  yield* lab.one(103, { servers: 2 });
  const leader = yield* lab.checkOneLeader();
  lab.disconnect(lab.after(leader), lab.after(leader, 2));
  const started = yield* lab.propose(leader, 104);
  lab.equal(started?.index, 4, 'the index that the leader gives');
  yield* lab.sleep(2 * ELECTION_MILLIS);
  lab.checkUncommitted(4);
}

function* leaderFailure(lab: RaftLab): Script {
  yield* lab.one(101, { servers: 3 });
  lab.disconnect(yield* lab.checkOneLeader());
  yield* lab.one(102, { servers: 2 });
  yield* lab.sleep(ELECTION_MILLIS);
  yield* lab.one(103, { servers: 2 });
  lab.disconnect(yield* lab.checkOneLeader());
  yield* lab.proposeToAll(104);
  yield* lab.sleep(2 * ELECTION_MILLIS);
  lab.checkUncommitted(4);
}

function* failAgree(lab: RaftLab): Script {
  yield* lab.one(101, { servers: 3 });
  const away = lab.after(yield* lab.checkOneLeader());
  lab.disconnect(away);
  yield* lab.one(102, { servers: 2 });
  yield* lab.one(103, { servers: 2 });
  yield* lab.sleep(ELECTION_MILLIS);
  yield* lab.one(104, { servers: 2 });
  yield* lab.one(105, { servers: 2 });
  lab.connect(away);
  yield* lab.one(106, { servers: 3, retry: true });
  yield* lab.sleep(ELECTION_MILLIS);
  yield* lab.one(107, { servers: 3, retry: true });
}

function* failNoAgree(lab: RaftLab): Script {
  yield* lab.one(10, { servers: 5 });
  const leader = yield* lab.checkOneLeader();
  const away = [1, 2, 3].map((steps) => lab.after(leader, steps));
  lab.disconnect(...away);
  const lonely = yield* lab.propose(leader, 20);
  lab.equal(lonely?.index, 2, 'the index that the leader without a majority gives');
  yield* lab.sleep(2 * ELECTION_MILLIS);
  lab.checkUncommitted(2);
  lab.connect(...away);
  // The three may have elected their own leader, which lacks index 2.
  const next = yield* lab.propose(yield* lab.checkOneLeader(), 30);
  lab.expect(next?.index === 2 || next?.index === 3, `index ${next?.index} is neither 2 nor 3`);
  yield* lab.one(1000, { servers: 5, retry: true });
}

function* concurrentStarts(lab: RaftLab): Script {
  for (let attempt = 0; attempt < TRIES; attempt++) {
    if (attempt > 0) yield* lab.sleep(3000);
    const leader = yield* lab.checkOneLeader();
    const first = yield* lab.propose(leader, 1);
    if (first === undefined) continue;
    const wanted = [100, 101, 102, 103, 104];
    const started = yield* proposeTogether(lab, leader, wanted);
    const inTerm = started.filter((it) => it?.term === first.term);
    const found = yield* commandsOf(lab, inTerm as readonly Started[], first.term);
    if (found === undefined || (yield* lab.hasMoved(first.term))) continue;
    lab.equal(found.sort().join(), wanted.join(), 'the commands of one term');
    return;
  }
  lab.fail('the term changed too often');
}

/** All at once: none waits for another's answer. */
function* proposeTogether(
  lab: RaftLab,
  leader: number,
  commands: readonly number[],
): Script<(Started | undefined)[]> {
  const calls = commands.map((command) => lab.go(lab.propose(leader, command)));
  const started: (Started | undefined)[] = [];
  for (const call of calls) {
    yield call;
    started.push(call.value);
  }
  return started;
}

/** The commands at these indexes once all servers have them, or undefined if the term changed. */
function* commandsOf(
  lab: RaftLab,
  started: readonly Started[],
  term: number,
): Script<unknown[] | undefined> {
  const found: unknown[] = [];
  for (const { index } of started) {
    const command = yield* lab.wait(index as number, lab.servers, term);
    if (command === undefined) return undefined;
    found.push(command);
  }
  return found;
}

function* rejoin(lab: RaftLab): Script {
  yield* lab.one(101, { servers: 3, retry: true });
  const first = yield* lab.checkOneLeader();
  lab.disconnect(first);
  yield* lab.proposeBurst(first, [102, 103, 104]);
  yield* lab.one(103, { servers: 2, retry: true });
  const second = yield* lab.checkOneLeader();
  lab.disconnect(second);
  lab.connect(first);
  yield* lab.one(104, { servers: 2, retry: true });
  lab.connect(second);
  yield* lab.one(105, { servers: 3, retry: true });
}

/** Logs that part far: a leader must find quickly where they agree. */
function* backup(lab: RaftLab): Script {
  yield* lab.one(lab.command(), { servers: 5, retry: true });
  const first = yield* lab.checkOneLeader();
  const far = [2, 3, 4].map((steps) => lab.after(first, steps));
  const near = [first, lab.after(first)];
  lab.disconnect(...far);
  yield* lab.proposeBurst(first, lab.commands(50));
  yield* lab.sleep(ELECTION_MILLIS / 2);
  lab.disconnect(...near);
  lab.connect(...far);
  yield* agreeOften(lab, 50, 3);
  const second = yield* lab.checkOneLeader();
  const other = second === far[0] ? (far[1] as number) : (far[0] as number);
  lab.disconnect(other);
  yield* lab.proposeBurst(second, lab.commands(50));
  yield* lab.sleep(ELECTION_MILLIS / 2);
  lab.disconnect(...lab.all());
  lab.connect(...near, other);
  yield* agreeOften(lab, 50, 3);
  lab.connect(...lab.all());
  yield* lab.one(lab.command(), { servers: 5, retry: true });
}

function* agreeOften(lab: RaftLab, count: number, servers: number): Script {
  for (let n = 0; n < count; n++) yield* lab.one(lab.command(), { servers, retry: true });
}

/** Limits the requests for an election, for twelve commands, and for an idle second. */
function* count(lab: RaftLab): Script {
  const calls = () => lab.traffic.callsInto();
  yield* lab.checkOneLeader();
  const election = calls();
  lab.expect(
    election >= 1 && election <= 30,
    `the servers sent ${election} requests to elect the first leader; the limit is 30`,
  );
  const isDone = yield* countAgreements(lab, calls);
  if (!isDone) lab.fail('the term changed too often');
  const before = calls();
  yield* lab.sleep(ELECTION_MILLIS);
  const idle = calls() - before;
  lab.expect(
    idle <= 3 * 20,
    `the servers sent ${idle} requests in an idle second; the limit is 60`,
  );
}

const AGREEMENTS = 10;

function* countAgreements(lab: RaftLab, calls: () => number): Script<boolean> {
  for (let attempt = 0; attempt < TRIES; attempt++) {
    if (attempt > 0) yield* lab.sleep(3000);
    const leader = yield* lab.checkOneLeader();
    const before = calls();
    const commands = lab.commands(AGREEMENTS + 1);
    const [first, ...started] = yield* lab.proposeBurst(leader, [1, ...commands]);
    if (first === undefined || started.some((it) => it?.term !== first.term)) continue;
    for (const [offset, it] of started.entries()) {
      lab.equal(it?.index, (first.index as number) + 1 + offset, 'the index of the next command');
    }
    const found = yield* commandsOf(lab, started.slice(0, AGREEMENTS) as Started[], first.term);
    if (found === undefined || (yield* lab.hasMoved(first.term))) continue;
    lab.equal(found.join(), commands.slice(0, AGREEMENTS).join(), 'the commands agreed on');
    const used = calls() - before;
    const limit = (AGREEMENTS + 1 + 3) * 3;
    lab.expect(
      used <= limit,
      `the servers sent ${used} requests for ${AGREEMENTS + 2} commands; the limit is ${limit}`,
    );
    return true;
  }
  return false;
}

function randomText(lab: RaftLab, length: number): string {
  return Array.from({ length }, () => String.fromCharCode(97 + lab.random.below(26))).join('');
}

export const PART_B = [
  raftTest('B', 'BasicAgree', { servers: 3, onThreads: true }, basicAgree),
  raftTest('B', 'RPCBytes', { servers: 3 }, rpcBytes),
  raftTest('B', 'FollowerFailure', { servers: 3 }, followerFailure),
  raftTest('B', 'LeaderFailure', { servers: 3 }, leaderFailure),
  raftTest('B', 'FailAgree', { servers: 3, onThreads: true }, failAgree),
  raftTest('B', 'FailNoAgree', { servers: 5 }, failNoAgree),
  raftTest('B', 'ConcurrentStarts', { servers: 3 }, concurrentStarts),
  raftTest('B', 'Rejoin', { servers: 3 }, rejoin),
  raftTest('B', 'Backup', { servers: 5, onThreads: true }, backup),
  raftTest('B', 'Count', { servers: 3 }, count),
];
