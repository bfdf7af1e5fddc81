/**
 * Runs the replicas of one state machine on worker threads. Replicas and clients share one network,
 * so injected faults affect both.
 */

import type { Status } from '../../actors/raft/clients.js';
import type { RsmOptions } from '../../actors/rsm/rsm.js';
import type { RsmSpawnInput } from '../../actors/rsm/rsm-actor.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import { ActorSystem } from '../host/actor-system.js';
import type { SystemEvent } from '../host/system-options.js';
import { nodeNames, raftOptions } from '../raft/cluster-options.js';
import { ClusterLayout } from '../replicas/group-layout.js';
import { type GivenRsmOptions, rsmOptions } from '../replicas/options.js';
import { agreeAfterPowerFailure } from '../replicas/power-failure-recovery.js';
import { asItsCause, Replicas } from '../replicas/replicas.js';
import type { Network } from '../router/network.js';
import type { PresetName } from '../router/presets.js';
import { signalOf } from '../support/aborted.js';
import { usage } from '../support/errors.js';
import type { NamesOf } from '../support/misspelt.js';
import { RsmEndpoint } from './rsm-endpoint.js';

/** The options that `startStore` and `startReplicated` have in common. */
export interface ReplicaGroupOptions extends GivenRsmOptions {
  /** The number of replicas (`n1`, `n2`, …), or their names; default 3. */
  readonly replicas?: number | readonly string[];
  /** The directory for the replicas' logs; default: in memory, so replicas cannot restart. */
  readonly dataDir?: string;
  /** Keeps the logs in memory. It cannot be combined with `dataDir`. */
  readonly memory?: boolean;
  /** Whether to fsync writes; default true. If false, a power failure may lose them. */
  readonly fsync?: boolean;
  /**
   * The range of the randomized election timeout, in milliseconds; default 150 to 300, or 300 to
   * 600 in a sharded store, or 600 to 1,200 with `join`.
   */
  readonly electionMs?: readonly [min: number, max: number];
  /** Other Raft options (`RaftOptions`). */
  readonly options?: Partial<RaftOptions>;
  /** The initial settings of all links, including those of clients. */
  readonly network?: {
    /** Seeds the loss, delay and duplication of messages on each link; default: random. */
    readonly seed?: number | bigint | string;
    /** The name of a network preset (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /** Called when a replica starts, exits or logs a line, and with the store's warnings. */
  readonly onEvent?: (event: SystemEvent) => void;
  /** Aborts the start, which rejects once all threads have stopped. It has no effect later. */
  readonly signal?: AbortSignal;
}

export const GROUP_OPTIONS: NamesOf<ReplicaGroupOptions> = {
  replicas: 0,
  dataDir: 0,
  memory: 0,
  fsync: 0,
  electionMs: 0,
  options: 0,
  network: 0,
  onEvent: 0,
  maxRaftState: 0,
  sessionTtlMs: 0,
  signal: 0,
};

/** The default number of replicas. */
export const REPLICAS = 3;

/** The state machine that a group replicates. */
export interface ReplicaSpec {
  /** The module that creates a replica's binding. */
  readonly module: URL;
  /** A label for the kind of data. A data directory can only be reopened with the same label. */
  readonly content: string;
}

export class ReplicaGroup {
  readonly system: ActorSystem;
  readonly nodes: readonly string[];
  readonly #rsm: RsmOptions;
  readonly #replicas: Replicas;
  readonly #onEvent: ReplicaGroupOptions['onEvent'];
  #clientCount = 0;

