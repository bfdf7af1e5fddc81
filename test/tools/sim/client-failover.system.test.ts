/** Checks, in virtual time, that a client follows a new leader without waiting for a timeout. */
import { test } from 'tap';
import type { Client } from '../../../actors/client/client.js';
import { encodePut } from '../../../actors/kv/commands.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { runnable } from '../../../src/tools/cli/lab/suite.js';
import { kvTest } from '../../../src/tools/labs/kv/kv-bed.js';
import type { KvLab } from '../../../src/tools/labs/kv/kv-lab.js';
import { awaited, Pending, type Script } from '../../../src/tools/labs/script.js';
import { connectClient } from '../../../src/tools/scenarios/sim-client.js';

const PROBE_MICROS = 5_000;
/** Both are far longer than the delay that the test allows. */
const BACKOFF_MICROS_MAX = 1_000_000;
const CALL_MICROS = 10_000_000;
/** A probe, its confirmation by a majority, the resent request, and its replication. */
const ROUND_TRIPS = 4;

/** Returns the time at which the write completed. */
function* write(lab: KvLab, client: Client): Script<number> {
  const done = new Pending<boolean>();
  client.ask('once', encodePut('key', Uint8Array.of(1)), ({ ok }) => done.settle(ok));
  lab.expect(yield* awaited(done), 'a write failed');
  return lab.sim.sim.now;
}

function* failOver(lab: KvLab, fault: 'pause' | 'kill', isNotified: boolean): Script {
  const { sim } = lab.sim;
  // A notified client must not depend on its probes.
  const searchMicrosMin = isNotified ? BACKOFF_MICROS_MAX : PROBE_MICROS;
  const backoff = {
    pauseMicrosMin: PROBE_MICROS,
    searchMicrosMin,
    pauseMicrosMax: BACKOFF_MICROS_MAX,
  };
  const settings = { nodes: lab.names, ...backoff, sessionTtlMicros: 3_600_000_000 };
  const { client } = connectClient(sim, 'client', { settings, requestMicros: CALL_MICROS });
  lab.net.add('client');
  yield* write(lab, client);
  let roundTripMicros = 0;
  for (let left = 5; left > 0; left--) {
    const askedAt = sim.now;
    roundTripMicros = Math.max(roundTripMicros, (yield* write(lab, client)) - askedAt);
  }

  const old = client.target;
  const contextOf = (name: string) => sim.state<RaftSnapshot>(name)?.context;
  const oldIndex = contextOf(old)?.commitIndex ?? 0;
  let committedAt: number | undefined;
  sim.invariant('first commit', () => {
    const leader = lab.names.find((name) => name !== old && contextOf(name)?.leader != null);
    if (leader === undefined || committedAt !== undefined) return undefined;
    if ((contextOf(leader)?.commitIndex ?? 0) <= oldIndex) return undefined;
    committedAt = sim.now;
    if (isNotified) sim.after(0, () => client.leaderElected(leader));
    return undefined;
  });
  sim[fault](old);

  const delayMicros = (yield* write(lab, client)) - (committedAt ?? Number.NaN);
  const limitMicros = ROUND_TRIPS * roundTripMicros + (isNotified ? 0 : 2 * PROBE_MICROS);
  lab.expect(delayMicros <= limitMicros, `took ${delayMicros} µs; the limit is ${limitMicros} µs`);
}

for (const fault of ['pause', 'kill'] as const) {
  for (const isNotified of [false, true]) {
    const name = `${fault} the leader, ${isNotified ? 'with' : 'without'} an election notice`;
    test(`client: a write completes soon after the new leader's first commit: ${name}`, async (t) => {
      const { run } = runnable(
        kvTest({ lab: 'kvraft', part: 'failover', name }, { servers: 3 }, (lab) =>
          failOver(lab, fault, isNotified),
        ),
      );
      for (const seed of [1, 2, 3])
        t.equal((await run({ seed })).failure, undefined, `seed ${seed}`);
    });
  }
}
