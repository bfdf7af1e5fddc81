/** The Raft labs, part C: persistence (labs 2C and 3C). */
import { ELECTION_MILLIS } from '../lab-cluster.js';
import { awaited, type Script, sleep } from '../script.js';
import type { Command } from './lab-service.js';
import type { RaftLab, Started } from './raft-lab.js';
import { raftTest } from './sim-bed.js';

function* persist1(lab: RaftLab): Script {
  yield* lab.one(11, { servers: 3, retry: true });
  yield* lab.start(...lab.all());
  lab.connect(...lab.all());
  yield* lab.one(12, { servers: 3, retry: true });
  yield* lab.restart(yield* lab.checkOneLeader());
  yield* lab.one(13, { servers: 3, retry: true });
  const leader = yield* lab.checkOneLeader();
  lab.disconnect(leader);
  yield* lab.one(14, { servers: 2, retry: true });
  yield* lab.restart(leader);
  yield* lab.wait(4, 3);
  const follower = lab.after(yield* lab.checkOneLeader());
  lab.disconnect(follower);
  yield* lab.one(15, { servers: 2, retry: true });
  yield* lab.restart(follower);
  yield* lab.one(16, { servers: 3, retry: true });
}

function* persist2(lab: RaftLab): Script {
  let next = 1;
  for (let round = 0; round < 5; round++) {
    yield* lab.one(10 + next++, { servers: 5, retry: true });
    const leader = yield* lab.checkOneLeader();
    const [b, c, d, e] = [1, 2, 3, 4].map((steps) => lab.after(leader, steps)) as Four;
    lab.disconnect(b, c);
    yield* lab.one(10 + next++, { servers: 3, retry: true });
    lab.disconnect(leader, d, e);
    yield* lab.restart(b, c);
    yield* lab.sleep(ELECTION_MILLIS);
    yield* lab.restart(d);
    yield* lab.one(10 + next++, { servers: 3, retry: true });
    lab.connect(e, leader);
  }
  yield* lab.one(1000, { servers: 5, retry: true });
}

type Four = [number, number, number, number];

function* persist3(lab: RaftLab): Script {
  yield* lab.one(101, { servers: 3, retry: true });
  const leader = yield* lab.checkOneLeader();
  const [follower, third] = [lab.after(leader), lab.after(leader, 2)];
  lab.disconnect(third);
  yield* lab.one(102, { servers: 2, retry: true });
  yield* lab.crash(leader, follower);
  lab.connect(third);
  yield* lab.restart(leader);
  yield* lab.one(103, { servers: 2, retry: true });
  yield* lab.restart(follower);
  yield* lab.one(104, { servers: 3, retry: true });
}

/**
 * Leaders crash all the time, mostly before they have committed what they took: the situation of
 * Figure 8 in the paper comes about again and again (Raft §5.4.2).
 */
function* figure8(lab: RaftLab): Script {
  yield* lab.one(lab.command(), { servers: 1, retry: true });
  for (let round = 0; round < 1000; round++) {
    const leader = lastLeader(yield* lab.proposeToAll(lab.command()));
    yield* shortOrLong(lab);
    if (leader !== undefined) yield* lab.crash(leader);
    const dead = lab.all().filter((server) => !lab.isAlive(server));
    if (lab.servers - dead.length < lab.majority) yield* lab.restart(lab.random.pick(dead));
  }
  for (const server of lab.all()) if (!lab.isAlive(server)) yield* lab.restart(server);
  yield* lab.one(lab.command(), { servers: 5, retry: true });
}

function lastLeader(answers: readonly (Started | undefined)[]): number | undefined {
  const leaders = answers.flatMap((it, server) => (it === undefined ? [] : [server]));
  return leaders.at(-1);
}

/** In one of ten rounds there may be time to replicate. */
function* shortOrLong({ random }: RaftLab): Script {
  yield* sleep(random.bernoulli(1, 10) ? random.below(ELECTION_MILLIS / 2) : random.below(13));
}

function* unreliableAgree(lab: RaftLab): Script {
  const others = [];
  for (let round = 1; round < 50; round++) {
    for (let n = 0; n < 4; n++) {
      others.push(lab.go(lab.one(lab.command(), { servers: 1, retry: true })));
    }
    yield* lab.one(lab.command(), { servers: 1, retry: true });
  }
  lab.net.switch({ unreliable: false });
  for (const other of others) yield* awaited(other);
  yield* lab.one(lab.command(), { servers: 5, retry: true });
  lab.expectStricter(lab.committed >= 246, `only ${lab.committed} of 246 commands are committed`);
}

