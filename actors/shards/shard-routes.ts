/**
 * A client's routing table from shards to groups. The old owner serves a shard until the new owner
 * has it, and then redirects clients. The client follows these redirects, and asks the controller
 * only when it has none to follow.
 */
import { afterMove } from '../../machines/rsm/route.js';
import {
  type GroupId,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import { elsewhereIn } from './group-commands.js';
import { Group } from './group-message.js';
import { ShardQueue } from './shard-queue.js';
import { StoreMap, type StoreMapHost } from './store-map.js';

export interface ShardRoutesHost extends Pick<StoreMapHost, 'controller' | 'pause'> {
  /** Called when the queue's group may have changed. */
  moved(queue: ShardQueue): void;
  /** Called when no reply can be expected from the group. */
  gone(group: Group): void;
}

/**
 * How long a client keeps retrying at a shard's new owner before it follows a redirect to the old
 * owner.
 */
const DUE_MICROS: Micros = 200_000;

export class ShardRoutes {
  readonly #host: ShardRoutesHost;
  readonly #map: StoreMap;
  readonly #queues = new Map<Shard, ShardQueue>();
  readonly #groups = new Map<GroupId, Group>();

  constructor(host: ShardRoutesHost) {
    this.#host = host;
    this.#map = new StoreMap({
      controller: host.controller,
      pause: host.pause,
      learned: () => this.#relocate(),
      isWanted: () => this.queues.some((queue) => queue.isLost && queue.hasWork),
    });
  }

  get configuration(): ShardConfiguration | undefined {
    return this.#map.configuration;
  }

  get queues(): readonly ShardQueue[] {
    return [...this.#queues.values()];
  }

  get groups(): readonly Group[] {
    return [...this.#groups.values()];
  }

  queueOf(shard: Shard): ShardQueue {
    const known = this.#queues.get(shard);
    if (known !== undefined) return known;
    const queue = new ShardQueue(shard);
    this.#queues.set(shard, queue);
    this.#locate(queue);
    return queue;
  }

  /** Adds the queue to its group's waiting set. If it has no group, asks the controller instead. */
  lineUp(queue: ShardQueue): Group | undefined {
    const group = this.#groups.get(queue.gid);
    if (group === undefined) this.#map.refresh();
    else group.waiting.add(queue);
    return group;
  }

  /** The queues that are still waiting to send to this group. */
  linedUp({ gid, waiting }: Group): ReadonlySet<ShardQueue> {
    for (const queue of waiting) {
      if (queue.gid !== gid || queue.isResting || !queue.hasWork) waiting.delete(queue);
    }
    return waiting;
  }

  /** Handles a `misrouted` reply. `hint` may name the group that has the shard. */
  follow(queue: ShardQueue, hint: string | null, now: Micros): void {
    const { gid, isNew } = elsewhereIn(hint) ?? { gid: NO_GROUP, isNew: false };
    // The old owner just redirected the client here, so the last chunk is about to arrive.
    if (gid !== NO_GROUP && !isNew && now < queue.dueUntil) return;
    if (this.#groupOf(gid) === undefined) {
      queue.isLost = true;
      this.#map.refresh();
    } else {
      queue.isLost = false;
      queue.dueUntil = isNew ? now + DUE_MICROS : 0;
      queue.gid = gid;
    }
  }

  /**
   * Refreshes the configuration after requests to all replicas of a group have failed, because
   * those replicas may have been replaced.
   */
  doubt(group: Group): void {
    group.isSilent = true;
    this.#map.refresh();
  }

  /** Routes the queue by the newest known configuration. */
  #locate(queue: ShardQueue): void {
    const gid = this.#map.ownerOf(queue.shard);
    queue.isLost = this.#groupOf(gid) === undefined;
    queue.gid = queue.isLost ? NO_GROUP : gid;
  }

  /** Returns undefined if the group's replicas are unknown. */
  #groupOf(gid: GroupId): Group | undefined {
    const known = this.#groups.get(gid);
    const nodes = known === undefined ? this.#map.nodesOf(gid) : undefined;
    if (nodes === undefined) return known;
    const group = new Group(gid, nodes);
    this.#groups.set(gid, group);
    return group;
  }

  /** Updates the routes after a reply from the controller. */
  #relocate(): void {
    const gone = new Set<GroupId>();
    for (const group of this.groups) {
      const nodes = this.#map.nodesOf(group.gid);
      if (nodes === undefined) this.#groups.delete(group.gid);
      else group.route = afterMove(group.route, nodes);
      if (nodes !== undefined && !group.isSilent) continue;
      group.isSilent = false;
      gone.add(group.gid);
      this.#host.gone(group);
    }
    for (const queue of this.#queues.values()) {
      if (!queue.isLost && !gone.has(queue.gid)) continue;
      this.#locate(queue);
      this.#host.moved(queue);
    }
  }
}
