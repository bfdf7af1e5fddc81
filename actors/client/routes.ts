/**
 * A client's routing table from shards to groups. The route of `UNSHARDED` is fixed. For the other
 * shards, the old owner serves a shard until the new owner has it, and then redirects clients. The
 * client follows these redirects, and asks the controller only when it has none to follow. The new
 * owner has no redirect before it starts the move, so the client then tries the earlier owners.
 */
import {
  type GroupId,
  type GroupSpec,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import { getOrAdd } from '../get-or-add.js';
import type { Address, Micros } from '../ports.js';
import type { Done, Outcome } from '../rsm/requests.js';
import { decodeFound, encodeQuery, type Found, NEWEST } from '../shards/controller-commands.js';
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
  /** The groups that have left, but still have shards to hand over. */
  #leaving: readonly GroupSpec[] = [];
  /** The earlier owners of each shard whose move may be unfinished. */
  readonly #sources = new Map<Shard, GroupId[]>();
  /** How often each of those shards has been located in the newest configuration. */
  readonly #searches = new Map<Shard, number>();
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
    const gid = queue.shard === UNSHARDED ? FIXED_GROUP : this.#nextOwner(queue.shard);
    queue.isLost = !this.#connect(gid);
    queue.gid = queue.isLost ? NO_GROUP : gid;
  }

  /** Returns a shard's newest owner. For a moving shard, later calls cycle through all owners. */
  #nextOwner(shard: Shard): GroupId {
    const newest = this.configuration?.owners[shard] ?? NO_GROUP;
    const sources = this.#sources.get(shard);
    if (sources === undefined) return newest;
    const searches = this.#searches.get(shard) ?? 0;
    this.#searches.set(shard, searches + 1);
    return [newest, ...sources][searches % (sources.length + 1)] as GroupId;
  }

  /** Adds the group to `groups`. Returns false if its replicas are unknown. */
  #connect(gid: GroupId): boolean {
    const nodes = this.groups.has(gid) ? undefined : this.#nodesOf(gid);
    if (nodes !== undefined) this.groups.set(gid, new Group(gid, nodes, this.#owner));
    return this.groups.has(gid);
  }

  #nodesOf(gid: GroupId): readonly Address[] | undefined {
    const specs = [...(this.configuration?.groups ?? []), ...(this.#previous?.groups ?? [])];
    return [...this.#leaving, ...specs].find((it) => it.gid === gid)?.servers;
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
    this.#learn(found);
    this.#reroute();
  }

  #learn({ configuration, sources }: Found): void {
    const known = this.configuration?.number ?? -1;
    if (configuration.number < known) return;
    if (configuration.number > known) {
      this.#previous = this.configuration;
      this.configuration = configuration;
      this.#searches.clear();
    }
    this.#leaving = sources?.groups.filter(({ servers }) => servers.length > 0) ?? [];
    this.#sources.clear();
    for (const [shard, gid] of sources?.owners ?? []) {
      getOrAdd(this.#sources, shard, () => []).push(gid);
    }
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
