/** L8: a node answers every request that it receives, unless it crashes. */
import type { Envelope } from '../../../../actors/ports.js';
import type { WatchedCluster } from './watched.js';

const REQUESTS: Readonly<Record<string, string>> = {
  raftPropose: 'a proposal',
  raftRead: 'a read',
  raftAdmin: 'an admin request',
};

export class PendingReplies {
  readonly #checker: WatchedCluster;
  /** Each unanswered request, with the incarnation that received it. */
  readonly #pending = new Map<string, readonly [Envelope, number]>();

  constructor(checker: WatchedCluster) {
    const { sim } = checker;
    this.#checker = checker;
    sim.watchArrivals((envelope) => {
      const { from, to, rpc, correlation } = envelope;
      if (rpc !== 'request') return;
      this.#pending.set(`${from} ${correlation}`, [envelope, sim.actor(to).incarnation]);
    });
    sim.watchSends(({ to, rpc, correlation }) => {
      if (rpc === 'reply') this.#pending.delete(`${to} ${correlation}`);
    });
  }

  /** Describes the oldest request that one of `nodes` has yet to answer. */
  describeOldest(nodes: readonly string[]): string | undefined {
    for (const [key, [{ from, to, kind }, incarnation]] of this.#pending) {
      const actor = this.#checker.sim.actor(to);
      if (nodes.includes(to) && actor.isAlive && actor.incarnation === incarnation) {
        return `${to} had still not answered ${REQUESTS[kind]} from ${from}`;
      }
      this.#pending.delete(key);
    }
    return undefined;
  }
}
