/**
 * A cluster of several servers has one port on each, and the slots of a group are where its leader
 * is. This is what one port knows of that.
 *
 * A port claims a group when its own replica leads, and others hear of a claim only after it. The
 * claim of the highest term counts. So each `MOVED` leads to a port that has the group or knows a
 * later term, and no client is sent in a circle. Any port can execute any command: a claim that is
 * out of date costs a hop, and a group whose port is away is served by whoever is asked.
 */
import type { GroupId } from '../../machines/shards/configuration.js';
import type { PortAddress } from './announced.js';

export interface Claim {
  readonly gid: GroupId;
  readonly term: number;
  /** As the directory has it: `@b`. */
  readonly server: string;
}

/** What a port tells the others. */
export interface PortNews {
  readonly address: PortAddress;
  readonly claims: readonly Claim[];
}

export interface OtherPort {
  readonly address: PortAddress;
  readonly isAway: boolean;
}

export class LeaderPorts {
  /** This server. */
  readonly own: string;
  /** By server, all that have been heard. */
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

  hear(server: string, { address, claims }: PortNews): void {
    this.others.set(server, { address, isAway: false });
    for (const claim of claims) this.claim(claim);
  }

  lose(server: string): void {
    const known = this.others.get(server);
    if (known !== undefined) this.others.set(server, { ...known, isAway: true });
  }

  /** Forgets all others: a group that joins again begins with its first term. */
  keep(servers: readonly string[], gids: readonly GroupId[]): void {
    for (const server of this.others.keys()) {
      if (!servers.includes(server)) this.others.delete(server);
    }
    for (const gid of this.#claims.keys()) if (!gids.includes(gid)) this.#claims.delete(gid);
  }

  /** Where clients of that group are sent; undefined: they are served here. */
  elsewhere(gid: GroupId): PortAddress | undefined {
    const port = this.others.get(this.#claims.get(gid)?.server ?? this.own);
    return port === undefined || port.isAway ? undefined : port.address;
  }

  /** Who is said to have its slots. Without a leader's port all name the same that lives. */
  serverOf(gid: GroupId): string {
    const others = [...this.others].flatMap(([server, { isAway }]) => (isAway ? [] : [server]));
    const living = [this.own, ...others].sort();
    const claimed = this.#claims.get(gid)?.server;
    return living.find((server) => server === claimed) ?? (living[0] as string);
  }
}
