/**
 * The sharded store of 2025: 12 shards, versioned puts, group 1 has all at first, and the state of
 * the controllers is on one server that never crashes.
 */
import { shardOf } from '../../scenarios/shards/client.js';
import type { LabTest } from '../lab-test.js';
import { type Pending, type Script, sleep } from '../script.js';
import { LabController } from './lab-controller.js';
import { RECOVERY } from './recovery-2025.js';
import { type ShardLabPlan, shardTest } from './shard-bed.js';
import type { ShardLab } from './shard-lab.js';
import { KEYS, putForAWhile, Tester } from './tester-2025.js';

const PLAN: ShardLabPlan = {
  shards: 12,
  shardOf: (key) => shardOf(key, 12),
  controllers: 1,
  gids: [1],
};
const GROUPS = [2, 3, 4, 5, 6, 7, 8, 9];
/** Differs from the labs, whose clients put for 20 s. At 1 ms per hop, 3 s gives as many puts. */
const CLERKS_MILLIS = 3000;

function* initQuery(lab: ShardLab): Script {
  const controller = new LabController(lab);
  yield* controller.initConfig(1);
  const { number, owners } = yield* controller.query();
  lab.equal(number, 1, 'the number of the first configuration');
  lab.expect(
    owners.every((owner) => owner === 1),
    `the owners ${owners}`,
  );
}

function* staticOneShardGroup(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* lab.shutDownServer(1, yield* lab.group(1).checkOneLeader());
  yield* tester.check(clerk);
}

function* joinBasic(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(2);
  lab.equal((yield* tester.controller.query()).number, 2, 'the number after a join');
  for (const gid of [1, 2]) {
    yield* tester.checkShutDown(gid);
    yield* tester.check(clerk);
  }
}

/** A shard that has moved uses space in only one group. */
function* deleteBasic(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin(1000);
  const before = lab.snapshotBytesMax(1);
  yield* tester.join(2);
  for (let round = 0; round < 5; round++) yield* tester.check(clerk);
  const after = lab.snapshotBytesMax(1) + lab.snapshotBytesMax(2);
  lab.expect(after <= before + 10_000, `snapshots of ${after} bytes, ${before} before`);
}

function* joinLeaveBasic(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(2);
  yield* tester.leave(1);
  yield* tester.check(clerk);
  yield* lab.startAgain(1);
  yield* tester.join(1);
  yield* tester.check(clerk);
  yield* tester.checkShutDown(2);
}

function* manyJoinLeave(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(...GROUPS);
  yield* tester.checkShutDown(GROUPS[0] as number);
  yield* tester.check(clerk);
  yield* tester.leave(...GROUPS);
  yield* tester.check(clerk);
}

function* shutdown(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(2, 3);
  for (const gid of lab.gids) yield* lab.shutDown(gid);
  for (const gid of lab.gids) yield* lab.startAgain(gid);
  yield* tester.check(clerk);
}

/** Running groups serve their shards even if other groups are down. */
function* progressShutdown(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(2, 3, 4, 5);
  const { owners } = yield* tester.controller.query();
  yield* lab.shutDown(2);
  yield* lab.shutDown(4);
  const start = lab.world.nowMillis();
  for (let at = 0; at < KEYS; at++) {
    const owner = owners[PLAN.shardOf(`k${at}`)] as number;
    if (owner !== 2 && owner !== 4) yield* tester.checkKey(clerk, `k${at}`);
  }
  const millis = lab.world.nowMillis() - start;
  lab.expect(millis <= 2000, `reading from living groups took ${millis} ms`);
}

