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
  /** When others are told `BUSY` of a script that has not written (`slow-scripts.ts`). */
  busyThresholdMs = 5000;

  isBeyondMemory(usedBytes: number): boolean {
    return this.maxMemoryBytes > 0 && OWN_BYTES + usedBytes >= this.maxMemoryBytes;
  }
}
