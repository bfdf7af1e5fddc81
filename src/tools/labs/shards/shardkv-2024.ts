/**
 * The sharded store of 2020 to 2024: 10 shards by the key's first byte, groups 100, 101, 102, a
 * controller of three.
 */
import type { LabClerk } from '../kv/clerk.js';
import type { LabTest } from '../lab-test.js';
import { awaited, type Pending, type Script, sleep } from '../script.js';
import { CHALLENGES } from './challenges.js';
import { type ShardLabPlan, type ShardScript, shardTest } from './shard-bed.js';
import type { ShardLab } from './shard-lab.js';

const PLAN: ShardLabPlan = {
  shards: 10,
  shardOf: (key) => key.charCodeAt(0) % 10,
  controllers: 3,
  gids: [100, 101, 102],
};

/** The expected value of each key. */
class Expected {
  readonly values = new Map<string, string>();

  *put(lab: ShardLab, clerk: LabClerk, count: number, length: number): Script {
    for (let at = 0; at < count; at++) {
      const value = lab.text(length);
      yield* clerk.put(String(at), value);
      this.values.set(String(at), value);
    }
  }

  *check(lab: ShardLab, clerk: LabClerk): Script {
    for (const [key, value] of this.values) {
      lab.equal(yield* clerk.get(key), value, `the value of '${key}'`);
    }
  }

  *checkAndAppend(lab: ShardLab, clerk: LabClerk, length: number): Script {
    for (const [key, value] of this.values) {
      lab.equal(yield* clerk.get(key), value, `the value of '${key}'`);
      const more = lab.text(length);
      yield* clerk.append(key, more);
      this.values.set(key, value + more);
    }
  }
}

function* staticShards(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100, 101);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 20);
  yield* expected.check(lab, clerk);
  yield* lab.shutDown(101);
  yield* lab.checkLogs(-1);
  const gets = [...expected.values].map(([key, value]) => {
    const own = lab.clerk();
    return lab.go(checkOne(lab, own, key, value));
  });
  yield* sleep(2000);
  const done = gets.filter(({ isSettled }) => isSettled).length;
  lab.equal(done, 5, 'gets that were answered while a group was down');
  yield* lab.startAgain(101);
  yield* lab.awaitAll(gets);
  yield* expected.check(lab, clerk);
}

function* checkOne(lab: ShardLab, clerk: LabClerk, key: string, value: string): Script {
  lab.equal(yield* clerk.get(key), value, `the value of '${key}'`);
}

/** Clerks of another controller ask a group for what it does not have: never an empty answer. */
function* rejection(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100, 101);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 20);
  yield* expected.check(lab, clerk);
  // Wait for the first configuration to complete, so that no group redirects clients.
  yield* sleep(1000);
  const other = lab.secondController();
  yield* lab.controllerClerk(other).join({ 100: lab.group(100).names });
  const gets = [...expected.values].map(([key, value]) => {
    return lab.go(checkOne(lab, lab.clerk(other), key, value));
  });
  yield* sleep(2000);
  const done = gets.filter(({ isSettled }) => isSettled).length;
  lab.equal(done, 5, 'gets that were answered by the wrong group');
}

function* joinLeave(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 5);
  yield* expected.check(lab, clerk);
  yield* lab.join(101);
  yield* expected.checkAndAppend(lab, clerk, 5);
  yield* lab.leave(100);
  yield* expected.checkAndAppend(lab, clerk, 5);
  yield* sleep(1000);
  yield* lab.checkLogs(-1);
  yield* lab.shutDown(100);
  yield* expected.check(lab, clerk);
}

function* snapshot(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 30, 20);
  yield* expected.check(lab, clerk);
  yield* lab.join(101);
  yield* lab.join(102);
  yield* lab.leave(100);
  yield* expected.checkAndAppend(lab, clerk, 20);
  yield* lab.leave(101);
  yield* lab.join(100);
  yield* expected.checkAndAppend(lab, clerk, 20);
  yield* sleep(1000);
  yield* expected.check(lab, clerk);
  yield* sleep(1000);
  yield* lab.checkLogs(1000);
  for (const gid of lab.gids) yield* lab.shutDown(gid);
  for (const gid of lab.gids) yield* lab.startAgain(gid);
  yield* expected.check(lab, clerk);
}

