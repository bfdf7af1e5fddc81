/**
 * Applies `leader-rule.ts` on one server. Before a takeover, the server asks its peers for two
 * facts that the replicas do not report: the leaders that an operator has chosen, and the servers
 * that each peer cannot reach. A server counts as down only if no peer reaches it, because a
 * takeover during a partial partition would separate that server from the group's leader.
 */
import type { GroupId } from '../../../machines/shards/configuration.js';
import { type LeaderView, mayTakeOver, nextTakeover, type PinnedLeader } from './leader-rule.js';

/** A server's answer to a peer that plans a takeover. */
export interface TakeoverLimits {
  readonly pinned: readonly PinnedLeader[];
  readonly unreachable: readonly string[];
}

export interface BalancerHost {
  readonly isDead: (node: string) => boolean;
  /** The servers that this server cannot reach. */
  unreachable(): readonly string[];
  /**
   * Asks each connected peer. A server that is bootstrapping, or has another cluster id, answers
   * with its introduction, which has neither field.
   */
  askPeers(): readonly Promise<Partial<TakeoverLimits>>[];
  /** Transfers a leadership. Never rejects. */
  transfer(from: string, to: string): Promise<void>;
}

export class LeaderBalancer {
  readonly #host: BalancerHost;
  /** The latest leader of each group that an operator has chosen through this server. */
  readonly #pinned = new Map<GroupId, PinnedLeader>();
  #before: LeaderView['before'] = [];

  constructor(host: BalancerHost) {
    this.#host = host;
  }

  get limits(): TakeoverLimits {
    return { pinned: [...this.#pinned.values()], unreachable: this.#host.unreachable() };
  }

  pin(gid: GroupId, leader: PinnedLeader): void {
    this.#pinned.set(gid, leader);
  }

  /** Takes over at most one leadership. Resolves with true if another check is needed. */
  async check(cluster: Omit<LeaderView, 'before' | 'pinned' | 'down'>): Promise<boolean> {
    const host = this.#host;
    const own = this.limits;
    const view = { ...cluster, before: this.#before, pinned: own.pinned, down: own.unreachable };
    this.#before = cluster.now;
    if (nextTakeover(view) === undefined) return mayTakeOver(view, host.isDead);
    const peers = await Promise.all(host.askPeers()).catch(() => undefined);
    if (peers === undefined) return true;
    const pinned = [this.limits, ...peers].flatMap((it) => it.pinned ?? []);
    const down = view.down.filter((name) => peers.every((it) => it.unreachable?.includes(name)));
    const next = nextTakeover({ ...view, pinned, down });
    if (next !== undefined) await host.transfer(next.from, next.to);
    // A peer may notice a failure later than this server, so its disagreement ends no checks.
    return mayTakeOver({ ...view, pinned }, host.isDead);
  }
}
