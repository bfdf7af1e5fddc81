/**
 * The connections of a remote client. The client normally has one. While that server reaches no
 * leader of some group, the client also connects to the other servers, and sends each call through
 * a server that reaches the call's group. It returns to one connection as soon as one suffices.
 *
 * A silent server keeps its calls until another server answers. The pool then moves the calls,
 * which keep their sessions, and closes the silent connection.
 *
 * A client with a lease keeps one connection that it does not need as a _spare_, and uses it when
 * its server fails. A silent server can become the spare, so a false alarm costs no handshake.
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
  /** Set by `SpareDialler`. It takes effect at the next update. */
  keepsSpare = false;
  /** The servers in use, sorted by `unservedCount`, and then by age. */
  #servers: readonly PooledServer[] = [];
  #spare: PooledServer | undefined;

  /** The server that serves the most. Undefined while the client is disconnected. */
  get primary(): PooledServer | undefined {
    return this.#servers[0];
  }

  /** Whether one server serves every group, so that the client needs no further connection. */
  get isSufficient(): boolean {
    return this.primary !== undefined && unservedCount(this.primary) === 0;
  }

  get spare(): PooledServer | undefined {
    return this.#spare;
  }

  get lacksSpare(): boolean {
    return this.keepsSpare && this.canAddSpare;
  }

  get canAddSpare(): boolean {
    if (this.#spare !== undefined || !this.isSufficient) return false;
    return this.#servers.some(({ status }) => status.members.length > 1);
  }

  get #all(): readonly PooledServer[] {
    return this.#spare === undefined ? this.#servers : [...this.#servers, this.#spare];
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
      const needsAnother = connection.isSilent || this.needsRoute || this.lacksSpare;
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
    this.#arrange(this.#all.includes(server) ? this.#all : [...this.#all, server]);
  }

  #arrange(all: readonly PooledServer[]): void {
    this.#servers = all.toSorted((a, b) => unservedCount(a) - unservedCount(b));
    const answering = this.#servers.filter(({ connection }) => !connection.isSilent);
    const isOther = ({ status }: PooledServer) => status.member !== this.primary?.status.member;
    this.#spare = this.keepsSpare && this.isSufficient ? this.#servers.find(isOther) : undefined;
    this.#useFirst(this.isSufficient ? 1 : answering.length || all.length);
    if (this.#servers.length === 1) return;
    // These calls would otherwise wait for their timeout, which is too late for a lease.
    for (const { connection, status } of this.#servers) {
      const isServedElsewhere = (node: string): boolean =>
        status.unservedNodes.includes(node) && this.#serving(node) !== undefined;
      this.#moveCalls(connection, isServedElsewhere);
    }
  }

  remove(server: PooledServer): void {
    if (this.#all.includes(server)) this.#arrange(this.#all.filter((it) => it !== server));
  }

  close(): void {
    this.#servers = this.#all;
    this.#spare = undefined;
    this.#useFirst(0);
  }

  /** Moves the calls of the other servers, and closes their connections, except for the spare. */
  #useFirst(count: number): void {
    const surplus = this.#servers.slice(count);
    this.#servers = this.#servers.slice(0, count);
    for (const it of this.#all) it.connection.setSpare({ isSpare: it === this.#spare });
    for (const server of surplus) {
      this.#moveCalls(server.connection);
      if (server !== this.#spare) server.connection.close();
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
