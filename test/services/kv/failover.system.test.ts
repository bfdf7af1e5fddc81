/** Failure hints, silent leaders and lease reads on worker threads. */
import { t as file, test } from 'tap';
import { startStore } from '../../../src/services/kv/start-store.js';
import { RaftCluster } from '../../../src/services/raft/index.js';
import { currentLeader } from '../raft/raft-systems.js';

file.setTimeout(120_000);

/** Longer than any call below may take, so that only a hint can start an election. */
const electionMs = [30_000, 60_000] as const;
const options = { heartbeatMicros: 100_000 };
const timeoutMs = 25_000;

for (const [kind, layout] of [
  ['a group', {}],
  ['a sharded store', { groups: 1 }],
] as const) {
  for (const [fault, outcome, more] of [
    ['kill', 'a dead leader without waiting for its lease', {}],
    [
      'disconnect',
      'a silent leader before the timeout',
      { leaseReads: false, silenceMicros: 1_000_000 },
    ],
  ] as const) {
    test(`failover: ${kind} replaces ${outcome}`, async (t) => {
      const store = await startStore({
        ...layout,
        electionMs,
        memory: true,
        options: { ...options, ...more },
      });
      t.teardown(() => store.close());
      const clerk = store.clerk({ timeoutMs });
      await clerk.put('k', 'before');
      // A follower ignores a hint about a leader that it did not know yet, and detects silence only
      // after the leader has answered one of its probes. Cut off each follower in turn, so that the
      // other follower must acknowledge three writes. The first write makes it send a probe. The
      // leader answers the probe before it commits the second write. Links keep messages in order,
      // so the follower receives that answer before the third write.
      const leader = await store.leader();
      for (const node of [1, 2, 3].map((number) => leader.slice(0, -1) + number)) {
        if (node === leader) continue;
        store.network.cut(leader, node);
        for (let write = 0; write < 3; write++) await clerk.put('k', 'before');
        store.network.heal();
      }
      if (fault === 'kill') await store.kill(leader);
      else store.network.disconnect(leader);
      t.equal(await clerk.fetchAppend('k', '!'), 'before');
      t.equal(await clerk.get('k'), 'before!');
    });
  }
}

test('leases: by default a read needs no message to the followers', async (t) => {
  const store = await startStore({ electionMs, options, memory: true });
  t.teardown(() => store.close());
  const clerk = store.clerk({ timeoutMs });
  await clerk.put('k', 'v');
  const leader = await store.leader();
  for (const other of ['n1', 'n2', 'n3']) store.network.cut(leader, other);
  t.equal(await clerk.get('k'), 'v');
});

test('leases: a leader that was paused and replaced serves no read', async (t) => {
  const raft = await RaftCluster.start({ nodes: 3, options: { leaseReads: true }, memory: true });
  t.teardown(() => raft.close());
  await raft.readIndex();
  const { node: old, term } = await currentLeader(raft);
  // The old leader must not learn of the new term from a message.
  raft.network.disconnect(old);
  await raft.pause(old);
  // This read waits in the old leader's mailbox.
  const read = raft.readIndex({ timeoutMs });
  await raft.leader({ newerThan: term });
  await raft.resume(old);
  t.not((await read).node, old);
});
