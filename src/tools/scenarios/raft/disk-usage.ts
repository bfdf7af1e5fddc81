/** S26: snapshots free disk space, so a node's write-ahead log does not grow forever (Raft §7). */
import type { Step } from './targeted-faults.js';
import type { WatchedCluster } from './watched.js';

/** The size of a simulated log segment. A disk frees only whole segments. */
const SEGMENT_BYTES = 8192;
/** The oldest record must be gone after this many snapshots that each made a segment obsolete. */
const SNAPSHOTS_MAX = 4;

interface Usage {
  oldest: Uint8Array | undefined;
  /** The number of counted snapshots that `oldest` has survived. */
  snapshots: number;
  /** The end of the log at the last counted snapshot, and the bytes written since. */
  lastIndex: number;
  bytes: number;
}

export class DiskUsage {
  readonly #checker: WatchedCluster;
  readonly #usages = new Map<string, Usage>();

  constructor(checker: WatchedCluster) {
    this.#checker = checker;
  }

  /** Starts watching the disk of a node that has just been spawned. */
  watch(name: string): void {
    const usage: Usage = { oldest: undefined, snapshots: 0, lastIndex: 0, bytes: 0 };
    this.#usages.set(name, usage);
    this.#checker.sim.disk(name).watch(({ length }) => {
      usage.bytes += length;
    });
  }

  observe({ name, event, after }: Step): void {
    const usage = event.type === 'persisted' ? this.#usages.get(name) : undefined;
    if (usage === undefined || usage.bytes < SEGMENT_BYTES) return;
    // A leader may retain records for its followers, within the bounds of `retention-check.ts`.
    if (after.context.retention !== null) usage.snapshots = 0;
    const { snapshotIndex, lastIndex } = this.#checker.of(name).view;
    if (snapshotIndex <= usage.lastIndex) return;
    const [oldest] = this.#checker.sim.disk(name).records();
    const snapshots = oldest === usage.oldest ? usage.snapshots + 1 : 0;
    Object.assign(usage, { oldest, snapshots, lastIndex, bytes: 0 });
    if (snapshots < SNAPSHOTS_MAX) return;
    this.#checker.fail(
      'S26',
      `${name} saved ${snapshots} more snapshots, up to entry ${snapshotIndex},`,
      'but deleted none of the log records that they replace',
    );
  }
}
