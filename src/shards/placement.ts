/**
 * The store's replicas as they are to be, and those of this server as they run. A store on one
 * server decides that itself; over several the controller has the newest layout, each server asks
 * for it, and starts and ends its own replicas by it.
 */

import {
  decodeChanged,
  decodePlacement,
  encodePlace,
  encodePlacementQuery,
} from '../../actors/shards/controller-commands.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import { ConclaveError } from '../errors.js';
import type { Asker } from '../rsm/asker.js';
import { asItsCause } from '../rsm/replicas.js';
import { clearTimeout, performance, setTimeout } from '../timers.js';
import type { LocalReplicas } from './local-replicas.js';
import type { ShardedLayout } from './sharded-layout.js';
import { serverForOneMore } from './spread-rule.js';
import {
  allGroups,
  type GroupLayout,
  groupOf,
  type StoreLayout,
  withNewGroup,
  withNewNode,
  withoutGroup,
  withoutNode,
} from './store-layout.js';

/** Returns the same layout when there is nothing to change. */
export type LayoutChange = (layout: StoreLayout) => StoreLayout;

export interface PlacementOptions {
  readonly layout: ShardedLayout;
  readonly local: LocalReplicas;
  /** Undefined: the store is on this server alone. */
  readonly controller: Asker | undefined;
  /** What a replica of another server says when it runs; rejects while it does not. */
  readonly ask: (node: string) => Promise<unknown>;
  /** The layout is another one. */
  readonly changed: (layout: StoreLayout) => void;
}

/** How often it is asked whether others have changed something. */
const FOLLOW_MS = 500;
const AGAIN_MS = 50;
/** A replica of another server runs after this, or that server is away. */
const START_MS = 60_000;

