/**
 * Writes a node's whole persistent state again, from memory, after its files have gone bad: a
 * snapshot, the term, the vote and all later entries. The next incarnation starts from the result.
 *
 * The error that ended this incarnation may have interrupted a step, whose remaining effects were
 * never performed. The result is what a crash at that moment would have left on a good disk, except
 * that the step's term and vote are included.
 *
 * The node copies its stored snapshot instead of taking a new one if it is still restoring that
 * snapshot, if a user's `snapshot()` fails its check, or if it belongs to a `RaftCluster`, whose
 * service cannot be asked for its state.
 */
import { limit } from '../../machines/limits.js';
import { configurationAt, type Index, termAt } from '../../machines/raft/log-metadata.js';
import { lastIndexWritten } from '../../machines/raft/persistence.js';
import type { RaftContext } from '../../machines/raft/state.js';
import type { NewFiles } from '../define-actor.js';
import type { LogCache } from '../log-cache.js';
import { hardStateRecord, markerRecord, writeEntries } from './records.js';
import type { SnapshotSource, SnapshotStore } from './snapshot-store.js';

/** The state of a service after the entry `index`. */
export interface AppliedState {
  readonly index: Index;
  readonly bytes: Uint8Array | Iterable<Uint8Array>;
}

/** The memory of an incarnation that has ended. */
export interface NodeMemory {
  readonly context: RaftContext;
  /** The token of the last record that was passed to the storage port. */
  readonly writtenToken: number;
  readonly cache: LogCache;
  readonly snapshots: SnapshotStore;
  /** Undefined if the service cannot provide its state. */
  readonly applied: AppliedState | undefined;
}

const COPY_BYTES = limit('repair.copyBytes', 1024 * 1024, [512, 8192]);
const MISSING = { code: 'DATA_MISSING' } as const;

/** Throws if a needed snapshot or entry is neither in memory nor readable. */
export function saveState(memory: NodeMemory, files: NewFiles): void {
  const { context, cache, applied } = memory;
  const { log, currentTerm, votedFor } = context;
  // A service that is behind the snapshot is still restoring it.
  const isCurrent = applied !== undefined && applied.index >= log.snapshot.index;
  const { index, bytes } = isCurrent ? applied : storedSnapshot(memory);
  if (index === 0) files.write(hardStateRecord(currentTerm, votedFor));
  else {
    const term = termAt(log, index) as number;
    const snapshot = { index, term, configuration: configurationAt(log, index) };
    const file = files.writeSnapshot(bytes instanceof Uint8Array ? [bytes] : bytes);
    files.write(markerRecord({ snapshot, currentTerm, votedFor, isReset: false }, file));
  }
  const last = lastIndexWritten(context, memory.writtenToken);
  writeEntries({ log, cache, first: index + 1, last }, (record) => files.write(record));
}

function storedSnapshot({ context, snapshots: { latest } }: NodeMemory): AppliedState {
  const { index } = context.log.snapshot;
  if (index === 0) return { index, bytes: [] };
  if (latest?.metadata.index === index) return { index, bytes: chunksOf(latest.source) };
  throw Object.assign(new Error(`the snapshot at entry ${index} was not stored`), MISSING);
}

function* chunksOf(source: SnapshotSource): Generator<Uint8Array> {
  for (let at = 0; at < source.sizeBytes; at += COPY_BYTES()) yield source.read(at, COPY_BYTES());
}
