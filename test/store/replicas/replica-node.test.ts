import { test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { commandOf, packCommands } from '../../../actors/raft/entries.js';
import { DEFAULT_RSM_OPTIONS } from '../../../actors/rsm/rsm.js';
import type { RsmPorts } from '../../../actors/rsm/rsm-actor.js';
import { encodeCommand } from '../../../actors/rsm/wire.js';
import type { PortContext } from '../../../src/runtime/host/binding.js';
import { diskShareOf } from '../../../src/store/replicas/log-budget.js';
import {
  SELF_CHECK,
  workingReplicaBinding,
} from '../../../src/store/replicas/thread/replica-node.js';

const NOTHING = new Uint8Array(0);

/** A follower whose self-check returns the number of commands that it has applied. */
function follower(rsm = DEFAULT_RSM_OPTIONS) {
  const cleanups: (() => unknown)[] = [];
  const channels: ((port: unknown) => void)[] = [];
  const ignore = (): void => {};
  const thread = {
    archive: { position: 0, has: () => false, read: () => [] },
    ...{ openSnapshots: ignore, onShow: ignore, onTurn: ignore, onBlocked: ignore },
    ...{ now: () => 0, clusterClock: () => 'alone', notices: { subscribe: ignore } },
    onChannel: (listener: (port: unknown) => void) => channels.push(listener),
    guard: (work: () => void) => work(),
    clusterVersion: () => CLUSTER_VERSION,
  };
  const onStop = (cleanup: () => unknown) => cleanups.push(cleanup);
  const context = { incarnation: 1, complete: ignore, onStop, thread } as unknown as PortContext;
  let appliedCount = 0;
  const machine = {
    apply: () => Uint8Array.of(++appliedCount),
    read: () => NOTHING,
    snapshot: () => NOTHING,
    restore: ignore,
  };
  const binding = workingReplicaBinding({ rsm, beginTogether: true }, () => {
    const gate = { allows: () => true, connect: ignore };
    return { machine, checks: { gate, sample: () => appliedCount, canSnapshotAtEnd: () => true } };
  });
  const { log, service } = (binding.ports?.(context) ?? {}) as unknown as RsmPorts;
  const set: string[] = [];
  const timers = { set: (timer: string) => void set.push(timer), cancel: ignore };
  const turn = { now: 0, draw: () => 0 };
  const ports = { timers, logger: { log: ignore } };
  return { log, service, set, timers, turn, ports, cleanups, channels };
}

/** The timers that a follower sets when so many entries of a slice each come in each turn. */
async function timersOf(...counts: readonly number[]): Promise<string[]> {
  const { log, service, set, timers, turn, ports, cleanups } = follower();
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

test('replica: a follower throttles only its initial backlog, not later entries', async (t) => {
  t.same(await timersOf(3), ['slice']);
  t.same(await timersOf(1, 3), []);
});

test('replica: the self-check of a follower covers every committed entry', async (t) => {
  const { log, service, timers, turn, ports, cleanups, channels } = follower();
  service.receive([], turn, ports, []);
  const entry = encodeCommand([NOTHING]);
  log.append(1, 1, packCommands([entry]));
  service.apply(1, 1, entry);
  service.settle(timers);
  const answers: unknown[] = [];
  channels[0]?.({
    on: (_: string, listener: (message: string) => void) => listener(SELF_CHECK),
    postMessage: (answer: unknown) => answers.push(answer),
    close: () => {},
  });
  service.receive([{ type: 'timer', timer: 'slice' }], turn, ports, []);
  t.same(answers, [1]);
  for (const cleanup of cleanups) await cleanup();
});

test('replica: its share of the disk limits the log that it retains for followers', async (t) => {
  const { log, cleanups, channels } = follower();
  const share = diskShareOf({ freeBytes: 900, reserveBytes: 300 }, 3);
  channels[0]?.({ on: (_: string, listener: (message: unknown) => void) => listener(share) });
  t.equal(log.retainedBytesMax, 200);
  for (const cleanup of cleanups) await cleanup();
});

test('replica: ample disk space delays snapshots, unless maxRaftState is set', async (t) => {
  const entry = encodeCommand([new Uint8Array(2 ** 20)]);
  for (const [maxRaftState, freeBytes, expectedMib] of [
    [Infinity, 2 ** 40, 32],
    [Infinity, 0, 4],
    [2 ** 30, 2 ** 40, 4],
  ] as const) {
    const rsm = { ...DEFAULT_RSM_OPTIONS, maxRaftState };
    const { service, timers, cleanups, channels } = follower(rsm);
    const share = diskShareOf({ freeBytes, reserveBytes: 0 }, 1);
    channels[0]?.({ on: (_: string, listener: (message: unknown) => void) => listener(share) });
    const snapshots = t.capture(service, 'takeSnapshot');
    let mib = 0;
    while (snapshots.calls.length === 0 && mib < 100) {
      service.apply(++mib, 1, entry);
      service.settle(timers);
    }
    t.ok(Math.abs(mib - expectedMib) <= expectedMib / 4, `${mib} MiB is near ${expectedMib}`);
    for (const cleanup of cleanups) await cleanup();
  }
});
