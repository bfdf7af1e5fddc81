/**
 * One server's view of which server leads each group. In cluster mode with several servers, a
 * group's slots are assigned to the server that runs its leader.
 *
 * A server claims a group when its own replica is the leader, and other servers learn of the claim
 * afterwards. The claim with the highest term wins. Each `MOVED` therefore points to a server that
 * either claims the group or knows a later term, so redirects cannot loop.
 *
 * Any server can execute any command. A stale claim only costs an extra hop, and if the claiming
 * server is unreachable, the server that received the command executes it.
 */
import type { GroupId } from '../../../../machines/shards/configuration.js';
import type { PortAddress } from './announced.js';

interface Claim {
  readonly gid: GroupId;
  readonly term: number;
  /** The server's address in the actor directory, such as `@b`. */
  readonly server: string;
}

/** A server's answer to a poll: its advertised address and all claims that it knows. */
export interface LeaderReport {
  readonly address: PortAddress;
  readonly claims: readonly Claim[];
}

export interface OtherPort {
  readonly address: PortAddress;
  readonly isUnreachable: boolean;
}

export class LeaderPorts {
  /** The name of this server. */
  readonly own: string;
  /** The other servers that have answered at least once, by name. */
  readonly others = new Map<string, OtherPort>();
  readonly #claims = new Map<GroupId, Claim>();

  constructor(own: string) {
    this.own = own;
  }

  get claims(): readonly Claim[] {
    return [...this.#claims.values()];
  }

  claim(claim: Claim): void {
    if (claim.term > (this.#claims.get(claim.gid)?.term ?? 0)) this.#claims.set(claim.gid, claim);
  }

  hear(server: string, { address, claims }: LeaderReport): void {
    this.others.set(server, { address, isUnreachable: false });
    for (const claim of claims) this.claim(claim);
  }

  lose(server: string): void {
    const known = this.others.get(server);
    if (known !== undefined) this.others.set(server, { ...known, isUnreachable: true });
  }

  /** Whether all these servers answered their last poll, and all these groups have a claim. */
  knowsAll(servers: readonly string[], gids: readonly GroupId[]): boolean {
    const hasAnswered = (server: string) => this.others.get(server)?.isUnreachable === false;
    return servers.every(hasAnswered) && gids.every((gid) => this.#claims.has(gid));
  }

  /** Drops servers and groups that are not listed. A group that rejoins restarts its terms. */
  keep(servers: readonly string[], gids: readonly GroupId[]): void {
    for (const server of this.others.keys()) {
      if (!servers.includes(server)) this.others.delete(server);
    }
    for (const gid of this.#claims.keys()) if (!gids.includes(gid)) this.#claims.delete(gid);
  }

  /** Returns the redirect target for a group, or undefined to serve its commands here. */
  elsewhere(gid: GroupId): PortAddress | undefined {
    const port = this.others.get(this.#claims.get(gid)?.server ?? this.own);
    return port === undefined || port.isUnreachable ? undefined : port.address;
  }

  /**
   * Returns the server to report as the owner of a group's slots. If the leader's server is unknown
   * or unreachable, all servers report the same fallback: the first live one by name.
   */
  serverOf(gid: GroupId): string {
    const others = [...this.others].flatMap(([server, { isUnreachable }]) =>
      isUnreachable ? [] : [server],
    );
    const living = [this.own, ...others].sort();
    const claimed = this.#claims.get(gid)?.server;
    return living.find((server) => server === claimed) ?? (living[0] as string);
  }
}
