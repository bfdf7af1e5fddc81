/**
 * One listening port. It accepts connections up to the client limit and enforces their timeouts.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import { descriptorShortage } from '../../../runtime/platform/descriptors.js';
import { hostAndPort } from '../../../runtime/support/addresses.js';
import { listenAt, portOf } from '../../../runtime/support/listening.js';
import { periodically } from '../../../runtime/support/periodic.js';
import { performance, sleep, unixMs } from '../../../runtime/support/timers.js';
import { isTlsHandshake } from '../../../runtime/tls/tls-acceptor.js';
import { ClientState } from '../clients/client-state.js';
import { LOCAL_COMMANDS } from '../commands/local-commands.js';
import { Connection } from '../dispatch/connection.js';
import { Execution } from '../dispatch/execution.js';
import type { PortServices } from '../port/port-services.js';

const KEEP_ALIVE_MS = 60_000;
const SWEEP_MS_MAX = 1_000;
const DRAIN_MS_MAX = 3_000;
const DRAIN_AGAIN_MS = 5;

const TOO_MANY = '-ERR max number of clients reached';
const NO_TLS = '-ERR this port does not use TLS: connect with redis://\r\n';

export class RespServer {
  readonly #services: PortServices;
  readonly #clients: Map<number, Connection>;
  readonly #execution: Execution;
  /** One listener for each address of the host. */
  #servers: readonly Server[] = [];
  readonly #gid: GroupId | undefined;
  #stopSweeps: (() => void) | undefined;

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
    this.#stopSweeps = periodically(sweepMs, () => this.#sweep());
    return portOf(this.#servers[0] as Server);
  }

  /** Stops accepting requests. Resolves when the pending ones are answered, or after a timeout. */
  async drain(): Promise<void> {
    for (const server of this.#servers) server.close();
    this.#services.tls?.abortHandshakes();
    for (const connection of this.#own()) connection.end();
    const endMs = performance.now() + DRAIN_MS_MAX;
    while (performance.now() < endMs) {
      if (this.#own().every(({ isQuiet }) => isQuiet)) return;
      await sleep(DRAIN_AGAIN_MS);
    }
  }

  /** Closes the listeners and all connections. */
  close(): void {
    this.#stopSweeps?.();
    for (const server of this.#servers) server.close();
    this.#services.tls?.abortHandshakes();
    for (const connection of this.#own()) connection.cut();
  }

  /** Returns the connections accepted on this port. */
  #own(): readonly Connection[] {
    return [...this.#clients.values()].filter(({ state }) => state.gid === this.#gid);
  }

  #accept(socket: Socket): void {
    const { counters, input, tls } = this.#services;
    counters.connections++;
    const count = this.#clients.size + (tls?.pendingCount ?? 0);
    const shortage = descriptorShortage(count);
    const isFull = count >= input.clientsMax || shortage !== undefined;
    const clientCount = this.#clients.size;
    if (isFull && this.#evictUnauthenticated()) counters.cutConnections++;
    // The new client gets the file descriptor of an evicted one. That does not hold for the only
    // handshake of a full server, which was already beyond the limit.
    const hasFreedSlot = this.#clients.size < clientCount || (tls?.pendingCount ?? 0) > 0;
    const refusal = hasFreedSlot ? undefined : shortage;
    // A full server still runs one handshake at a time, so that the client can read the refusal.
    if (tls !== undefined) {
      tls.accept(socket, (secure) => this.#admit(secure, refusal));
      return;
    }
    const connection = this.#admit(socket, refusal);
    // Any reply that is not TLS makes the client's handshake fail immediately.
    socket.prependOnceListener('data', (bytes: Buffer) => {
      if (connection === undefined || bytes.length < 3 || !isTlsHandshake(bytes)) return;
      socket.write(NO_TLS);
      connection.end();
    });
  }

  /** Adds a client, or refuses it and returns undefined if the server is full. */
  #admit(socket: Socket, shortage: string | undefined): Connection | undefined {
    const { counters, input } = this.#services;
    if (this.#clients.size >= input.clientsMax || shortage !== undefined) {
      counters.refusedConnections++;
      socket.on('error', () => socket.destroy());
      const reply = shortage === undefined ? TOO_MANY : `${TOO_MANY}; ${shortage}`;
      socket.end(`${reply}\r\n`, () => socket.destroy());
      return undefined;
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
      onClose: () => {
        this.#clients.delete(state.id);
        this.#services.clientCheck?.request();
      },
    });
    this.#clients.set(state.id, connection);
    this.#services.clientCheck?.request();
    return connection;
  }

  /**
   * Frees a slot by closing the oldest connection that is unauthenticated or still in its TLS
   * handshake. Returns false if there is none.
   */
  #evictUnauthenticated(): boolean {
    const oldest = this.#oldestUnauthenticated();
    if (this.#services.tls?.evict(oldest?.state.connectedMs ?? Infinity) === true) return true;
    if (oldest === undefined) return false;
    this.#clients.delete(oldest.state.id);
    oldest.cut();
    return true;
  }

  #oldestUnauthenticated(): Connection | undefined {
    if (this.#services.input.passwordDigest === undefined) return undefined;
    for (const connection of this.#clients.values()) {
      if (!connection.state.isAuthenticated && !connection.isWaiting) return connection;
    }
    return undefined;
  }

  #sweep(): void {
    const nowMs = unixMs();
    for (const connection of this.#own()) {
      if (connection.check(nowMs)) this.#services.counters.cutConnections++;
    }
  }
}
