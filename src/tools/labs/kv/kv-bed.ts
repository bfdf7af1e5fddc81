/**
 * The simulated fixture for the key/value labs: replicas (`rsmActor`), or a single server without
 * Raft, on the labs' network. The Raft and store invariants are checked after every event.
 */
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { LogCache } from '../../../../actors/log-cache.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm, type RsmOptions } from '../../../../actors/rsm/rsm.js';
import type { RsmPorts } from '../../../../actors/rsm/rsm-actor.js';
import { singleActor, singlePorts } from '../../../../actors/rsm/single-actor.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { LabSettings } from '../../../runtime/router/link-settings.js';
import { KV_BUGS, partsOf } from '../../scenarios/kv/bugs.js';
import { KvChecker } from '../../scenarios/kv/checker.js';
import { type Checkers, replicaPorts } from '../../scenarios/kv/replica.js';
import { replicaData } from '../../scenarios/kv/replica-data.js';
import { inMemorySnapshots } from '../../scenarios/memory-snapshots.js';
import { CheckedGroup } from '../../scenarios/raft/checked-group.js';
import { stateIn } from '../../scenarios/raft/service.js';
import type { SimPorts } from '../../sim/index.js';
import { LabNetwork } from '../lab-network.js';
import { type BedOptions, type LabTest, labTest, type TestName } from '../lab-test.js';
import { LAB_OPTIONS } from '../raft/raft-plan.js';
import type { Script } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import { KvLab } from './kv-lab.js';

export interface KvLabPlan {
  /** 0: a single server without Raft. */
  readonly servers: number;
  readonly unreliable?: boolean;
  /** Default -1: never a snapshot. */
  readonly maxRaftState?: number;
  readonly options?: Partial<RaftOptions>;
  /** Replaces the store. */
  readonly machine?: () => StateMachine;
  /** How many names there may be. */
  readonly capacity?: number;
}

export type KvScript = (lab: KvLab) => Script;

/** The labs' network for clerks: a call to an unreachable server fails within 100 ms. */
const NETWORK: LabSettings = { unreliable: false, longReordering: false, longDelays: false };
const EPOCH_MICROS = 1_700_000_000_000_000;

/** A test from its script, in the simulator. */
export function kvTest(name: TestName, plan: KvLabPlan, script: KvScript): LabTest {
  return labTest(name, {
    servers: Math.max(1, plan.servers),
    bugs: KV_BUGS,
    namesMax: plan.capacity ?? 128,
    start: (world, options) => {
      const { lab, services } = new KvBed(world, plan, options);
      return {
        script: script(lab),
        operations: () => lab.operations,
        ...(plan.machine === undefined && {
          histories: () => ({ ...lab.histories }),
          data: () => replicaData(services),
        }),
      };
    },
  });
}

class KvBed {
  readonly lab: KvLab;
  /** The state of each server's latest incarnation. */
  readonly services = new Map<string, { readonly replicated: Replicated }>();
  readonly #world: SimWorld;
  readonly #plan: KvLabPlan;
  readonly #rsm: RsmOptions;
  /** The production components, or versions with an injected bug. */
  readonly #broken: ReturnType<typeof partsOf>;
  readonly #machines = new Map<string, StateMachine>();
  /** The ports of the running servers. */
  readonly #ports = new Map<string, Pick<RsmPorts, 'snapshots'>>();

  constructor(world: SimWorld, plan: KvLabPlan, options: BedOptions) {
    const { servers, unreliable = false, maxRaftState = -1 } = plan;
    this.#world = world;
    this.#plan = plan;
    this.#broken = partsOf(options.bug);
    this.#rsm = { ...DEFAULT_RSM_OPTIONS, epochMicros: EPOCH_MICROS, maxRaftState };
    const names = Array.from({ length: Math.max(1, servers) }, (_, server) => `s${server}`);
    const net = new LabNetwork(world.network, { ...NETWORK, unreliable });
    const { sessionTtlMicros } = this.#rsm;
    const snapshotBytes = (server: string) => {
      return this.#ports.get(server)?.snapshots.latest?.source.sizeBytes ?? 0;
    };
    const machineOf = (server: string) => this.#machines.get(server);
    const { makeClient } = this.#broken;
    const parts = { world, net, names, sessionTtlMicros, snapshotBytes, machineOf, makeClient };
    this.lab = new KvLab(parts);
    if (servers === 0) this.#spawnSingle();
    else this.#spawnReplicas(options);
  }

  #spawnSingle(): void {
    const [name = ''] = this.lab.names;
    const ports: SimPorts = () => {
      const made = singlePorts(new KvMachine(), this.#rsm);
      this.services.set(name, { replicated: made.state });
      return made;
    };
    this.#world.sim.spawn(name, { definition: singleActor }, { ports });
  }

  #spawnReplicas({ checksInvariants }: BedOptions): void {
    const { names } = this.lab;
    const { machine, options } = this.#plan;
    const { sim } = this.#world;
    const checksStore = checksInvariants && machine === undefined;
    const group = new CheckedGroup(sim, {
      voters: names,
      ...(checksStore && { stateIn }),
      isMuted: !checksInvariants,
    });
    group.spawn({
      ...(machine === undefined && { definition: this.#broken.definition }),
      input: { options: { ...LAB_OPTIONS, ...options }, rsm: this.#rsm },
      ports: checksStore ? this.#checkedPorts() : this.#plainPorts(),
      onStart: (name, ports) => {
        this.#ports.set(name, ports);
        this.services.set(name, ports.service as Rsm);
      },
    });
  }

  #checkedPorts(): SimPorts {
    const { sim } = this.#world;
    const checkers = { kv: new KvChecker(sim, this.#rsm), sometimes: () => {} };
    return replicaPorts(sim, checkers, this.#rsm, this.#broken.parts);
  }

  /** These ports check none of the store's invariants. */
  #plainPorts(): SimPorts {
    const { parts } = this.#broken;
    const { sessionTtlMicros } = this.#rsm;
    return ({ name, complete, onStop }) => {
      const clock = () => EPOCH_MICROS + this.#world.sim.now;
      const incarnation = { name, clock, checkers: { sometimes: () => {} } as unknown as Checkers };
      const machine = this.#plan.machine?.() ?? parts.machine(incarnation);
      this.#machines.set(name, machine);
      const replicated = new Replicated(machine, parts.sessions(sessionTtlMicros, incarnation));
      const log = new LogCache();
      const host = { log, complete, snapshot: inMemorySnapshots(complete) };
      const service = new Rsm(replicated, this.#rsm, host, { waiters: parts.waiters(incarnation) });
      onStop(() => service.shutDown());
      return { log, snapshots: new SnapshotStore(), service };
    };
  }
}