function* missChange(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 20);
  yield* expected.check(lab, clerk);
  yield* lab.join(101);
  for (const gid of lab.gids) yield* lab.shutDownServer(gid, 0);
  yield* lab.join(102);
  yield* lab.leave(101);
  yield* lab.leave(100);
  yield* expected.checkAndAppend(lab, clerk, 20);
  yield* lab.join(101);
  yield* expected.checkAndAppend(lab, clerk, 20);
  for (const gid of lab.gids) yield* lab.startServer(gid, 0);
  yield* expected.checkAndAppend(lab, clerk, 20);
  yield* sleep(2000);
  for (const gid of lab.gids) yield* lab.shutDownServer(gid, 1);
  yield* lab.join(100);
  yield* lab.leave(102);
  yield* expected.checkAndAppend(lab, clerk, 20);
  for (const gid of lab.gids) yield* lab.startServer(gid, 1);
  yield* expected.check(lab, clerk);
}

/** Clerks that append to keys of their own while something happens. */
class Appenders {
  readonly #lab: ShardLab;
  readonly #expected: Expected;
  readonly #running: Pending<void>[] = [];
  #isOver = false;

  constructor(lab: ShardLab, expected: Expected, pauseMillis: number) {
    this.#lab = lab;
    this.#expected = expected;
    for (const key of expected.values.keys()) {
      this.#running.push(lab.go(this.#append(key, pauseMillis)));
    }
  }

  *stop(): Script {
    this.#isOver = true;
    yield* this.#lab.awaitAll(this.#running);
  }

  *#append(key: string, pauseMillis: number): Script {
    const clerk = this.#lab.clerk();
    while (!this.#isOver) {
      const more = this.#lab.text(5);
      yield* clerk.append(key, more);
      this.#expected.values.set(key, `${this.#expected.values.get(key)}${more}`);
      if (pauseMillis > 0) yield* sleep(pauseMillis);
    }
  }
}

function* concurrent1(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 5);
  const appenders = new Appenders(lab, expected, 10);
  yield* sleep(150);
  yield* lab.join(101);
  yield* sleep(500);
  yield* lab.join(102);
  yield* sleep(500);
  yield* lab.leave(100);
  for (const gid of lab.gids) {
    yield* lab.shutDown(gid);
    yield* sleep(100);
  }
  yield* lab.leave(102);
  yield* sleep(100);
  for (const gid of lab.gids) yield* lab.startAgain(gid);
  yield* sleep(100);
  yield* lab.join(100);
  yield* lab.leave(101);
  yield* sleep(500);
  yield* lab.join(101);
  yield* sleep(1000);
  yield* appenders.stop();
  yield* expected.check(lab, clerk);
  lab.checkHistories();
}

function* concurrent2(lab: ShardLab): Script {
  const clerk = lab.clerk();
  for (const gid of [101, 100, 102]) yield* lab.join(gid);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 1);
  const appenders = new Appenders(lab, expected, 50);
  yield* lab.leave(100);
  yield* lab.leave(102);
  yield* sleep(3000);
  yield* lab.join(100);
  yield* lab.join(102);
  yield* lab.leave(101);
  yield* sleep(3000);
  yield* lab.join(101);
  yield* lab.leave(100);
  yield* lab.leave(102);
  yield* sleep(3000);
  yield* lab.shutDown(101);
  yield* lab.shutDown(102);
  yield* sleep(1000);
  yield* lab.startAgain(101);
  yield* lab.startAgain(102);
  yield* sleep(2000);
  yield* appenders.stop();
  yield* expected.check(lab, clerk);
  lab.checkHistories();
}

/**
 * Differs from the labs: clients pause for 20 ms. Otherwise they would send requests for 12 s at 1
 * ms per hop.
 */
function* concurrent3(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 1);
  const appenders = new Appenders(lab, expected, 20);
  const start = lab.world.nowMillis();
  while (lab.world.nowMillis() < start + 12_000) {
    yield* lab.join(102);
    yield* lab.join(101);
    yield* sleep(lab.random.below(900));
    for (const gid of lab.gids) yield* lab.shutDown(gid);
    for (const gid of lab.gids) yield* lab.startAgain(gid);
    yield* sleep(lab.random.below(900));
    yield* lab.leave(101);
    yield* lab.leave(102);
    yield* sleep(lab.random.below(900));
  }
  yield* sleep(2000);
  yield* appenders.stop();
  yield* expected.check(lab, clerk);
  lab.checkHistories();
}

