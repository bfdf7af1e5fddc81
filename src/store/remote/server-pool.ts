/**
 * The connections of a remote client. The client normally has one. While that server reaches no
 * leader of some group, the client also connects to the other servers, and sends each call through
 * a server that reaches the call's group. It returns to one connection as soon as one suffices.
 *
 * A silent server keeps its calls until another server answers. The pool then moves the calls,
 * which keep their sessions, and closes the silent connection.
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
  /** Sorted by `unservedCount`, and then by age. */
  #servers: readonly PooledServer[] = [];

  /** The server that serves the most. Undefined while the client is disconnected. */
  get primary(): PooledServer | undefined {
    return this.#servers[0];
  }

  /** Whether one server serves every group, so that the client needs no further connection. */
  get isSufficient(): boolean {
    return this.primary !== undefined && unservedCount(this.primary) === 0;
  }

  /** Whether no server of the pool serves some group, and another server may. */
  get needsRoute(): boolean {
    return this.#servers.some(({ status }) => status.mayPeerServeMore && this.#lacksGroup(status));
  }

  /** Like `needsRoute`, but another server has confirmed that it reaches the group's leader. */
  get hasConfirmedRoute(): boolean {
    return this.#servers.some(({ status }) => {
      return status.hasPeerConfirmedLeader && this.#lacksGroup(status);
    });
  }

  #lacksGroup({ unservedNodes }: ServerStatus): boolean {
    return unservedNodes.some((node) => this.#serving(node) === undefined);
  }

  get connections(): readonly ServerConnection[] {
    return this.#servers.map(({ connection }) => connection);
  }

  /** Whether the pool has a connection to this member that is not silent. */
  hasAnswering(member: string): boolean {
    return this.#servers.some((it) => it.status.member === member && !it.connection.isSilent);
  }

  /** Whether dialling this address could only reach a server that the pool already has. */
  has(address: string): boolean {
    return this.#servers.some(({ place, connection, status: { member, members } }) => {
      const needsAnother = connection.isSilent || this.needsRoute;
      const mayRedial = needsAnother && mayBeBalancer(members, place, connection.endpoint);
      return address === member || (address === place && !mayRedial);
    });
  }

  /** The connection for a call to this replica. */
  connectionTo(node: string): ServerConnection | undefined {
    return (this.#serving(node) ?? this.primary)?.connection;
  }

  #serving(node: string): PooledServer | undefined {
    return this.#servers.find(({ status }) => !status.unservedNodes.includes(node));
  }

  /** Adds a server, or takes its new status or its silence into account. */
  update(server: PooledServer): void {
    const all = this.#servers.includes(server) ? this.#servers : [...this.#servers, server];
    this.#servers = all.toSorted((a, b) => unservedCount(a) - unservedCount(b));
    const answering = this.#servers.filter(({ connection }) => !connection.isSilent);
    if (answering.length > 0) this.#closeFrom(this.isSufficient ? 1 : answering.length);
    if (this.#servers.length === 1) return;
    // These calls would otherwise wait for their timeout, which is too late for a lease.
    for (const { connection, status } of this.#servers) {
      const isServedElsewhere = (node: string): boolean =>
        status.unservedNodes.includes(node) && this.#serving(node) !== undefined;
      this.#moveCalls(connection, isServedElsewhere);
    }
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
    for (const { connection } of surplus) {
      this.#moveCalls(connection);
      connection.close();
    }
  }

  /** If the calls failed instead, the client would take that for a failure of their replicas. */
  #moveCalls(from: ServerConnection, isSelected?: (node: string) => boolean): void {
    for (const { call, done } of from.takeCalls(isSelected)) {
      const next = this.connectionTo(call.to);
      if (next === undefined) done();
      else next.call(call, done);
    }
  }
}

/** An address that does not resolve to a member's may lead to a different server each time. */
export function mayBeBalancer(members: readonly string[], place: string, endpoint = ''): boolean {
  return members.length > 1 && !members.includes(place) && !members.includes(endpoint);
}

/** The number of replicas that a server cannot serve. A silent server serves none. */
function unservedCount({ connection, status }: PooledServer): number {
  return connection.isSilent ? Number.MAX_SAFE_INTEGER : status.unservedNodes.length;
}
