/** A simulated sharded store with production limits, under a random load with a known mean. */
import type { Client } from '../../../actors/client/client.js';
import { LogCache } from '../../../actors/log-cache.js';
import { controllerWork } from '../../../actors/mover/balancer.js';
import { DEFAULT_MOVER, Mover, type MoverOptions } from '../../../actors/mover/mover.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { encodeChange } from '../../../actors/shards/controller-commands.js';
import { ControllerMachine } from '../../../actors/shards/controller-machine.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import type { Change } from '../../../machines/shards/changes.js';
import type { GroupSpec } from '../../../machines/shards/configuration.js';
import type { Prng } from '../../../src/runtime/random/prng.js';
import { CLIENT_PAUSES } from '../../../src/tools/scenarios/kv/clients.js';
import { inMemorySnapshots } from '../../../src/tools/scenarios/memory-snapshots.js';
import { CheckedGroup } from '../../../src/tools/scenarios/raft/checked-group.js';
import { connectClient } from '../../../src/tools/scenarios/sim-client.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

const SECOND = 1_000_000;
/** The client sends the operations of this interval together, which keeps a run short. */
const TICK_MICROS = 50_000;
const BYTE = new Uint8Array(1);
const RSM = { ...DEFAULT_RSM_OPTIONS, epochMicros: 0, maxRaftState: -1 };
const ECHO: StateMachine = {
  apply: () => BYTE,
  read: () => BYTE,
  snapshot: () => BYTE,
  restore() {},
};

export interface LoadedStoreOptions {
  readonly seed: number;
  readonly shards: number;
  /** The weight of each group. */
  readonly weights: readonly number[];
  readonly mover: Partial<MoverOptions>;
  /** Default: 1. */
  readonly replicas?: number;
}

export class LoadedStore {
  readonly sim: Simulation;
  readonly groups: readonly GroupSpec[];
  /** The mean operations per second of each shard. */
  rates: readonly number[] = [];
  readonly #controllers: readonly string[];
  readonly #machines: ControllerMachine[] = [];
  readonly #client: Client;

  /** The groups have not joined yet. */
  constructor({ seed, shards, weights, mover, replicas = 1 }: LoadedStoreOptions) {
    this.sim = new Simulation({ seed });
    const namesOf = (gid: number) => Array.from({ length: replicas }, (_, at) => `g${gid}n${at}`);
    this.groups = weights.map((weight, at) => ({ gid: at + 1, weight, servers: namesOf(at + 1) }));
    this.#controllers = namesOf(0);
    const options = { ...DEFAULT_MOVER, ...mover, controllers: this.#controllers };
    for (let gid = 0; gid <= weights.length; gid++) this.#spawn(gid, namesOf(gid), shards, options);
    this.#client = this.connect('client');
    this.#tick(this.sim.stream('load'));
  }

  /** The most advanced replica of the controller. */
  get controller(): ControllerMachine {
    const progress = (it: ControllerMachine) => it.newest.number + it.complete;
    return this.#machines.reduce((most, it) => (progress(it) > progress(most) ? it : most));
  }

  /** The highest load that `rates` puts on a group, as a multiple of the mean. */
  get peakLoad(): number {
    const sum = (numbers: readonly number[]) => numbers.reduce((total, it) => total + it, 0);
    const { owners, groups } = this.controller.newest;
    const mean = sum(this.rates) / sum(groups.map(({ weight }) => weight));
    const rateOf = (gid: number) => sum(this.rates.filter((_, shard) => owners[shard] === gid));
    return Math.max(...groups.map(({ gid, weight }) => rateOf(gid) / weight / mean));
  }

  connect(name: string): Client {
    const { sessionTtlMicros } = RSM;
    const settings = { nodes: this.#controllers, ...CLIENT_PAUSES, sessionTtlMicros };
    return connectClient(this.sim, name, { settings, requestMicros: SECOND / 2 }).client;
  }

  /** Runs for a second, in which the controller accepts the change. */
  change(change: Change): void {
    this.#client.ask('once', encodeChange(change), () => {});
    this.run(1);
  }

  /** Returns the number of configurations that were created in that time. */
  run(seconds: number): number {
    const before = this.#machines.length === 0 ? 0 : this.controller.newest.number;
    this.sim.runFor(seconds * SECOND);
    return this.controller.newest.number - before;
  }

  /** Each shard gets its operations as a Poisson process. */
  #tick(random: Prng): void {
    for (const [shard, rate] of this.rates.entries()) {
      if (rate === 0) continue;
      const gap = () => random.exponential(Math.round(SECOND / rate));
      for (let at = gap(); at < TICK_MICROS; at += gap()) {
        this.#client.ask('read', BYTE, () => {}, shard);
      }
    }
    this.sim.after(TICK_MICROS, () => this.#tick(random));
  }

  #spawn(gid: number, voters: readonly string[], shards: number, mover: MoverOptions): void {
    const { sessionTtlMicros } = RSM;
    const createParts = () => {
      if (gid === 0) {
        const machine = new ControllerMachine({ shards });
        this.#machines.push(machine);
        return { machine, work: controllerWork(machine, mover) };
      }
      const machine = new GroupMachine({ gid, shards, sessionTtlMicros, create: () => ECHO });
      return { machine, work: new Mover(machine, mover) };
    };
    new CheckedGroup(this.sim, { voters, isMuted: true }).spawn({
      input: { options: DEFAULT_OPTIONS, rsm: RSM },
      ports: ({ complete }) => {
        const { machine, work } = createParts();
        const log = new LogCache();
        const host = { log, complete, work, snapshot: inMemorySnapshots(complete) };
        const service = new Rsm(new Replicated(machine, new Sessions(sessionTtlMicros)), RSM, host);
        return { log, snapshots: new SnapshotStore(), service };
      },
    });
  }
}
