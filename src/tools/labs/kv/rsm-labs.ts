/** The replicated state machine tests of lab 4A (2025), which use a counter. */

import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import { type BatchAnswer, decodeAnswer, encodeCommands } from '../../../../actors/rsm/wire.js';
import type { LabTest } from '../lab-test.js';
import { awaited, type Pending, type Script, sleep } from '../script.js';
import { type KvLabPlan, kvTest } from './kv-bed.js';
import type { KvLab } from './kv-lab.js';

const INC = 1;
const NULL = 2;
/** Must never be executed. */
const DEC = 3;

class Counter implements StateMachine {
  value = 0;

  apply(command: Uint8Array): Uint8Array {
    if (command[0] === DEC) throw new Error('a decrement was executed');
    if (command[0] === INC) this.value++;
    return this.snapshot();
  }

  read(): Uint8Array {
    return this.snapshot();
  }

  snapshot(): Uint8Array {
    return Uint8Array.of(this.value, this.value >>> 8);
  }

  restore(bytes: Uint8Array): void {
    this.value = valueIn(bytes);
  }
}

function valueIn(bytes: Uint8Array): number {
  return (bytes[0] as number) | ((bytes[1] as number) << 8);
}

/** The outcome of a submission, or undefined if the server died. */
type Submitted = Pending<BatchAnswer | undefined>;

function submit(lab: KvLab, server: number, operation: number): Submitted {
  const commands = [[0, Uint8Array.of(operation)]] as const;
  const payload = encodeCommands({ session: 0, first: 0, commands });
  return lab.sim.ask(lab.name(server), 'rsmSubmit', payload, decodeAnswer);
}

function isDone(answer: BatchAnswer | undefined): boolean {
  return answer?.status === 'done';
}

const leaders = new WeakMap<KvLab, number>();

/** The labs' `onePartition`: tries the servers one after another until one has executed it. */
function* one(lab: KvLab, servers: readonly number[], operation = INC): Script<number> {
  const until = lab.world.nowMillis() + 10_000;
  const first = Math.max(0, servers.indexOf(leaders.get(lab) ?? 0));
  while (lab.world.nowMillis() < until) {
    for (let step = 0; step < servers.length; step++) {
      const server = servers[(first + step) % servers.length] as number;
      if (!lab.isAlive(server)) continue;
      const answer = yield* awaited(submit(lab, server, operation));
      if (answer?.status !== 'done') continue;
      leaders.set(lab, server);
      return valueIn(answer.results[0] as Uint8Array);
    }
    yield* sleep(50);
  }
  return lab.fail('no server executed it within 10 s');
}

/** Waits until that many servers have that counter. */
function* checkCounter(lab: KvLab, value: number, servers: number): Script {
  let pause = 10;
  for (let attempt = 0; attempt < 30; attempt++) {
    const counters = lab.all().map((server) => (lab.machine(server) as Counter).value);
    if (counters.filter((it) => it === value).length >= servers) return;
    yield* sleep(pause);
    pause = Math.min(1000, 2 * pause);
  }
  lab.fail(`fewer than ${servers} servers count ${value}`);
}

function* basic(lab: KvLab): Script {
  for (let at = 1; at <= 10; at++) {
    lab.equal(yield* one(lab, lab.all()), at, 'the counter');
    yield* checkCounter(lab, at, 3);
  }
}

function* concurrent(lab: KvLab): Script {
  const all = Array.from({ length: 50 }, () => lab.go(one(lab, lab.all())));
  for (const it of all) yield* awaited(it);
  yield* checkCounter(lab, 50, 3);
}

function* leaderFailure(lab: KvLab): Script {
  yield* one(lab, lab.all());
  yield* checkCounter(lab, 1, 3);
  const leader = yield* lab.checkOneLeader();
  lab.disconnect(leader);
  yield* one(lab, lab.connected());
  yield* checkCounter(lab, 2, 2);
  lab.connect(leader);
  yield* checkCounter(lab, 2, 3);
}

