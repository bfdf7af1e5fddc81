/** Tests with controllers that crash, are partitioned or run concurrently (labs 5B and 5C). */
import { type Script, sleep } from '../script.js';
import { isMember, LabController } from './lab-controller.js';
import type { ShardLab } from './shard-lab.js';
import { putForAWhile, Tester } from './tester-2025.js';

/** A change waits for a group that is down, and ends soon after it is back. */
function* joinLeave(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  lab.found(2);
  yield* lab.shutDown(1);
  const before = yield* tester.controller.query();
  const joining = lab.go(tester.controller.join(2));
  // Differs from the labs, which wait 2 ns.
  lab.expect(!(yield* lab.within(joining, 2000)), 'a join ended without the group that gives');
  yield* lab.startAgain(1);
  lab.expect(yield* lab.within(joining, 2000), 'the join has not ended');
  lab.equal((yield* tester.controller.query()).number, before.number + 1, 'the number');
  yield* tester.check(clerk);
  yield* lab.shutDown(2);
  const leaving = lab.go(tester.controller.leave(1));
  lab.expect(!(yield* lab.within(leaving, 2000)), 'a leave ended without the group that takes');
  yield* lab.startAgain(2);
  lab.expect(yield* lab.within(leaving, 2000), 'the leave has not ended');
  lab.equal((yield* tester.controller.query()).number, before.number + 2, 'the number');
  yield* tester.check(clerk);
}

/** Joins and leaves for ever, until it is cut off; then it waits in vain. */
function* changeForEver(
  controller: LabController,
  gid: number,
  watch: { isOver: boolean },
): Script {
  while (!watch.isOver) {
    yield* controller.join(gid);
    yield* controller.leave(gid);
  }
}

/** The labs' `partitionCtrler`: what the controller had begun is finished by the next. */
function* partitionOnce(tester: Tester, gid: number, isReconnected: boolean): Script {
  const lab: ShardLab = tester.lab;
  if (!lab.gids.includes(gid)) lab.found(gid);
  const old = new LabController(lab);
  const watch = { isOver: false };
  const before = yield* tester.controller.query();
  lab.go(changeForEver(old, gid, watch));
  yield* sleep(1000 + lab.random.below(400));
  yield* lab.shutDown(1);
  yield* sleep(1000);
  watch.isOver = true;
  lab.linkToController(old.clerk, false);
  if (isReconnected) yield* sleep(1000);
  yield* lab.startAgain(1);
  const next = new LabController(lab);
  yield* next.init();
  const now = yield* next.query();
  lab.expect(now.number > before.number, `configuration ${now.number} after ${before.number}`);
  const listed = now.groups.some((group) => group.gid === gid);
  lab.equal(isMember(now, gid), listed, 'whether the group has shards, being a member');
  if (isReconnected) {
    lab.linkToController(old.clerk, true);
    yield* sleep(500);
  }
  if ((yield* next.query()).groups.some((group) => group.gid === gid)) yield* next.leave(gid);
  yield* next.init();
}

function* recover(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  yield* tester.join(2);
  for (let round = 0; round < 5; round++) yield* partitionOnce(tester, 3, false);
  yield* tester.check(clerk);
}

function partitions(rounds: number, clients: number): (lab: ShardLab) => Script {
  return function* (lab: ShardLab): Script {
    const tester = new Tester(lab);
    const clerk = yield* tester.begin();
    yield* tester.join(2);
    const watch = { isOver: false };
    const putting = putForAWhile(lab, clients, watch);
    for (let round = 0; round < rounds; round++) yield* partitionOnce(tester, 3, true);
    watch.isOver = true;
    yield* lab.awaitAll(putting);
    yield* tester.check(clerk);
    lab.checkHistories();
  };
}

/** Several controllers at once: one change after another, none lost, none half done. */
function* concurrent(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  const end = lab.world.nowMillis() + 2000;
  const loops = [2, 3, 4, 5].map((gid) => {
    lab.found(gid);
    return lab.go(joinOften(lab, gid, end));
  });
  yield* lab.awaitAll(loops);
  yield* tester.controller.init();
  yield* tester.check(clerk);
}

function* joinOften(lab: ShardLab, gid: number, end: number): Script {
  while (lab.world.nowMillis() < end) {
    const controller = new LabController(lab);
    yield* controller.init();
    yield* controller.join(gid);
    if (isMember(yield* controller.query(), gid)) yield* controller.leave(gid);
  }
}

function* partitionJoin(lab: ShardLab): Script {
  const tester = new Tester(lab);
  const clerk = yield* tester.begin();
  lab.found(2);
  yield* lab.shutDown(2);
  const old = new LabController(lab);
  lab.go(old.join(2));
  yield* sleep(1000);
  lab.linkToController(old.clerk, false);
  yield* sleep(1000);
  yield* lab.startAgain(2);
  const next = new LabController(lab);
  yield* next.init();
  lab.expect(isMember(yield* next.query(), 2), 'the join that was begun is not done');
  lab.found(3);
  yield* next.join(3);
  const { number } = yield* next.query();
  lab.linkToController(old.clerk, true);
  yield* sleep(1000);
  lab.equal((yield* next.query()).number, number, 'the number, the old controller being back');
  yield* tester.check(clerk);
}

export const RECOVERY = { joinLeave, recover, concurrent, partitionJoin, partitions };
