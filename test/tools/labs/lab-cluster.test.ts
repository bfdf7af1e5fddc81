import { test } from 'tap';
import { LabCluster } from '../../../src/tools/labs/lab-cluster.js';

/** Server 0 leads term 1. Server 1 is in term 2, and deposes it after `staleChecks` checks. */
function findLeader(settings: { isLenient: boolean; staleChecks: number }) {
  let checks = 0;
  const world = { ...settings, random: { below: () => checks++ }, nowMillis: () => 0 };
  const cluster = new LabCluster(world as never, { add() {} } as never, ['s0', 's1']);
  cluster.status = function* (server) {
    yield* [];
    const leader = checks > settings.staleChecks ? 1 : 0;
    return { currentTerm: 1 + Math.max(server, leader), isLeader: server === leader } as never;
  };
  const script = cluster.checkOneLeader();
  for (;;) {
    const { done, value } = script.next();
    if (done) return { leader: value, checks };
  }
}

test('a run without the stricter checks is the same until one of them fails', async (t) => {
  for (const isLenient of [false, true]) {
    t.same(findLeader({ isLenient, staleChecks: 2 }), { leader: 1, checks: 3 });
  }
  t.throws(() => findLeader({ isLenient: false, staleChecks: Infinity }), /stricter/);
  t.equal(findLeader({ isLenient: true, staleChecks: Infinity }).leader, 0);
});
