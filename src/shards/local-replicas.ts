/** Starts, stops and retires this server's replicas. Each replica runs on a thread of its own. */
import type { RsmOptions } from '../../actors/rsm/rsm.js';
import { DEFAULT_MOVER } from '../../actors/shards/mover.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import {
  addressOf,
  CONTROLLER_GROUP,
  firstConfiguration,
  type GroupLayout,
  isOn,
  retiredNames,
} from '../../machines/topology/layout.js';
import { isRepairing } from '../../machines/topology/repair.js';
import type { ActorSystem } from '../host/actor-system.js';
import type { ActorSpec } from '../host/system-options.js';
import { serverAddress } from '../router/server-address.js';
import { deleteRetired, retireActorDirectory } from '../storage/retired-files.js';
import { hasCode, messageOf } from '../support/errors.js';
import { clearInterval, setInterval, unixMs } from '../support/timers.js';
import type { ControllerReplicaInput } from './controller-replica.js';
import type { GroupReplicaInput } from './group-replica.js';
import type { ShardedLayout } from './sharded-layout.js';
import type { ShardedOptions } from './sharded-system.js';
import { LIMITS_OF_THREADS } from './thread-limits.js';

const CONTROLLER = new URL('./controller-replica.js', import.meta.url);

/** How long the files of a retired replica are kept. */
const RETENTION_MS = 60 * 60_000;
const CLEANUP_MS = 5 * 60_000;

export interface LocalReplicasOptions {
  readonly system: ActorSystem;
  readonly layout: ShardedLayout;
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  readonly given: ShardedOptions;
  readonly warn: (message: string) => void;
}

export class LocalReplicas {
  /** Why a replica last failed to boot. */
  lastFailure: unknown;
  readonly #options: LocalReplicasOptions;
  /** The replicas that have been started and not stopped. Each promise settles when it boots. */
  readonly #running = new Map<string, Promise<void>>();
  readonly #stopping = new Set<Promise<void>>();
  #cleanupTimer: NodeJS.Timeout | undefined;

  constructor(options: LocalReplicasOptions) {
    this.#options = options;
  }

  /** Whether the replica with this name belongs to this server. */
  readonly isHere = (node: string): boolean => {
    const { given, layout } = this.#options;
    return isOn(layout.current, node, given.home?.name);
  };

  isRunning(node: string): boolean {
    return this.#running.has(node);
  }

  /** One promise for each started replica. It rejects if the replica cannot boot. */
  boots(): readonly Promise<void>[] {
    return [...this.#running].map(([node, booted]) =>
      booted.catch((error: unknown) => {
        // Ignore the error if the replica was stopped during its boot. That happens if it was
        // replaced while this server was down.
        if (this.#running.has(node)) throw error;
      }),
    );
  }

  /** The controller's replicas, by names that every server understands. */
  get controllers(): readonly string[] {
    const { current } = this.#options.layout;
    return current.controllers.map((node) => addressOf(current, node));
  }

  /** Moves aside any files of retired replicas that a crash left in place. */
  open(): void {
    const { given, layout } = this.#options;
    const { dataDir, home } = given;
    if (dataDir === undefined) return;
    for (const name of retiredNames(layout.current)) {
      this.#moveAside(name);
      if (home !== undefined) this.#moveAside(name + serverAddress(home.name));
    }
  }

  /**
   * Starts deleting retired files. Called only once the store is serving, because those files may
   * be needed to recover a store that cannot start.
   */
  startCleanup(): void {
    this.#cleanupTimer = setInterval(() => this.deleteRetired(RETENTION_MS), CLEANUP_MS).unref();
  }

  start(group: GroupLayout, node: string, failed: () => void): void {
    const booted = this.#spawn(this.#specOf(group, node));
    this.#running.set(node, booted);
    booted.catch((error: unknown) => {
      if (!this.#running.has(node)) return;
      this.lastFailure = error;
      failed();
    });
  }

  /** Stops a replica, and then calls `stopped`. */
  stop(node: string, stopped: () => void = () => {}): void {
    this.#running.delete(node);
    const stopping = this.#options.system
      .stop(node)
      .catch((error: unknown) => {
        // The replica never booted, or has already been stopped.
        if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
      })
      .then(stopped, (error: unknown) => {
        if (!hasCode(error, 'CLOSED'))
          this.#options.warn(`cannot stop ${node}: ${messageOf(error)}`);
      })
      .finally(() => this.#stopping.delete(stopping));
    this.#stopping.add(stopping);
  }

  retire(node: string): void {
    this.stop(node, () => this.#moveAside(node));
  }

  /** Resolves when all replicas that are being stopped or retired have ended. Never rejects. */
  async stopped(): Promise<void> {
    await Promise.all(this.#stopping);
  }

  /** Deletes the files of the replicas that were retired at least `ageMs` ago. */
  deleteRetired(ageMs: number): void {
    const { given, layout, warn } = this.#options;
    if (given.dataDir === undefined || isRepairing(layout.current)) return;
    const kept = layout.current.damage?.replicas.flatMap((it) => [it, it.replace(/@.*/, '')]);
    try {
      deleteRetired(given.dataDir, unixMs() - ageMs, kept);
    } catch (error) {
      warn(`cannot delete the files of retired replicas: ${messageOf(error)}`);
    }
  }

  close(): void {
    clearInterval(this.#cleanupTimer);
  }

  #moveAside(node: string): void {
    const { given, warn } = this.#options;
    try {
      if (given.dataDir !== undefined) retireActorDirectory(given.dataDir, node, unixMs());
    } catch (error) {
      warn(`cannot move the files of ${node} aside until the next start: ${messageOf(error)}`);
    }
  }

  #specOf(group: GroupLayout, name: string): ActorSpec {
    const { given, layout, options, rsm } = this.#options;
    const { content, balanceMs = 0, mover } = given;
    const common = {
      options,
      configuration: firstConfiguration(group, name),
      rsm,
      // In a cluster, the group's other replicas may already be running, unless this is the first
      // start.
      beginTogether: given.home === undefined || layout.isNew,
      shards: layout.current.shards,
    };
    if (group.gid === CONTROLLER_GROUP) {
      const input: ControllerReplicaInput = common;
      return { name, module: CONTROLLER, input };
    }
    const { controllers } = this;
    const [generation = ''] = group.founders;
    const loadMicros = Math.round(balanceMs * 1000);
    const input: GroupReplicaInput = {
      ...common,
      gid: group.gid,
      mover: { ...DEFAULT_MOVER, loadMicros, ...mover, controllers, generation },
    };
    return { name, module: content.module, input };
  }

  #spawn(spec: ActorSpec): Promise<void> {
    const { given, system } = this.#options;
    // Without a disk, a restarted replica could vote twice in one term, so it must stay dead.
    const restart = given.dataDir === undefined ? 'never' : 'onFailure';
    return system.spawn({ ...spec, limits: LIMITS_OF_THREADS, supervision: { restart } });
  }
}
