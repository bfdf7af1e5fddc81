/**
 * Bounds the connections of a listening port without letting idle clients lock others out. A port
 * that simply refuses new connections when it is full can be blocked by anyone who can reach it.
 * This limit evicts an old unauthenticated connection instead.
 */
import type { Socket } from 'node:net';
import { lacksHandshakeDescriptors } from './descriptors.js';

/** While file descriptors are short, a port is full with this many unauthenticated connections. */
const UNAUTHENTICATED_MIN = 16;

export class ConnectionLimit {
  readonly #max: number;
  /** Oldest first. */
  readonly #unauthenticated = new Set<Socket>();
  readonly #authenticated = new Set<Socket>();

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Counts a new connection and evicts another if the port is full. If all the others have
   * authenticated, the new connection is the one that is destroyed.
   */
  add(socket: Socket): void {
    this.#unauthenticated.add(socket);
    socket.once('close', () => this.remove(socket));
    const isShort = this.#unauthenticated.size > UNAUTHENTICATED_MIN && lacksHandshakeDescriptors();
    if (!isShort && this.#unauthenticated.size + this.#authenticated.size <= this.#max) return;
    const victim = this.#victim() ?? socket;
    this.#unauthenticated.delete(victim);
    victim.destroy();
  }

  /** Stops counting a connection. */
  remove(socket: Socket): void {
    this.#unauthenticated.delete(socket);
    this.#authenticated.delete(socket);
  }

  /**
   * Leaves a client to the limit of the thread that serves it. While file descriptors are short,
   * the client can still be evicted, because that thread may be too busy to refuse it in time.
   */
  handOver(socket: Socket): void {
    if (!lacksHandshakeDescriptors()) this.remove(socket);
  }

  /** Protects a connection from eviction. */
  markAuthenticated(socket: Socket): void {
    if (this.#unauthenticated.delete(socket)) this.#authenticated.add(socket);
  }

  /**
   * Selects the connection to evict. It prefers the oldest connection that has sent nothing, so
   * that a flood of idle connections cannot interrupt a handshake. If there is none, it selects the
   * oldest connection. The newer half of the connections is exempt, because a connection that was
   * just accepted has had no time to send anything.
   */
  #victim(): Socket | undefined {
    let candidates = this.#unauthenticated.size / 2;
    for (const socket of this.#unauthenticated) {
      if (candidates-- <= 0) break;
      if (socket.bytesRead === 0) return socket;
    }
    const [oldest] = this.#unauthenticated;
    return oldest;
  }
}
