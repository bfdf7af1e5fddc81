/**
 * One listening port. It accepts connections up to the client limit and enforces their timeouts.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { GroupId } from '../../../machines/shards/configuration.js';
import {
  clearInterval,
  performance,
  setInterval,
  setTimeout,
  unixMs,
} from '../../support/timers.js';
import { LOCAL_COMMANDS } from '../commands/local-commands.js';
import { ClientState } from '../connection/client-state.js';
import { Connection } from '../connection/connection.js';
import { Execution } from '../dispatch/execution.js';
import { hostAndPort } from './addresses.js';
import { listenAt, portOf } from './listening.js';
import type { PortServices } from './port-services.js';

const KEEP_ALIVE_MS = 60_000;
const SWEEP_MS_MAX = 1_000;
const DRAIN_MS_MAX = 3_000;
const DRAIN_AGAIN_MS = 5;

const TOO_MANY = '-ERR max number of clients reached\r\n';

export class RespServer {
  readonly #services: PortServices;
  readonly #clients: Map<number, Connection>;
  readonly #execution: Execution;
  /** One listener for each address of the host. */
  #servers: readonly Server[] = [];
  readonly #gid: GroupId | undefined;
  #sweeper: NodeJS.Timeout | undefined;

  /** `clients` is shared by all ports of the server. */
  constructor(services: PortServices, clients: Map<number, Connection>, gid?: GroupId) {
    this.#services = services;
    this.#clients = clients;
    this.#gid = gid;
    this.#execution = new Execution(services, LOCAL_COMMANDS);
  }

  /** Resolves with the bound port number. Rejects with the system's error. */
  async listen(port: number): Promise<number> {
    const { host, times } = this.#services.input;
    const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS };
    this.#servers = await listenAt(host, port, () => {
      // Allow half-open sockets: a client that has finished sending still reads its replies.
      return createServer({ ...options, allowHalfOpen: true }, (socket) => this.#accept(socket));
    });
    // Ignore accept errors, such as running out of file descriptors. A later accept may succeed.
    for (const server of this.#servers) server.on('error', () => {});
    const shortest = Math.min(times.partialMs, times.authMs, times.stalledMs);
    const idleMs = times.idleMs === 0 ? SWEEP_MS_MAX : times.idleMs;
    const sweepMs = Math.min(SWEEP_MS_MAX, Math.ceil(Math.min(shortest, idleMs) / 4));
    this.#sweeper = setInterval(() => this.#sweep(), sweepMs);
    return portOf(this.#servers[0] as Server);
  }

  /** Stops accepting requests. Resolves when the pending ones are answered, or after a timeout. */
  async drain(): Promise<void> {
    for (const server of this.#servers) server.close();
    for (const connection of this.#own()) connection.end();
    const endMs = performance.now() + DRAIN_MS_MAX;
    while (performance.now() < endMs) {
      if (this.#own().every(({ isQuiet }) => isQuiet)) return;
      await new Promise((resolve) => setTimeout(resolve, DRAIN_AGAIN_MS));
    }
  }

  /** Closes the listeners and all connections. */
  close(): void {
    clearInterval(this.#sweeper);
    for (const server of this.#servers) server.close();
    for (const connection of this.#own()) connection.cut();
  }

  /** Returns the connections accepted on this port. */
  #own(): readonly Connection[] {
    return [...this.#clients.values()].filter(({ state }) => state.gid === this.#gid);
  }

  #accept(socket: Socket): void {
    const { counters, input } = this.#services;
    counters.connections++;
    if (this.#clients.size >= input.clientsMax && !this.#evictUnauthenticated()) {
      counters.refusedConnections++;
      socket.on('error', () => socket.destroy());
      socket.end(TOO_MANY, () => socket.destroy());
      return;
    }
    const state = new ClientState({
      id: this.#services.nextClientId(),
      address: hostAndPort(socket.remoteAddress, socket.remotePort),
      localAddress: hostAndPort(socket.localAddress, socket.localPort),
      gid: this.#gid,
      isAuthenticated: input.passwordDigest === undefined,
    });
    const connection = new Connection({
      socket,
      state,
      services: this.#services,
      execution: this.#execution,
      onClose: () => this.#clients.delete(state.id),
    });
    this.#clients.set(state.id, connection);
  }

  /** Frees a slot by closing the oldest unauthenticated client. Returns false if there is none. */
  #evictUnauthenticated(): boolean {
    if (this.#services.input.passwordDigest === undefined) return false;
    for (const [id, connection] of this.#clients) {
      if (connection.state.isAuthenticated || connection.isWaiting) continue;
      this.#clients.delete(id);
      connection.cut();
      this.#services.counters.cutConnections++;
      return true;
    }
    return false;
  }

  #sweep(): void {
    const nowMs = unixMs();
    for (const connection of this.#own()) {
      if (connection.check(nowMs)) this.#services.counters.cutConnections++;
    }
  }
}