function* unreliable1(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 5);
  yield* lab.join(101);
  yield* lab.join(102);
  yield* lab.leave(100);
  for (let round = 0; round < 2; round++) yield* expected.checkAndAppend(lab, clerk, 5);
  yield* lab.join(100);
  yield* lab.leave(101);
  for (let round = 0; round < 2; round++) yield* expected.check(lab, clerk);
}

function* changeAll(lab: ShardLab): Script {
  yield* sleep(150);
  yield* lab.join(101);
  yield* sleep(500);
  yield* lab.join(102);
  yield* sleep(500);
  yield* lab.leave(100);
  yield* sleep(500);
  yield* lab.leave(101);
  yield* sleep(500);
  yield* lab.join(101);
  yield* lab.join(100);
  yield* sleep(2000);
}

function* unreliable2(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const expected = new Expected();
  yield* expected.put(lab, clerk, 10, 5);
  const appenders = new Appenders(lab, expected, 0);
  yield* changeAll(lab);
  lab.reliable();
  yield* appenders.stop();
  yield* expected.check(lab, clerk);
  lab.checkHistories();
}

function* unreliable3(lab: ShardLab): Script {
  const clerk = lab.clerk();
  yield* lab.join(100);
  const keys = Array.from({ length: 10 }, (_, at) => String(at));
  for (const key of keys) yield* clerk.put(key, lab.text(5));
  const watch = { isOver: false };
  const running = keys.map(() => lab.go(mixed(lab, keys, watch)));
  yield* changeAll(lab);
  lab.reliable();
  watch.isOver = true;
  for (const it of running) yield* awaited(it);
  lab.checkHistories();
}

function* mixed(lab: ShardLab, keys: readonly string[], watch: { isOver: boolean }): Script {
  const clerk = lab.clerk();
  while (!watch.isOver) {
    const key = lab.random.pick(keys);
    const value = lab.text(5);
    if (lab.random.bernoulli(1, 2)) yield* clerk.append(key, value);
    else if (lab.random.bernoulli(1, 10)) yield* clerk.put(key, value);
    else yield* clerk.get(key);
  }
}

function plain(
  name: string,
  part: string,
  plan: Pick<ShardLabPlan, 'unreliable' | 'maxRaftState'>,
  script: ShardScript,
): LabTest {
  return shardTest({ lab: 'shardkv', part, name }, { ...PLAN, ...plan }, script);
}

const unreliable = true;

export const SHARDKV_2024: readonly LabTest[] = [
  plain('StaticShards', '2020-2024', {}, staticShards),
  plain('Rejection', '2024', {}, rejection),
  plain('JoinLeave', '2020-2024', {}, joinLeave),
  plain('Snapshot', '2020-2024', { maxRaftState: 1000 }, snapshot),
  plain('MissChange', '2020-2024', { maxRaftState: 1000 }, missChange),
  plain('Concurrent1', '2020-2024', { maxRaftState: 100 }, concurrent1),
  plain('Concurrent2', '2020-2024', {}, concurrent2),
  plain('Concurrent3', '2020-2024', { maxRaftState: 300 }, concurrent3),
  plain('Unreliable1', '2020-2024', { unreliable, maxRaftState: 100 }, unreliable1),
  plain('Unreliable2', '2020-2024', { unreliable, maxRaftState: 100 }, unreliable2),
  plain('Unreliable3', '2020-2024', { unreliable, maxRaftState: 100 }, unreliable3),
  plain('Challenge1Delete', '2020-2024', { maxRaftState: 1 }, CHALLENGES.delete),
  plain(
    'Challenge2Unaffected',
    '2020-2024',
    { unreliable, maxRaftState: 100 },
    CHALLENGES.unaffected,
  ),
  plain('Challenge2Partial', '2020-2024', { unreliable, maxRaftState: 100 }, CHALLENGES.partial),
];
