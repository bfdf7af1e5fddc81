/**
 * A client's routing table from shards to groups. The route of `UNSHARDED` is fixed. For the other
 * shards, the old owner serves a shard until the new owner has it, and then redirects clients. The
 * client follows these redirects, and asks the controller only when it has none to follow.
 */
import {
  type GroupId,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type { Address, Micros } from '../ports.js';
import type { Done, Outcome } from '../rsm/requests.js';
import { decodeFound, encodeQuery, NEWEST } from '../shards/controller-commands.js';
import { elsewhereIn } from '../shards/group-commands.js';
import { Group, type GroupOwner } from './group.js';
import { UNSHARDED } from './request.js';
import { ShardQueue } from './shard-queue.js';

/** The id of the group that `UNSHARDED` is routed to. No configuration contains it. */
const FIXED_GROUP: GroupId = -1;
/** How long a client retries at a shard's new owner before it follows a redirect to the old one. */
const DUE_MICROS: Micros = 200_000;
/** The shortest interval between two queries to the controller. */
const REFRESH_MICROS: Micros = 20_000;
/** A queue's backoff doubles after this many `misrouted` replies. */
const REDIRECTS_PER_DOUBLING = 4;

export class Routes {
  /** The unsharded group, or the controller. */
  readonly fixed: Group;
  readonly queues = new Map<Shard, ShardQueue>();
  readonly groups = new Map<GroupId, Group>();
  /** The newest known configuration. */
  configuration: ShardConfiguration | undefined;
  /** The configuration known before it, which has the addresses of groups that have just left. */
  #previous: ShardConfiguration | undefined;
  readonly #owner: GroupOwner;
  readonly #askController: (query: Uint8Array, done: Done) => void;
  /** The groups whose replicas have all failed since the controller last replied. */
  readonly #unreachable = new Set<GroupId>();
  /** A query to the controller is in flight, or has ended within `REFRESH_MICROS`. */
  #isRefreshing = false;
  #isRefreshWanted = false;

  constructor(owner: GroupOwner, askController: (query: Uint8Array, done: Done) => void) {
    this.#owner = owner;
    this.#askController = askController;
    this.fixed = new Group(FIXED_GROUP, owner.settings.nodes, owner);
    this.groups.set(FIXED_GROUP, this.fixed);
  }

  queueOf(shard: Shard): ShardQueue {
    const known = this.queues.get(shard);
    if (known !== undefined) return known;
    const queue = new ShardQueue(shard);
    this.queues.set(shard, queue);
    this.#locate(queue);
    return queue;
  }

  /** Returns the queue's group. If the queue has none, asks the controller. */
  groupFor(queue: ShardQueue): Group | undefined {
    const group = this.groups.get(queue.gid);
    if (group === undefined) this.#refresh();
    return group;
  }

  /** Handles a `misrouted` reply. `hint` may name the group that has the shard. */
  redirect(queue: ShardQueue, hint: string | null): void {
    const now = this.#owner.host.now();
    const { gid, isNew } = elsewhereIn(hint) ?? { gid: NO_GROUP, isNew: false };
    this.#backOff(queue);
    // The old owner just redirected the client here, so the last chunk is about to arrive.
    if (gid !== NO_GROUP && !isNew && now < queue.dueUntil) return;
    queue.isLost = !this.#connect(gid);
    if (queue.isLost) this.#refresh();
    else {
      queue.dueUntil = isNew ? now + DUE_MICROS : 0;
      queue.gid = gid;
    }
  }

  /** Asks the controller about a group that is unreachable: its replicas may have been replaced. */
  unreachable(group: Group): void {
    if (group === this.fixed) return;
    this.#unreachable.add(group.gid);
    this.#refresh();
  }

  #backOff(queue: ShardQueue): void {
    // The batches that are rejected during one backoff count as one redirect.
    if (queue.isBackingOff) return;
    queue.isBackingOff = true;
    const { host, settings } = this.#owner;
    const doublings = Math.min(20, Math.floor(queue.redirects++ / REDIRECTS_PER_DOUBLING));
    const micros = Math.min(settings.pauseMicrosMax, settings.pauseMicrosMin * 2 ** doublings);
    host.setTimer(micros, () => {
      queue.isBackingOff = false;
      this.#owner.schedule(queue);
    });
  }

  /** Routes the queue by the newest known configuration. */
  #locate(queue: ShardQueue): void {
    const { shard } = queue;
    const gid = shard === UNSHARDED ? FIXED_GROUP : (this.configuration?.owners[shard] ?? NO_GROUP);
    queue.isLost = !this.#connect(gid);
    queue.gid = queue.isLost ? NO_GROUP : gid;
  }

  /** Adds the group to `groups`. Returns false if its replicas are unknown. */
  #connect(gid: GroupId): boolean {
    const nodes = this.groups.has(gid) ? undefined : this.#nodesOf(gid);
    if (nodes !== undefined) this.groups.set(gid, new Group(gid, nodes, this.#owner));
    return this.groups.has(gid);
  }

  #nodesOf(gid: GroupId): readonly Address[] | undefined {
    const specs = [...(this.configuration?.groups ?? []), ...(this.#previous?.groups ?? [])];
    return specs.find((it) => it.gid === gid)?.servers;
  }

  // ---- the controller

  #refresh(): void {
    this.#isRefreshWanted = this.#isRefreshing;
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    this.#askController(encodeQuery(NEWEST), (outcome) => this.#refreshed(outcome));
  }

  #refreshed(outcome: Outcome): void {
    if (!outcome.ok && outcome.error === 'closed') return;
    this.#owner.host.setTimer(REFRESH_MICROS, () => {
      this.#isRefreshing = false;
      const isAnyLost = [...this.queues.values()].some((it) => it.isLost && it.hasWork);
      if (this.#isRefreshWanted || isAnyLost) this.#refresh();
    });
    const found = outcome.ok ? decodeFound(outcome.result) : undefined;
    if (found?.ok !== true) return;
    if (found.configuration.number > (this.configuration?.number ?? -1)) {
      this.#previous = this.configuration;
      this.configuration = found.configuration;
    }
    this.#reroute();
  }

  /** Reroutes the queues that are lost, or whose group has left or is unreachable. */
  #reroute(): void {
    const stale = new Set(this.#unreachable);
    this.#unreachable.clear();
    for (const [gid, group] of this.groups) {
      if (group === this.fixed) continue;
      const nodes = this.#nodesOf(gid);
      if (nodes === undefined) {
        this.groups.delete(gid);
        stale.add(gid);
      } else group.dispatch({ type: 'moved', nodes });
      if (stale.has(gid)) group.recall();
    }
    for (const queue of this.queues.values()) {
      if (!queue.isLost && !stale.has(queue.gid)) continue;
      this.#locate(queue);
      this.#owner.schedule(queue);
    }
  }
}
