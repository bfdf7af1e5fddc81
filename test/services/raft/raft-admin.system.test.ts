import { test } from 'tap';
import { RaftCluster } from '../../../src/entry/lazy.js';
import { currentLeader, PATIENT } from './raft-systems.js';

test('raft on threads: admin commands that are sent during an election complete', async (t) => {
  const raft = await RaftCluster.start({ nodes: 3, memory: true, ...PATIENT });
  t.teardown(() => raft.close());
  await raft.addNode('n4');
  const memberships = [
    ['n1', 'n2', 'n3', 'n4'],
    ['n1', 'n2', 'n4'],
    ['n1', 'n2', 'n3', 'n4'],
    ['n2', 'n3', 'n4'],
  ];
  for (const voters of memberships) {
    const { node: old, term } = await currentLeader(raft);
    // The leader receives no messages, so it steps down.
    for (const node of raft.nodes) if (node !== old) raft.network.cut(node, old);
    const leader = await raft.leader({ newerThan: term });
    raft.network.heal();
    t.same(await raft.changeMembership({ voters, learners: [] }), { ok: true }, voters.join('+'));
    const { configuration } = await raft.status(await raft.leader());
    t.same(configuration.voters, voters);
    // Another election may have made it the leader meanwhile.
    const target = voters.find((node) => node !== leader) ?? '';
    t.same(await raft.transferLeadership(target), { ok: true }, `to ${target}`);
  }
});
