/**
 * Protects a store from filling its memory or its data disk. Near either limit, clerks' writes that
 * add data are refused. Reads and deletes continue.
 */

import { MemoryWatch, type MemoryWatchOptions } from '../replicas/capacity.js';
import { adviceOn, type DiskSpace, isShort } from '../replicas/disk-space.js';
import { isMemoryShort, memoryAdviceOn } from '../replicas/memory-space.js';
import { SpaceWatch } from '../rsm/space-watch.js';
import { ConclaveError } from '../support/errors.js';

export interface CapacityGuardOptions {
  /** Reads the free disk space. Undefined if the store has no data directory. */
  readonly read: (() => Promise<DiskSpace>) | undefined;
  /** Makes the replicas write snapshots, which frees the disk space of deleted data. */
  readonly compact: () => Promise<void>;
  readonly memory: Pick<MemoryWatchOptions, 'maxBytes' | 'groups' | 'channel'>;
  /** Called with a message when space runs low, and when there is enough again. */
  readonly warn: (message: string) => void;
}

export class CapacityGuard {
  readonly #disk: SpaceWatch | undefined;
  readonly #memory: MemoryWatch;
  /** The error messages for refused writes. Each is undefined while there is enough space. */
  #diskMessage: string | undefined;
  #memoryMessage: string | undefined;

  constructor({ read, compact, memory, warn }: CapacityGuardOptions) {
    this.#memory = new MemoryWatch({
      ...memory,
      onReading: () => {},
      onShortageChange: (space) => {
        this.#memoryMessage = isMemoryShort(space) ? memoryAdviceOn(space) : undefined;
        warn(memoryAdviceOn(space));
      },
    });
    if (read === undefined) return;
    const onShortageChange = (space: DiskSpace): void => {
      this.#diskMessage = isShort(space) ? adviceOn(space) : undefined;
      warn(adviceOn(space));
    };
    this.#disk = new SpaceWatch({ read, onReading: () => {}, onShortageChange, compact });
  }

  /** Throws `MEMORY_FULL` or `DISK_FULL` while writes that add data are refused. */
  readonly assert = (): void => {
    if (this.#memoryMessage !== undefined) {
      throw new ConclaveError('MEMORY_FULL', this.#memoryMessage);
    }
    if (this.#diskMessage !== undefined) throw new ConclaveError('DISK_FULL', this.#diskMessage);
  };

  /** The monitor of the replicas' memory use. */
  get memory(): MemoryWatch {
    return this.#memory;
  }

  close(): void {
    this.#disk?.close();
    this.#memory.close();
  }
}
