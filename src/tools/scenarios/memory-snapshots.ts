/** Simulated replicas that have no snapshot files. */
import { concatenate } from '../../../actors/codec/bytes.js';
import { LogCache } from '../../../actors/log-cache.js';
import type { SnapshotTaken } from '../../../actors/raft/inbox.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Rsm, type RsmOptions } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import type { SimPortContext, SimPorts } from '../sim/sim-ports.js';

/** The ports of an `rsmActor`. `create` returns the state machine of each incarnation. */
export function inMemoryReplica(
  options: RsmOptions,
  create: (context: SimPortContext) => StateMachine,
): SimPorts {
  return (context) => {
    const replicated = new Replicated(create(context), new Sessions(options.sessionTtlMicros));
    const complete = (port: string, event: unknown) => context.complete(port, event);
    const host = { log: new LogCache(), complete, snapshot: inMemorySnapshots(complete) };
    const service = new Rsm(replicated, options, host);
    context.onStop(() => service.shutDown());
    return { log: host.log, snapshots: new SnapshotStore(), service };
  };
}

/** Takes snapshots synchronously and in memory, for a host without files. */
export function inMemorySnapshots(
  complete: (port: string, event: unknown) => void,
): (index: number, take: () => Uint8Array | Iterable<Uint8Array>) => boolean {
  return (index, take) => {
    const state = take();
    const bytes = state instanceof Uint8Array ? state : concatenate([...state]);
    complete('service', { type: 'snapshotTaken', index, bytes } satisfies SnapshotTaken);
    return true;
  };
}
