import { test } from 'tap';
import { packCommands } from '../../actors/raft/entries.js';
import { DEFAULT_RSM_OPTIONS } from '../../actors/rsm/rsm.js';
import type { RsmPorts } from '../../actors/rsm/rsm-actor.js';
import { encodeCommand } from '../../actors/rsm/wire.js';
import type { PortContext } from '../../src/host/binding.js';
import { replicaBinding } from '../../src/rsm/replica-node.js';

const NOTHING = new Uint8Array(0);

/** The timers that a follower sets for more than a slice of entries, when its log begins there. */
async function timersOf(position: number): Promise<string[]> {
  const cleanups: (() => unknown)[] = [];
  const ignore = (): void => {};
  const thread = {
    archive: { position, has: () => false, read: () => [] },
    ...{ openSnapshots: ignore, onShow: ignore, onTurn: ignore, onChannel: ignore },
    ...{ now: () => 0, unixMs: () => 0 },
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
  service.receive([], turn, ports, []);
  for (const index of [1, 2, 3]) {
    const entry = encodeCommand([new Uint8Array(200_000)]);
    log.append(index, 1, packCommands([entry]));
    service.apply(index, 1, entry);
  }
  service.receive([{ type: 'completed', port: 'slice', event: 'next' }], turn, ports, []);
  for (const cleanup of cleanups) await cleanup();
  return set;
}

test('replica: a follower rests between slices after a restart, not in a new store', async (t) => {
  t.same(await timersOf(5000), ['slice']);
  t.same(await timersOf(0), []);
});
