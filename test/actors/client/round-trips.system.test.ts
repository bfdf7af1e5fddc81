/** Counts the round trips of requests in virtual time, with the real client and real replicas. */
import { test } from 'tap';
import { LogCache } from '../../../actors/log-cache.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { CLIENT_PAUSES } from '../../../src/tools/scenarios/kv/clients.js';
import { inMemorySnapshots } from '../../../src/tools/scenarios/memory-snapshots.js';
import { CheckedGroup } from '../../../src/tools/scenarios/raft/checked-group.js';
import { connectClient } from '../../../src/tools/scenarios/sim-client.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

const MILLI = 1000;
const NODES = ['a', 'b', 'c'];
const BYTE = new Uint8Array(1);
const ECHO = { apply: () => BYTE, read: () => BYTE } as unknown as StateMachine;

/** The round trips are those between replicas, and between a client and each replica. */
function start({ peerMs = 0, clientMs = 0, syncMicros = 50, clients = 1, leaseReads = false }) {
  const sim = new Simulation({ seed: 1, hopMicros: 10 });
  const rsm = { ...DEFAULT_RSM_OPTIONS, epochMicros: 0, maxRaftState: -1 };
  const { sessionTtlMicros } = rsm;
  new CheckedGroup(sim, { voters: NODES, isMuted: true }).spawn({
    input: { options: { ...DEFAULT_OPTIONS, reserveMicros: 5 * MILLI, leaseReads }, rsm },
    ports: ({ complete }) => {
      const log = new LogCache();
      const host = { log, complete, snapshot: inMemorySnapshots(complete) };
      const service = new Rsm(new Replicated(ECHO, new Sessions(sessionTtlMicros)), rsm, host);
      return { log, snapshots: new SnapshotStore(), service };
    },
  });
  const settings = { nodes: NODES, ...CLIENT_PAUSES, sessionTtlMicros };
  const all = Array.from({ length: clients }, (_, at) => {
    return connectClient(sim, `client${at}`, { settings, requestMicros: 2000 * MILLI }).client;
  });
  for (const node of NODES) {
    sim.disk(node).setFaults({ syncMicrosMin: syncMicros, syncMicrosMean: 0 });
    for (const other of sim.names().filter((it) => it !== node)) {
      const micros = ((NODES.includes(other) ? peerMs : clientMs) * MILLI) / 2;
      sim.network.setLink(node, other, { delay: { kind: 'constant', micros } });
      sim.network.setLink(other, node, { delay: { kind: 'constant', micros } });
    }
  }
  for (const client of all) {
    client.ask('once', BYTE, () => client.ask('read', BYTE, () => {}));
  }
  sim.runFor(3000 * MILLI);
  return { sim, all };
}

/** The sorted latencies in milliseconds of requests that arrive at random. */
function latencies(
  { sim, all }: ReturnType<typeof start>,
  kind: 'once' | 'read',
  perSecond: number,
): number[] {
  const random = sim.stream(`${kind} ${perSecond}`);
  const times: number[] = Array(Math.max(300, perSecond / 4)).fill(Infinity);
  for (const at of times.keys()) {
    const askedAt = sim.now;
    all[at % all.length]?.ask(kind, BYTE, ({ ok }) => {
      if (ok) times[at] = (sim.now - askedAt) / MILLI;
    });
    sim.runFor(random.exponential(1_000_000 / perSecond));
  }
  sim.runFor(1000 * MILLI);
  return times.sort((a, b) => a - b);
}

for (const { perSecond = 500, ...layout } of [
  { peerMs: 20, clientMs: 0 },
  { peerMs: 20, clientMs: 20 },
  { peerMs: 100, clientMs: 0 },
  { peerMs: 2, clientMs: 2 },
  { peerMs: 0, clientMs: 100, perSecond: 10_000 },
  { peerMs: 100, clientMs: 0, clients: 20, perSecond: 2000 },
]) {
  test(`a request costs one round trip on each leg: ${JSON.stringify(layout)}`, async (t) => {
    const store = start(layout);
    const leastMs = layout.peerMs + layout.clientMs;
    for (const kind of ['once', 'read'] as const) {
      const times = latencies(store, kind, perSecond);
      const [least = 0, median = 0, most = 0] = [0, times.length >> 1, -1].map((it) =>
        times.at(it),
      );
      t.ok(least >= leastMs, `${kind}: at least ${least} ms`);
      t.ok(median <= 1.05 * leastMs, `${kind}: a median of ${median} ms`);
      t.ok(most <= 1.15 * leastMs + 1, `${kind}: at most ${most} ms`);
    }
  });
}

test('a distant group with slow disks still gets many batches, also with a lease', async (t) => {
  for (const leaseReads of [false, true]) {
    const store = start({ peerMs: 40, syncMicros: 1000, leaseReads });
    // The longer latency makes the client measure the distance.
    for (const node of NODES) store.sim.disk(node).setFaults({ syncMicrosMin: 14 * MILLI });
    latencies(store, 'once', 50);
    const times = latencies(store, 'once', 500);
    const median = times[times.length >> 1] ?? Infinity;
    t.ok(median <= 40 + 2 * 14, `${median} ms: one round trip, and at most two syncs`);
  }
});

test('on a slow disk nearby, all callers share each sync', async (t) => {
  const { sim, all } = start({ syncMicros: 5 * MILLI });
  const random = sim.stream('callers');
  let writes = 0;
  const write = (): void => {
    writes++;
    all[0]?.ask('once', BYTE, () => sim.after(random.below(300), write));
  };
  for (let at = 0; at < 50; at++) sim.after(100 * at, write);
  sim.runFor(500 * MILLI);
  t.ok(writes >= 0.85 * 50 * 100, `${writes} writes in the time of 100 syncs`);
});
