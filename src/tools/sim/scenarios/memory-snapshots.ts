/** Snapshots for simulated replicas that have no files. */
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { SnapshotTaken } from '../../../../actors/raft/inbox.js';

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