  /**
   * Starts the replicas. The module receives a `RsmSpawnInput` merged with `extra`. Resolves when
   * all replicas have booted, without waiting for an election. Replicas with corrupt data are
   * skipped as long as a majority remains. Rejects with `USAGE`, and with the errors of
   * `ActorSystem.start` and `ActorSystem.spawn`.
   */
  static async start(
    { module, content }: ReplicaSpec,
    given: ReplicaGroupOptions,
    extra: object = {},
  ): Promise<ReplicaGroup> {
    const { dataDir, memory, fsync = true, network } = given;
    if (memory === true && dataDir !== undefined) {
      throw usage('the options memory and dataDir cannot be used together');
    }
    const signal = signalOf(given);
    const options = raftOptions(given);
    const names = nodeNames(given.replicas ?? REPLICAS);
    let group: ReplicaGroup | undefined;
    const system = await ActorSystem.start({
      ...(dataDir !== undefined && { dataDir }),
      ...(network !== undefined && { network }),
      onEvent: (event) => group?.hear(event),
      fsync,
    });
    try {
      const layout = new ClusterLayout(dataDir, names, content);
      const made = new ReplicaGroup(system, layout.nodes, given);
      group = made;
      if (dataDir !== undefined) {
        agreeAfterPowerFailure({ dataDir, nodes: layout.nodes, fsync, tell: made.#warn });
      }
      const spawn = (name: string) => {
        const configuration = layout.configurationOf(name);
        const rsm = made.#rsm;
        const input: RsmSpawnInput = {
          options,
          configuration,
          rsm,
          beginTogether: true,
          ...extra,
        };
        // A replica without a disk must stay dead. After a restart it could vote twice in a term.
        const restart = dataDir === undefined ? 'never' : 'onFailure';
        const supervision = { restart } as const;
        return system.spawn({ name, module, input, supervision, ...(signal && { signal }) });
      };
      await made.#replicas.waitForBoot(layout.nodes.map(spawn));
      return made;
    } catch (error) {
      await system.close();
      throw asItsCause(error);
    }
  }

  private constructor(system: ActorSystem, nodes: readonly string[], given: ReplicaGroupOptions) {
    this.system = system;
    this.nodes = nodes;
    this.#onEvent = given.onEvent;
    this.#rsm = rsmOptions(given, system);
    this.#replicas = new Replicas(system, {
      isDurable: given.dataDir !== undefined,
      groups: () => [nodes],
    });
  }

  /** The network between the replicas and clients, for fault injection and counters. */
  get network(): Network {
    return this.system.network;
  }

  /** See `Replicas.isOutOfRoom`. */
  get isOutOfRoom(): () => boolean {
    return this.#replicas.isOutOfRoom;
  }

  /** How long the replicas keep an idle session. */
  get sessionTtlMicros(): number {
    return this.#rsm.sessionTtlMicros;
  }

  /** Creates a client in this thread, with its own endpoint. */
  client(): RsmEndpoint {
    const endpoint = this.system.endpoint(`client-${++this.#clientCount}`);
    const { isDead } = this.#replicas;
    const options = { nodes: this.nodes, sessionTtlMicros: this.sessionTtlMicros, isDead };
    const client = new RsmEndpoint(endpoint, () => this.system.now(), options);
    this.#replicas.addDeathListener(client);
    return client;
  }

  readonly #warn = (actor: string, message: string): void => {
    this.hear({
      type: 'log',
      actor,
      at: this.system.now(),
      level: 'warn',
      message,
      fields: undefined,
    });
  };

  /** Handles an event of the actor system. */
  hear(event: SystemEvent): void {
    this.#replicas.handleEvent(event);
    this.#onEvent?.(event);
  }

  /** A replica's status. Rejects with `TIMEOUT` if the replica is dead or unreachable. */
  status(node: string): Promise<Status> {
    return this.#replicas.status(node);
  }

  /** The running replica that is leader in the highest term. Rejects with `TIMEOUT`. */
  leader(timeoutMs?: number): Promise<string> {
    return this.#replicas.leader(this.nodes, timeoutMs);
  }

  /** Makes every running replica write a snapshot, so that its log can be compacted. */
  snapshot(): Promise<void> {
    return this.#replicas.snapshot(this.nodes);
  }

  /** Like `snapshot`, but up to the leader's last entry, to cover every acknowledged operation. */
  async snapshotWholeLog(): Promise<void> {
    const { lastIndex } = await this.status(await this.leader());
    await this.#replicas.snapshot(this.nodes, lastIndex);
  }

  /** The replicas that were killed or have crashed. */
  get deadNodes(): readonly string[] {
    return this.nodes.filter(this.#replicas.isDead);
  }

  /** See `Replicas.crash`. */
  get crash(): Error | undefined {
    return this.#replicas.crash;
  }

  /** Terminates a replica's thread without flushing. Resolves when the thread has exited. */
  kill(node: string | PromiseLike<string>): Promise<void> {
    return this.#replicas.kill(node);
  }

  /** Kills a replica if it is running, and restarts it from its data on disk. */
  restart(node: string | PromiseLike<string>): Promise<void> {
    return this.#replicas.restart(node);
  }

  /** Stops all replicas cleanly. */
  close(): Promise<void> {
    return this.system.close();
  }
}
