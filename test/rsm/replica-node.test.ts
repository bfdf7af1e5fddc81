import { test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { commandOf, packCommands } from '../../actors/raft/entries.js';
import { DEFAULT_RSM_OPTIONS } from '../../actors/rsm/rsm.js';
import type { RsmPorts } from '../../actors/rsm/rsm-actor.js';
import { encodeCommand } from '../../actors/rsm/wire.js';
import type { PortContext } from '../../src/runtime/host/binding.js';
import { replicaBinding } from '../../src/store/replicas/thread/replica-node.js';

const NOTHING = new Uint8Array(0);

/** The timers that a follower sets when so many entries of a slice each come in each turn. */
async function timersOf(...counts: readonly number[]): Promise<string[]> {
  const cleanups: (() => unknown)[] = [];
  const ignore = (): void => {};
  const thread = {
    archive: { position: 0, has: () => false, read: () => [] },
    ...{ openSnapshots: ignore, onShow: ignore, onTurn: ignore, onChannel: ignore },
    ...{ now: () => 0, clusterClock: () => 'alone', notices: { subscribe: ignore } },
    onBlocked: ignore,
    clusterVersion: () => CLUSTER_VERSION,
  };
  const onStop = (cleanup: () => unknown) => cleanups.push(cleanup);
  const context = { incarnation: 1, complete: ignore, onStop, thread } as unknown as PortContext;
  const machine = {
    apply: () => NOTHING,
    read: () => NOTHING,
    snapshot: () => NOTHING,
    restore: ignore,
  };
  const binding = replicaBinding({ rsm: DEFAULT_RSM_OPTIONS, beginTogether: true }, () => machine);
  const { log, service } = (binding.ports?.(context) ?? {}) as unknown as RsmPorts;
  const set: string[] = [];
  const timers = { set: (timer: string) => void set.push(timer), cancel: ignore };
  const [turn, ports] = [
    { now: 0, draw: () => 0 },
    { timers, logger: { log: ignore } },
  ];
  for (const count of counts) {
    const [first, isBooting] = [log.lastIndex + 1, log.lastIndex === 0];
    if (!isBooting) service.receive([], turn, ports, []);
    for (let left = count; left > 0; left--) {
      const entry = encodeCommand([new Uint8Array(200_000)]);
      log.append(log.lastIndex + 1, 1, packCommands([entry]));
    }
    if (isBooting) service.receive([], turn, ports, []);
    log.forEach(first, log.lastIndex, (index, entry) => service.apply(index, 1, commandOf(entry)));
    service.settle(timers);
    service.receive([{ type: 'completed', port: 'slice', event: 'next' }], turn, ports, []);
  }
  for (const cleanup of cleanups) await cleanup();
  return set;
}

test('replica: a follower rests in what it had at first, not in what comes later', async (t) => {
  t.same(await timersOf(3), ['slice']);
  t.same(await timersOf(1, 3), []);
});
