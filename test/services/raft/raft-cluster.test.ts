import { test } from 'tap';
import { commandsOf, currentLeader, system } from './raft-systems.js';

test('raft on threads: a killed leader is replaced, and catches up after a restart', async (t) => {
  const raft = await system(t, { nodes: 3, dataDir: t.testdir() });
  await raft.submit('before');
  const { node: first, term } = await currentLeader(raft);
  // `kill` also accepts the promise of a name.
  await raft.kill(Promise.resolve(first));
  t.notOk(raft.isAlive(first));
  await t.rejects(raft.getState(first), { code: 'ACTOR_FAILED' });
  const second = await raft.leader({ newerThan: term });
  t.not(second, first, 'another one');
  await raft.submit('without it');
  await raft.restart(first);
  const log = await commandsOf(raft, first, 'without it');
  t.same(log.slice(-2), ['before', 'without it']);
});