function* leaderPartition(lab: KvLab): Script {
  yield* one(lab, lab.all());
  yield* checkCounter(lab, 1, 3);
  const [majority, minority] = yield* lab.leaderInMinority();
  lab.partition(majority, minority);
  const leader = minority.at(-1) as number;
  const lost = Array.from({ length: 100 }, () => submit(lab, leader, DEC));
  yield* sleep(10);
  lab.equal(yield* one(lab, majority), 2, 'the counter of the majority');
  yield* sleep(1000);
  lab.expect(
    lost.every(({ isSettled }) => !isSettled),
    'a submission to a leader without a majority has returned',
  );
  lab.connectAll();
  yield* sleep(1000);
  for (const it of lost) {
    lab.expect(it.isSettled, 'a submission to a former leader has not returned');
    lab.expect(!isDone(it.value), 'a submission that was lost is said to be executed');
  }
  yield* checkCounter(lab, 2, 3);
}

function* restartReplay(lab: KvLab): Script {
  for (let at = 0; at < 100; at++) yield* one(lab, lab.all());
  yield* checkCounter(lab, 100, 3);
  yield* lab.restartAll();
  lab.equal(yield* one(lab, lab.all()), 101, 'the counter after a restart');
  yield* sleep(1000);
  yield* checkCounter(lab, 101, 3);
}

/**
 * Every pending submit returns when the servers shut down. The labs wait 20 ms first, but here all
 * requests would complete in that time.
 */
function* submitAndShutDown(lab: KvLab): Script {
  yield* one(lab, lab.all(), NULL);
  const leader = leaders.get(lab) ?? 0;
  const all = Array.from({ length: 100 }, () => submit(lab, leader, NULL));
  yield* sleep(2);
  lab.shutDown(...lab.all());
  yield* sleep(11_000);
  const told = all.some(({ isSettled, value }) => isSettled && value?.status === 'shutDown');
  lab.expect(told, 'no client was notified of the shutdown');
  lab.expect(
    all.every(({ isSettled }) => isSettled),
    'a submission has not returned although its server was shut down',
  );
}

function* restartSubmit(lab: KvLab): Script {
  for (let at = 0; at < 100; at++) yield* one(lab, lab.all());
  yield* checkCounter(lab, 100, 3);
  yield* lab.restartAll();
  lab.equal(yield* one(lab, lab.all()), 101, 'the counter after a restart');
  yield* sleep(1000);
  yield* submitAndShutDown(lab);
  yield* lab.restart(...lab.all());
  lab.equal(yield* one(lab, lab.all()), 102, 'the counter after another');
  yield* checkCounter(lab, 102, 3);
}

function* snapshot(lab: KvLab): Script {
  for (let at = 0; at < 100; at++) yield* one(lab, lab.all());
  yield* checkCounter(lab, 100, 3);
  const bytes = yield* lab.logSize();
  lab.expect(bytes <= 2000, `a log of ${bytes} bytes, more than 2000`);
  yield* lab.restartAll();
  yield* one(lab, lab.all());
  yield* checkCounter(lab, 101, 3);
}

function rsm(name: string, script: (lab: KvLab) => Script, plan: Partial<KvLabPlan> = {}): LabTest {
  const machine = () => new Counter();
  return kvTest({ lab: 'rsm', part: '2025', name }, { servers: 3, machine, ...plan }, script);
}

export const RSM: readonly LabTest[] = [
  rsm('Basic', basic),
  rsm('Concurrent', concurrent),
  rsm('LeaderFailure', leaderFailure),
  // An isolated leader would step down and fail its pending requests. The labs' leader does not.
  rsm('LeaderPartition', leaderPartition, { options: { checkQuorum: false, preVote: false } }),
  rsm('RestartReplay', restartReplay),
  rsm('Shutdown', submitAndShutDown),
  rsm('RestartSubmit', restartSubmit),
  rsm('Snapshot', snapshot, { maxRaftState: 1000 }),
];