/** Shards that stay are served while their groups give or take others. */
function* progressJoin(lab: ShardLab): Script {
  const tester = new Tester(lab);
  yield* tester.begin();
  yield* tester.join(2, 3, 4);
  lab.found(5);
  const before = yield* tester.controller.query();
  const joined = tester.controller.joined(before, 5);
  const watch = { isOver: false };
  const changing = lab.go(joinAndLeave(tester, watch));
  const staying = Array.from({ length: KEYS }, (_, at) => `k${at}`).filter((key) => {
    const shard = PLAN.shardOf(key);
    return joined.owners[shard] === before.owners[shard];
  });
  const clerk = lab.clerk();
  const end = lab.world.nowMillis() + 4000;
  let count = 0;
  while (lab.world.nowMillis() < end) {
    yield* tester.checkKey(clerk, staying[count++ % staying.length] as string);
    yield* sleep(5);
  }
  watch.isOver = true;
  lab.expect(yield* lab.within(changing, 4000), 'the changes have not ended');
  lab.expect(count >= 100, `only ${count} gets in 4 s`);
}

function* joinAndLeave(tester: Tester, watch: { isOver: boolean }): Script {
  while (!watch.isOver) {
    yield* tester.controller.join(5);
    yield* tester.controller.leave(5);
  }
}

function concurrentClerks(clients: number): (lab: ShardLab) => Script {
  return function* (lab: ShardLab): Script {
    const tester = new Tester(lab);
    const clerk = yield* tester.begin();
    const watch = { isOver: false };
    const putting: readonly Pending<void>[] = putForAWhile(lab, clients, watch);
    const start = lab.world.nowMillis();
    yield* tester.join(...GROUPS);
    yield* tester.leave(...GROUPS);
    yield* sleep(Math.max(0, start + CLERKS_MILLIS - lab.world.nowMillis()));
    watch.isOver = true;
    yield* lab.awaitAll(putting);
    yield* tester.check(clerk);
    lab.checkHistories();
  };
}

function plain(
  name: string,
  part: string,
  script: (lab: ShardLab) => Script,
  plan: Pick<ShardLabPlan, 'unreliable' | 'maxRaftState'> = {},
): LabTest {
  return shardTest({ lab: 'shardkv', part, name }, { ...PLAN, ...plan }, script);
}

const unreliable = { unreliable: true };

export const SHARDKV_2025: readonly LabTest[] = [
  plain('InitQuery', '2025-A', initQuery),
  plain('StaticOneShardGroup', '2025-A', staticOneShardGroup),
  plain('JoinBasic', '2025-A', joinBasic),
  plain('DeleteBasic', '2025-A', deleteBasic, { maxRaftState: 10_000 }),
  plain('JoinLeaveBasic', '2025-A', joinLeaveBasic),
  plain('ManyJoinLeaveReliable', '2025-A', manyJoinLeave),
  plain('ManyJoinLeaveUnreliable', '2025-A', manyJoinLeave, unreliable),
  plain('Shutdown', '2025-A', shutdown),
  plain('ProgressShutdown', '2025-A', progressShutdown),
  plain('ProgressJoin', '2025-A', progressJoin),
  plain('OneConcurrentClerkReliable', '2025-A', concurrentClerks(1)),
  plain('ManyConcurrentClerkReliable', '2025-A', concurrentClerks(10)),
  plain('OneConcurrentClerkUnreliable', '2025-A', concurrentClerks(1), unreliable),
  plain('ManyConcurrentClerkUnreliable', '2025-A', concurrentClerks(10), unreliable),
  plain('JoinLeave', '2025-B', RECOVERY.joinLeave),
  plain('RecoverCtrler', '2025-B', RECOVERY.recover),
  plain('ConcurrentReliable', '2025-C', RECOVERY.concurrent),
  plain('AcquireLockConcurrentUnreliable', '2025-C', RECOVERY.concurrent, unreliable),
  plain('PartitionControllerJoin', '2025-C', RECOVERY.partitionJoin),
  plain('PartitionRecoveryReliableNoClerk', '2025-C', RECOVERY.partitions(5, 0)),
  plain('PartitionRecoveryUnreliableNoClerk', '2025-C', RECOVERY.partitions(3, 0), unreliable),
  plain('PartitionRecoveryReliableClerks', '2025-C', RECOVERY.partitions(5, 5)),
  plain('PartitionRecoveryUnreliableClerks', '2025-C', RECOVERY.partitions(3, 5), unreliable),
];