export class Placement {
  readonly #options: PlacementOptions;
  /** Those of this server, and when each has booted. */
  readonly #running = new Map<string, Promise<void>>();
  /** Groups whose replicas are not all up for the first time. */
  readonly starting = new Set<GroupId>();
  readonly #ending = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: PlacementOptions) {
    this.#options = options;
  }

  get current(): StoreLayout {
    return this.#options.layout.current;
  }

  /** Starts the replicas of this server; returns their first lives. */
  begin(): readonly Promise<void>[] {
    this.#options.local.removeGone();
    this.#settle();
    return [...this.#running].map(([node, booted]) =>
      booted.catch((error: unknown) => {
        // Another has taken its place while this server was away, and it is ended as it boots.
        if (this.#running.has(node)) throw error;
      }),
    );
  }

  /** From now on it does what others decide. */
  async follow(): Promise<void> {
    if (this.#options.controller === undefined || this.#isClosed) return;
    await this.#look().catch(() => {});
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.follow(), FOLLOW_MS);
  }

  /**
   * Changes what there is to be, and resolves when it is decided. `change` is called again when
   * another server was first; what it throws rejects.
   */
  async change(change: LayoutChange): Promise<void> {
    const { controller } = this.#options;
    for (;;) {
      if (controller !== undefined) await this.#look();
      const { current } = this;
      const changed = change(current);
      if (changed === current) return;
      const next = controller === undefined ? changed : numbered(changed, current);
      if (controller === undefined || (await this.#propose(controller, next))) {
        this.#adopt(next);
        return;
      }
    }
  }

  /** Another server has this layout, which may be newer. */
  learn(layout: StoreLayout): void {
    this.#adopt(layout);
  }

  /** Starts the replicas of a group that is to join; one that runs already is left as it is. */
  async startGroup(gid: GroupId, replicas?: number): Promise<GroupLayout> {
    const known = groupOf(this.current, gid);
    if (known !== undefined) return known;
    this.starting.add(gid);
    try {
      await this.change((layout) => {
        if (groupOf(layout, gid) !== undefined) return layout;
        return withNewGroup(layout, gid, replicas ?? layout.first.replicas);
      });
      const group = groupOf(this.current, gid) as GroupLayout;
      const started = group.nodes.map((node) => this.started(node));
      await Promise.all(started).catch(async (error: unknown) => {
        await Promise.allSettled(started);
        await this.stopGroup(gid);
        throw asItsCause(error);
      });
      return group;
    } finally {
      this.starting.delete(gid);
    }
  }

  /** Ends the replicas of a group that has left, and removes what they have on disk. */
  async stopGroup(gid: GroupId): Promise<void> {
    await this.change((layout) => {
      return groupOf(layout, gid) === undefined ? layout : withoutGroup(layout, gid);
    });
    await this.#ended();
  }

  /** Starts another replica of a group, which waits to be made a member. */
  async startReplica(gid: GroupId, server?: string): Promise<string> {
    let node = '';
    await this.change((layout) => {
      const next = withNewNode(layout, gid, server ?? serverForOneMore(layout, gid));
      node = groupOf(next, gid)?.nodes.at(-1) ?? '';
      return next;
    });
    try {
      await this.started(node);
      return node;
    } catch (error) {
      await this.stopReplica(gid, node);
      throw asItsCause(error);
    }
  }

  /** Ends a replica that is no member any more, and removes what it has on disk. */
  async stopReplica(gid: GroupId, node: string): Promise<void> {
    await this.change((layout) => withoutNode(layout, gid, node));
    await this.#ended();
  }

  /** Whether a replica of that name runs here, or is to. */
  isRunning(node: string): boolean {
    return this.#running.has(node);
  }

  /** Resolves when that replica runs, wherever it is. Rejects with what it could not start for. */
  async started(node: string): Promise<void> {
    const own = this.#running.get(node);
    if (own !== undefined) return own;
    const end = performance.now() + START_MS;
    for (;;) {
      const runs = await this.#options.ask(node).then(
        () => true,
        () => false,
      );
      if (runs) return;
      if (performance.now() > end) {
        throw new ConclaveError('TIMEOUT', `'${node}' does not run after ${START_MS} ms`);
      }
      await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
    }
  }

  /** Resolves when those that are no more have ended here, and their files are gone. */
  async #ended(): Promise<void> {
    const ending = [...this.#ending];
    this.#ending.clear();
    await Promise.all(ending);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    const { number = 0 } = this.current;
    const query = encodePlacementQuery(number);
    const newest = await this.#options.controller?.result('read', query, decodePlacement);
    if (newest === undefined || newest.text === '' || newest.number <= number) return;
    this.#adopt(JSON.parse(newest.text) as StoreLayout);
  }

  /** False: somebody else was first. */
  async #propose(controller: Asker, next: StoreLayout): Promise<boolean> {
    const { number = 0 } = next;
    const place = encodePlace({ number, text: JSON.stringify(next) });
    const result = await controller.result('once', place, decodeChanged);
    if (result.ok) return true;
    if (result.error === 'superseded') return false;
    throw new ConclaveError('REFUSED', result.detail);
  }

  #adopt(next: StoreLayout): void {
    const { number = 0 } = next;
    if (this.#options.controller !== undefined && number <= (this.current.number ?? 0)) return;
    this.#options.layout.replace(next);
    this.#options.changed(next);
    if (!this.#isClosed) this.#settle();
  }

  /** Starts and ends replicas of this server until it has those of the layout. */
  #settle(): void {
    const { local } = this.#options;
    const { current } = this;
    const { lost = [] } = current;
    const wanted = new Set<string>();
    for (const group of allGroups(current)) {
      for (const node of group.nodes) {
        if (!local.isHere(node) || lost.includes(node)) continue;
        wanted.add(node);
        if (this.#running.has(node)) continue;
        const booted = local.spawn(group, node);
        // Whoever waits for it hears of it.
        booted.catch(() => {});
        this.#running.set(node, booted);
      }
    }
    for (const node of [...this.#running.keys()].filter((it) => !wanted.has(it))) {
      this.#running.delete(node);
      const ending = local.end(node);
      ending.catch(() => {});
      this.#ending.add(ending);
    }
  }
}

function numbered(next: StoreLayout, { number = 0 }: StoreLayout): StoreLayout {
  return { ...next, number: number + 1 };
}
