/** Fills one `JobQueue` from the shards' backlogs, starting with the shard of the oldest job. */

import { isCaller } from '../../../../actors/client-address.js';
import { DEQUEUE, READ_BACKLOGS, type ReplyOf } from '../../../../actors/durable/protocol.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { dialectOf } from '../dialect.js';
import type { LinkOwner, ShardLink } from '../link/shard-link.js';
import type { JobQueue } from './job-queue.js';

export class BacklogFeeder {
  readonly #host: LinkOwner;
  readonly #queue: JobQueue;
  /** For each shard with a backlog, when its oldest job began to wait, by the local clock. */
  readonly #oldestMs = new Map<ShardLink, number>();
  /** The shards with a `READ_BACKLOGS` in flight. */
  readonly #polling = new Set<ShardLink>();
  /** The `DEQUEUE` whose jobs are not in the queue yet. */
  #claim: { isSlow: boolean } | undefined;

  constructor(host: LinkOwner, queue: JobQueue) {
    this.#host = host;
    this.#queue = queue;
    queue.onRelease = () => this.#feedSoon();
  }

  heartbeat(): void {
    const { ports, name } = this.#host;
    if (!dialectOf(ports).hasBacklogs || isCaller(name)) return;
    this.#queue.heartbeat();
    if (!ports.isOnlyProcess?.()) this.#queue.giveBackSurplus();
    // An unavailable shard must not hold up the backlogs of the other shards.
    if (this.#claim?.isSlow) this.#claim = undefined;
    else if (this.#claim) this.#claim.isSlow = true;
    for (let shard = 0; shard < ports.shards; shard++) {
      const link = this.#host.link(shard);
      if (this.#polling.has(link)) continue;
      this.#polling.add(link);
      link.request(READ_BACKLOGS, { machines: this.#host.claimedQueues(link) }, (reply) => {
        this.#polling.delete(link);
        this.#noteOldest(link, reply instanceof ConclaveError ? [] : reply);
        // The lease shows that the backlog has a worker. A link with tenants renews it anyway.
        if (this.#oldestMs.has(link) && link.tenants.size === 0) link.sync();
        this.#feedSoon();
      });
    }
  }

  #noteOldest(link: ShardLink, heads: ReplyOf<typeof READ_BACKLOGS>): void {
    const oldest = heads.find(({ backlog }) => backlog === this.#queue.backlog);
    if (oldest === undefined) this.#oldestMs.delete(link);
    else this.#oldestMs.set(link, this.#host.ports.loop.elapsedMs() - oldest.ageMicros / 1000);
  }

  #feedSoon(): void {
    if (this.#oldestMs.size > 0) this.#host.ports.loop.gather(() => this.#feed());
  }

  #feed(): void {
    const { name: host, leaseMs, freeCapacity, isClosed, ports } = this.#host;
    const { backlog, demand } = this.#queue;
    const claimsMax = Math.min(demand, freeCapacity);
    if (isClosed || this.#claim !== undefined || claimsMax <= 0) return;
    const [link] = [...this.#oldestMs].sort((a, b) => a[1] - b[1])[0] ?? [];
    if (link === undefined) return;
    const claim = { isSlow: false };
    this.#claim = claim;
    this.#oldestMs.delete(link);
    const machines = this.#host.claimedQueues(link);
    const request = { host, leaseMicros: 1000 * leaseMs, machines, backlog, claimsMax };
    const finish = (): void => {
      if (this.#claim === claim) this.#claim = undefined;
      this.#feed();
    };
    const { term } = link;
    link.request(DEQUEUE, request, (reply) => {
      const { claims, heads } = reply instanceof ConclaveError ? { claims: [], heads: [] } : reply;
      this.#noteOldest(link, heads);
      // The notices go first, because they have the jobs' events. A failed request may have some.
      link.fetchNotices(() => {
        if (this.#host.isClosed) return;
        for (const view of claims) {
          this.#host.update({ view, term, cause: 'notice', events: [backlog] });
        }
        // By then, the instances have added their jobs to the queue.
        ports.loop.gather(finish);
      });
    });
  }
}
