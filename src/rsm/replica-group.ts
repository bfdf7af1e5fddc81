/**
 * The replicas of one state machine on worker threads: their lives, the network between them and
 * their clients. Replicas and clients are on the same network: what hurts it hurts both.
 */

import type { Status } from '../../actors/raft/clients.js';
import type { RsmOptions } from '../../actors/rsm/rsm.js';
import type { RsmSpawnInput } from '../../actors/rsm/rsm-actor.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import { signalOf } from '../aborted.js';
import { usage } from '../errors.js';
import { ActorSystem } from '../host/actor-system.js';
import type { SystemEvent } from '../host/system-options.js';
import type { NamesOf } from '../misspelt.js';
import { ClusterLayout } from '../raft/cluster-layout.js';
import { nodeNames, raftOptions } from '../raft/cluster-options.js';
import { agreeAfterPowerFailure } from '../raft/power-failure-recovery.js';
import type { Network } from '../router/network.js';
import type { PresetName } from '../router/presets.js';
import { asItsCause, Replicas } from './replicas.js';
import { RsmEndpoint } from './rsm-endpoint.js';
import { type GivenRsmOptions, rsmOptions } from './rsm-options.js';

export interface ReplicaGroupOptions extends GivenRsmOptions {
  /** How many (`n1`, `n2`, …), or their names; default 3. */
  readonly replicas?: number | readonly string[];
  /** Where the replicas keep their logs; default: in memory, for one life. */
  readonly dataDir?: string;
  /** Keeps the logs in memory; not together with `dataDir`. */
  readonly memory?: boolean;
  /** Whether writes wait for the disk; default true. False: a power failure may lose them. */
  readonly fsync?: boolean;
  /** An election time-out is drawn from this range, both ends included; default 150 to 300. */
  readonly electionMs?: readonly [min: number, max: number];
  /** The other options of the protocol (`RaftOptions`). */
  readonly options?: Partial<RaftOptions>;
  /** All links, those of clients included. */
  readonly network?: {
    /** Decides what happens to the n-th message of each link; default: drawn. */
    readonly seed?: number | bigint | string;
    /** The network by name (`PRESETS`); default `reliable`. */
    readonly preset?: PresetName;
  };
  /** Called with each life, death and log line of a replica, and with warnings of the store. */
  readonly onEvent?: (event: SystemEvent) => void;
  /** Aborts the start, which rejects once nothing runs any more. It has no effect afterwards. */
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

/** Where nobody says how many. */
export const REPLICAS = 3;

/** What is replicated. */
export interface ReplicaSpec {
  /** Makes a replica's binding. */
  readonly module: URL;
  /** In a word: a data directory is opened with the same one again. */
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
   * Starts the replicas, whose binding the module makes from a `RsmSpawnInput` and `extra`.
   * Resolves when all have booted but those whose disk is damaged, if most are well; they elect a
   * leader by themselves. Rejects with `USAGE`, and with what `ActorSystem.start` and
   * `ActorSystem.spawn` reject with.
   */
  static async start(
    { module, content }: ReplicaSpec,
    given: ReplicaGroupOptions,
    extra: object = {},
  ): Promise<ReplicaGroup> {
    const { dataDir, memory, fsync = true, network } = given;
    if (memory === true && dataDir !== undefined) {
      throw usage('logs are kept in memory or in a dataDir, not in both');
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
        // Without its disk a new life would vote a second time in a term: it must stay dead.
        const restart = dataDir === undefined ? 'never' : 'onFailure';
        const supervision = { restart } as const;
        return system.spawn({ name, module, input, supervision, ...(signal && { signal }) });
      };
      await made.#replicas.begun(layout.nodes.map(spawn));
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

  /** All links, of replicas and clients: cuts, partitions, presets, counters. */
  get network(): Network {
    return this.system.network;
  }

  /** As `Replicas.isOutOfRoom`. */
  get isOutOfRoom(): () => boolean {
    return this.#replicas.isOutOfRoom;
  }

  /** How long the replicas keep an idle session. */
  get sessionTtlMicros(): number {
    return this.#rsm.sessionTtlMicros;
  }

  /** A client with an endpoint of its own, in this thread. */
  client(): RsmEndpoint {
    const endpoint = this.system.endpoint(`client-${++this.#clientCount}`);
    const { isDead } = this.#replicas;
    const options = { nodes: this.nodes, sessionTtlMicros: this.sessionTtlMicros, isDead };
    const client = new RsmEndpoint(endpoint, () => this.system.now(), options);
    this.#replicas.tell(client);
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

  /** What the system tells of its threads. */
  hear(event: SystemEvent): void {
    this.#replicas.hear(event);
    this.#onEvent?.(event);
  }

  /** What a replica says about itself. Rejects with `TIMEOUT` when it is dead or cut off. */
  status(node: string): Promise<Status> {
    return this.#replicas.status(node);
  }

  /** The living replica that leads in the highest term. Rejects with `TIMEOUT`. */
  leader(timeoutMs?: number): Promise<string> {
    return this.#replicas.leader(this.nodes, timeoutMs);
  }

  /** Has every living replica write a snapshot, behind which its log may go. */
  snapshot(): Promise<void> {
    return this.#replicas.snapshot(this.nodes);
  }

  /** The same, up to the leader's last entry: no snapshot lacks an acknowledged operation. */
  async snapshotWholeLog(): Promise<void> {
    const { lastIndex } = await this.status(await this.leader());
    await this.#replicas.snapshot(this.nodes, lastIndex);
  }

  /** The replicas that were killed or have crashed. */
  get deadNodes(): readonly string[] {
    return this.nodes.filter(this.#replicas.isDead);
  }

  /** As `Replicas.crash`. */
  get crash(): Error | undefined {
    return this.#replicas.crash;
  }

  /** Ends the replica's thread where it stands; nothing is flushed. Resolves when it is dead. */
  kill(node: string | PromiseLike<string>): Promise<void> {
    return this.#replicas.kill(node);
  }

  /** Kills it if it is alive, and gives it a new life with the disk of the last. */
  restart(node: string | PromiseLike<string>): Promise<void> {
    return this.#replicas.restart(node);
  }

  /** Stops all replicas cleanly. */
  close(): Promise<void> {
    return this.system.close();
  }
}
