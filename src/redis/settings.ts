/** What `CONFIG SET` may change while the port is open. It begins anew with the server. */
import { DEFAULT_OUTPUT_LIMIT, type OutputLimit } from './output-limit.js';

/** What a server takes that has no data, about: a bound below is one that nothing keeps to. */
const OWN_BYTES = 1024 * 1024;

export class Settings {
  /** Data is not added beyond so many bytes; 0: beyond what the server was started with. */
  maxMemoryBytes = 0;
  /** For clients that subscribe. */
  outputLimit: OutputLimit = DEFAULT_OUTPUT_LIMIT;
  /** Which events of keys are published (`actors/redis/key-events.ts`). */
  keyEvents = 0;
  /** Kept for clients that set it. Scripts end by their steps, and nobody is told `BUSY`. */
  busyThresholdMs = 5000;

  isBeyondMemory(usedBytes: number): boolean {
    return this.maxMemoryBytes > 0 && OWN_BYTES + usedBytes >= this.maxMemoryBytes;
  }
}
