/** The settings that `CONFIG SET` can change. They are not persisted. */
import { DEFAULT_OUTPUT_LIMIT, type OutputLimit } from './output-limit.js';

/** The approximate memory usage of an empty server. A lower limit rejects all new data. */
const OWN_BYTES = 1024 * 1024;

export class Settings {
  /** `maxmemory`. It applies in addition to the limit given at startup; 0 means unset. */
  maxMemoryBytes = 0;
  /** `client-output-buffer-limit` for the `pubsub` class. */
  outputLimit: OutputLimit = DEFAULT_OUTPUT_LIMIT;
  /** `notify-keyspace-events`, as a bit mask (see `src/services/redis/store/key-events.ts`). */
  keyEvents = 0;
  /**
   * `busy-reply-threshold`: how long a script runs before others get `BUSY`
   * (`dispatch/slow-scripts.ts`).
   */
  busyThresholdMs = 5000;

  isBeyondMemory(usedBytes: number): boolean {
    return this.maxMemoryBytes > 0 && OWN_BYTES + usedBytes >= this.maxMemoryBytes;
  }
}
