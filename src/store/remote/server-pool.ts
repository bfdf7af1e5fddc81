/**
 * The connections of a remote client. The client normally has one. While that server reaches no
 * leader of some group, the client also connects to the other servers, and sends each call through
 * a server that reaches the call's group. It returns to one connection as soon as one suffices.
 */
import type { ServerStatus } from './client-protocol.js';
import type { ServerConnection } from './server-connection.js';

export interface PooledServer {
  /** The address that the client has dialled. */
  readonly place: string;
  readonly connection: ServerConnection;
  status: ServerStatus;
}

export class ServerPool {
  /** Sorted by the number of replicas that each server cannot serve, and then by age. */
  #servers: readonly PooledServer[] = [];

  /** The server that serves the most. Undefined while the client is disconnected. */
  get primary(): PooledServer | undefined {
    return this.#servers[0];
  }

  /** Whether one server serves every group, so that the client needs no further connection. */
  get isSufficient(): boolean {
    return this.primary?.status.unservedNodes.length === 0;
  }

  has(place: string): boolean {
    return this.#servers.some((it) => it.place === place);
  }

  /** The connection for a call to this replica. */
  connectionTo(node: string): ServerConnection | undefined {
    const serving = this.#servers.find(({ status }) => !status.unservedNodes.includes(node));
    return (serving ?? this.primary)?.connection;
  }

  /** Adds a server, or takes its new status into account. */
  update(server: PooledServer): void {
    const all = this.#servers.includes(server) ? this.#servers : [...this.#servers, server];
    const unservedCount = ({ status }: PooledServer): number => status.unservedNodes.length;
    this.#servers = all.toSorted((a, b) => unservedCount(a) - unservedCount(b));
    if (this.isSufficient) this.#closeFrom(1);
  }

  remove(server: PooledServer): void {
    this.#servers = this.#servers.filter((it) => it !== server);
  }

  close(): void {
    this.#closeFrom(0);
  }

  #closeFrom(index: number): void {
    const surplus = this.#servers.slice(index);
    this.#servers = this.#servers.slice(0, index);
    for (const { connection } of surplus) connection.close();
  }
}