function* figure8Unreliable(lab: RaftLab): Script {
  yield* lab.one(lab.command(), { servers: 1, retry: true });
  for (let round = 0; round < 1000; round++) {
    if (round === 200) lab.net.switch({ longReordering: true });
    const answers = yield* lab.proposeToAll(lab.command());
    const leader = lastLeader(answers.map((it, at) => (lab.isConnected(at) ? it : undefined)));
    yield* shortOrLong(lab);
    if (leader !== undefined && lab.random.bernoulli(1, 2)) lab.disconnect(leader);
    const away = lab.all().filter((server) => !lab.isConnected(server));
    if (lab.servers - away.length < lab.majority) lab.connect(lab.random.pick(away));
  }
  lab.connect(...lab.all());
  yield* lab.one(lab.command(), { servers: 5, retry: true });
}

/** Clients go on while servers come and go; what one saw committed must be there at the end. */
function* churn(lab: RaftLab): Script {
  let isOver = false;
  const clients = [0, 1, 2].map((me) => lab.go(churnClient(lab, me, () => isOver)));
  for (let round = 0; round < 20; round++) {
    if (lab.random.bernoulli(1, 5)) lab.disconnect(lab.random.below(lab.servers));
    if (lab.random.bernoulli(1, 2)) yield* revive(lab, lab.random.below(lab.servers));
    if (lab.random.bernoulli(1, 5)) {
      const victim = lab.random.below(lab.servers);
      if (lab.isAlive(victim)) yield* lab.crash(victim);
    }
    yield* lab.sleep((ELECTION_MILLIS * 7) / 10);
  }
  yield* lab.sleep(ELECTION_MILLIS);
  lab.net.switch({ unreliable: false });
  for (const server of lab.all()) yield* revive(lab, server);
  isOver = true;
  const seen: Command[] = [];
  for (const client of clients) seen.push(...(yield* awaited(client)));
  yield* lab.sleep(ELECTION_MILLIS);
  const last = yield* lab.one(lab.command(), { servers: lab.servers, retry: true });
  yield* checkKept(lab, seen, last);
}

function* revive(lab: RaftLab, server: number): Script {
  if (!lab.isAlive(server)) yield* lab.start(server);
  lab.connect(server);
}

/** Returns what it saw committed. */
function* churnClient(lab: RaftLab, me: number, isOver: () => boolean): Script<Command[]> {
  const seen: Command[] = [];
  while (!isOver()) {
    const command = lab.command();
    const answers = yield* lab.proposeToAll(command);
    const started = answers.findLast((it) => it !== undefined);
    if (started === undefined) yield* sleep(79 + me * 17);
    else if (yield* isSeen(lab, started, command)) seen.push(command);
    if (lab.clientPauseMillis > 0) yield* sleep(lab.clientPauseMillis);
  }
  return seen;
}

function* isSeen(lab: RaftLab, started: Started, command: Command): Script<boolean> {
  for (const pause of [10, 20, 50, 100, 200]) {
    const index = lab.indexOf(started);
    const found = index === undefined ? undefined : lab.nCommitted(index);
    if (found !== undefined && found.count > 0) return found.command === command;
    yield* sleep(pause);
  }
  return false;
}

function* checkKept(lab: RaftLab, seen: readonly Command[], last: number): Script {
  const kept = new Set<Command>();
  for (let index = 1; index <= last; index++) {
    const command = yield* lab.wait(index, lab.servers);
    lab.expect(typeof command === 'number', `index ${index} holds ${command} instead of an int`);
    kept.add(command);
  }
  const lost = seen.filter((command) => !kept.has(command));
  lab.equal(lost.length, 0, 'commands that a client saw committed and that are gone');
  lab.expectStricter(seen.length > 0, 'no client saw anything committed');
}

export const PART_C = [
  raftTest('C', 'Persist1', { servers: 3, onThreads: true }, persist1),
  raftTest('C', 'Persist2', { servers: 5 }, persist2),
  raftTest('C', 'Persist3', { servers: 3 }, persist3),
  raftTest('C', 'Figure8', { servers: 5 }, figure8),
  raftTest('C', 'UnreliableAgree', { servers: 5, unreliable: true }, unreliableAgree),
  raftTest('C', 'Figure8Unreliable', { servers: 5, unreliable: true }, figure8Unreliable),
  raftTest('C', 'ReliableChurn', { servers: 5, onThreads: true }, churn),
  raftTest('C', 'UnreliableChurn', { servers: 5, unreliable: true }, churn),
];
