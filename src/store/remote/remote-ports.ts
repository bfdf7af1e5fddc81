/** The services that remote clients and relays take from their host: Node.js or the simulator. */
import type { EventLoop } from '../../runtime/support/event-loop.js';

export interface RemotePorts {
  readonly loop: EventLoop;
  /** Returns a secret that no other client can guess. */
  newSecret(): string;
  /** Returns the id of the client with this secret. The id must not reveal the secret. */
  hashSecret(secret: string): string;
  /** Returns 52 random bits that no client can guess. */
  randomSessionId(): number;
  /** Returns a reason if a server with this many clients lacks the file descriptors for another. */
  descriptorShortage?(clientCount: number): string | undefined;
  warn(code: string, message: string): void;
}
