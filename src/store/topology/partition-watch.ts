/**
 * Detects the groups that this server cannot serve: another server is unreachable, and the group
 * has had no reachable leader for longer than an election takes.
 *
 * The watch also decides whether the server is cut off, which means that its clients should use
 * another server. A group that has lost its majority is unserved on every server. Sending clients
 * away would then only keep them from the other groups.
 */
import type { GroupId } from '../../../machines/shards/configuration.js';
import { CONTROLLER_GROUP } from '../../../machines/topology/layout.js';

/** The groups that a server can serve, after the grace period for elections. */
export interface Availability {
  /** The groups without a reachable leader. The controller may be among them. */
  readonly unserved: readonly GroupId[];
  /** Whether the server reaches the leader of at least one data group. */
  readonly servesAnyGroup: boolean;
  /** Set while clients that use one server for all groups should use another server. */
  readonly whyCutOff: string | undefined;
}

/** The facts about unserved groups that a client in another thread of this server needs. */
export interface GroupOutage {
  /** Some data group is unserved, but no other server could serve more. */
  readonly isPartial: boolean;
  /** The current result of the server's `ConfigurationFallback`. */
  readonly configuration: Uint8Array | undefined;
}

export const FULL_AVAILABILITY: Availability = {
  unserved: [],
  servesAnyGroup: true,
  whyCutOff: undefined,
};

export interface PartitionWatchOptions {
  /** The number of servers in the cluster, and how many of them this server cannot reach. */
  readonly servers: () => { readonly count: number; readonly awayCount: number };
  readonly dataGroups: () => readonly GroupId[];
  /** Resolves with the groups that have no reachable leader at this moment. */
  readonly findLeaderless: () => Promise<readonly GroupId[]>;
  /**
   * Resolves with the result of `findLeaderless` on each other server that answers. The result is
   * undefined for a server that is bootstrapping, or has another cluster id, because that server
   * answers with its introduction. It serves no group of this cluster.
   */
  readonly askPeers: () => Promise<readonly (readonly GroupId[] | undefined)[]>;
  /** The maximum election timeout. */
  readonly electionMs: number;
  /** Called when the availability changes, and repeatedly while the server is cut off. */
  readonly report: (availability: Availability) => void;
}

export const CHECK_MS = 500;
/** The grace period in election timeouts: two rounds for a split vote, plus time for the result. */
const ELECTIONS = 2.5;
/** The other servers are asked at most this often, because each question opens a connection. */
const COMPARE_MS = 2_000;
/** The report is repeated, because a load balancer may have sent clients back in the meantime. */
const AGAIN_MS = 10_000;

export class PartitionWatch {
  readonly #options: PartitionWatchOptions;
  /** When each group without a reachable leader was first found to have none. */
  #leaderlessSinceMs = new Map<GroupId, number>();
  #availability = FULL_AVAILABILITY;
  #comparedMs = Number.NEGATIVE_INFINITY;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(options: PartitionWatchOptions) {
    this.#options = options;
  }

  /** Call this every `CHECK_MS` while a server is away, and once more. Calls must not overlap. */
  async check(nowMs: number): Promise<void> {
    const before = this.#availability;
    const unserved = await this.#findUnserved(nowMs);
    const isSame = unserved.join() === before.unserved.join();
    if (isSame && (unserved.length === 0 || nowMs < this.#comparedMs + COMPARE_MS)) return;
    this.#comparedMs = nowMs;
    this.#availability = await this.#assess(unserved);
    const { whyCutOff } = this.#availability;
    const isRepeated = whyCutOff !== undefined && nowMs >= this.#reportedMs + AGAIN_MS;
    if (isSame && whyCutOff === before.whyCutOff && !isRepeated) return;
    this.#reportedMs = nowMs;
    this.#options.report(this.#availability);
  }

  async #findUnserved(nowMs: number): Promise<readonly GroupId[]> {
    const { servers, findLeaderless, electionMs } = this.#options;
    // If all servers are reachable, slow replies mean overload. Sending clients to another server
    // would not help.
    const gids = servers().awayCount > 0 ? await findLeaderless() : [];
    const since = new Map(gids.map((gid) => [gid, this.#leaderlessSinceMs.get(gid) ?? nowMs]));
    this.#leaderlessSinceMs = since;
    return gids.filter((gid) => nowMs >= (since.get(gid) ?? nowMs) + ELECTIONS * electionMs);
  }

  async #assess(unserved: readonly GroupId[]): Promise<Availability> {
    const lacking = withoutController(unserved);
    if (lacking.length === 0) return { ...FULL_AVAILABILITY, unserved };
    const servesAnyGroup = this.#options.dataGroups().some((gid) => !lacking.includes(gid));
    const isCutOff = !servesAnyGroup || (await this.#mayPeerServeMore(lacking));
    const reason = `no leader of group ${lacking.join(', ')} is reachable`;
    return { unserved, servesAnyGroup, whyCutOff: isCutOff ? reason : undefined };
  }

  /**
   * A peer counts only if it serves all groups that this server serves, and more. Two servers that
   * lack different groups therefore never send their clients to each other.
   */
  async #mayPeerServeMore(lacking: readonly GroupId[]): Promise<boolean> {
    const { count, awayCount } = this.#options.servers();
    // The majority on the other side of a partition cannot be asked.
    if (2 * awayCount > count) return true;
    const answers = await this.#options.askPeers();
    const peers = answers.filter((it) => Array.isArray(it)).map(withoutController);
    return peers.some((it) => it.length < lacking.length && it.every((g) => lacking.includes(g)));
  }
}

function withoutController(gids: readonly GroupId[]): readonly GroupId[] {
  return gids.filter((gid) => gid !== CONTROLLER_GROUP);
}
