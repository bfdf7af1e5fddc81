/**
 * Which group a client asks for which shard. A shard is served where it was until its new owner has
 * it, and there one is told. So the client follows what groups say, and asks the controller only
 * when nobody knows.
 */
import { afterMove } from '../../machines/rsm/route.js';
import {
  type GroupId,
  NOBODY,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import { elsewhereIn } from './group-commands.js';
import { Group } from './group-message.js';
import { ShardQueue } from './shard-queue.js';
import { StoreMap, type StoreMapHost } from './store-map.js';

export interface ShardRoutesHost extends Pick<StoreMapHost, 'controller' | 'pause'> {
  /** The shard may be with another group than was asked. */
  moved(queue: ShardQueue): void;
  /** No answer is to be expected of it. */
  gone(group: Group): void;
}

/** So long a client waits where a shard is to come before it looks for it elsewhere again. */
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

  /** The queue waits for its group from now on. Undefined: it has none; the controller is asked. */
  lineUp(queue: ShardQueue): Group | undefined {
    const group = this.#groups.get(queue.gid);
    if (group === undefined) this.#map.refresh();
    else group.waiting.add(queue);
    return group;
  }

  /** Those that still wait for it. */
  linedUp({ gid, waiting }: Group): ReadonlySet<ShardQueue> {
    for (const queue of waiting) {
      if (queue.gid !== gid || queue.isResting || !queue.hasWork) waiting.delete(queue);
    }
    return waiting;
  }

  /** The group does not have the shard; `hint` says who may. */
  follow(queue: ShardQueue, hint: string | null, now: Micros): void {
    const { gid, isNew } = elsewhereIn(hint) ?? { gid: NOBODY, isNew: false };
    // Its old owner has just sent it here: the last of it is on its way.
    if (gid !== NOBODY && !isNew && now < queue.dueUntil) return;
    if (this.#groupOf(gid) === undefined) {
      queue.isLost = true;
      this.#map.refresh();
    } else {
      queue.isLost = false;
      queue.dueUntil = isNew ? now + DUE_MICROS : 0;
      queue.gid = gid;
    }
  }

  /** All its replicas were asked in vain: its members may be others, or its shards elsewhere. */
  doubt(group: Group): void {
    group.isSilent = true;
    this.#map.refresh();
  }

  /** By the newest configuration that is known. */
  #locate(queue: ShardQueue): void {
    const gid = this.#map.ownerOf(queue.shard);
    queue.isLost = this.#groupOf(gid) === undefined;
    queue.gid = queue.isLost ? NOBODY : gid;
  }

  /** Undefined: nobody knows its replicas. */
  #groupOf(gid: GroupId): Group | undefined {
    const known = this.#groups.get(gid);
    const nodes = known === undefined ? this.#map.nodesOf(gid) : undefined;
    if (nodes === undefined) return known;
    const group = new Group(gid, nodes);
    this.#groups.set(gid, group);
    return group;
  }

  /** The controller has answered. */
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
