/** The test harness for the key/value labs: servers, clerks, partitions and final checks. */
import type { Address } from '../../../../actors/ports.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import { checkHistories } from '../../scenarios/kv/kv.js';
import { LabCluster } from '../lab-cluster.js';
import type { LabNetwork } from '../lab-network.js';
import { type Script, sleep } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import { LabClerk, type LabHistories } from './clerk.js';
import type { LabClient, MakeClient } from './lab-client.js';

export interface KvLabParts {
  readonly world: SimWorld;
  readonly net: LabNetwork;
  readonly names: readonly Address[];
  readonly sessionTtlMicros: number;
  /** Bytes of the server's latest snapshot. */
  readonly snapshotBytes: (server: Address) => number;
  /** The state machine of the server's current incarnation, if the test supplied it. */
  readonly machineOf: (server: Address) => StateMachine | undefined;
  /** Creates the client that a clerk uses. */
  readonly makeClient: MakeClient;
}

export class KvLab extends LabCluster {
  readonly sim: SimWorld;
  readonly histories: LabHistories = { kv: [], 'versioned-kv': [] };
  readonly #parts: KvLabParts;
  readonly #clerks: LabClient[] = [];

  constructor(parts: KvLabParts) {
    super(parts.world, parts.net, parts.names);
    this.sim = parts.world;
    this.#parts = parts;
  }

  /** Operations that clerks have begun. */
  get operations(): number {
    return this.#clerks.reduce((sum, { operations }) => sum + operations, 0);
  }

  /** The labs' `makeClient`: linked to those servers only, or to all. */
  clerk(servers: readonly number[] = this.all()): LabClerk {
    return this.client((name, parts) => new LabClerk(name, parts, this.histories), servers);
  }

  /** A client of whatever is replicated. */
  client<C extends LabClient>(
    make: (name: Address, parts: KvLabParts) => C,
    servers: readonly number[] = this.all(),
  ): C {
    const name = `clerk-${this.#clerks.length + 1}`;
    const client = make(name, this.#parts);
    this.#clerks.push(client);
    this.net.add(name);
    for (const server of this.all()) this.#link(name, server, servers.includes(server));
    return client;
  }

  /** The labs' `ConnectClient`: linked to all servers from now on. */
  connectClerk(clerk: LabClerk): void {
    for (const server of this.all()) this.#link(clerk.name, server, true);
  }

  /** Servers of one side are linked to each other only. */
  partition(...sides: readonly (readonly number[])[]): void {
    const groups = sides.map((side) => side.map((server) => this.name(server)));
    this.sim.recordFault(sides.length > 1 ? 'partition' : 'healed', '', { groups });
    for (const a of this.all()) {
      for (const b of this.all()) {
        const isUp = sides.some((side) => side.includes(a) && side.includes(b));
        this.net.enable(this.name(a), this.name(b), isUp);
      }
    }
  }

  connectAll(): void {
    this.partition(this.all());
  }

  /** The labs' `makePartition`: the leader is in the minority, last. */
  *leaderInMinority(): Script<readonly [majority: readonly number[], minority: readonly number[]]> {
    const leader = yield* this.checkOneLeader();
    const others = this.all().filter((server) => server !== leader);
    const count = Math.floor(this.servers / 2) + 1;
    return [others.slice(0, count), [...others.slice(count), leader]];
  }

  machine(server: number): StateMachine | undefined {
    return this.#parts.machineOf(this.name(server));
  }

  /** A clean stop: the labs' `Kill`, which closes `applyCh`. They are dead until `start`. */
  shutDown(...servers: readonly number[]): void {
    for (const server of servers) this.sim.sim.stop(this.name(server));
  }

  /** Partitions the servers at random about once a second, until `isOver` returns true. */
  *partitioner(isOver: () => boolean): Script {
    while (!isOver()) {
      const sides: [number[], number[]] = [[], []];
      for (const server of this.all()) sides[this.random.below(2)]?.push(server);
      this.partition(...sides);
      yield* sleep(1000 + this.random.below(200));
    }
  }

  /** All at once; a second later all again, on the network. */
  *restartAll(): Script {
    yield* this.crash(...this.all());
    yield* sleep(1000);
    yield* this.restart(...this.all());
  }

  /** `factor` times the bound, as the labs allow; without snapshots there must be none. */
  *checkSizes(maxRaftState: number, factor = 8): Script {
    if (maxRaftState < 0) {
      this.equal(this.snapshotSize(), 0, 'the snapshot size when snapshots are disabled');
      return;
    }
    const bytes = yield* this.logSize();
    const bound = factor * maxRaftState;
    this.expect(bytes <= bound, `a log of ${bytes} bytes, more than ${bound}`);
  }

  snapshotSize(): number {
    return Math.max(...this.names.map((name) => this.#parts.snapshotBytes(name)));
  }

  /**
   * Checks the replies to all clerks as one history. Unlike in the labs, an undecided check fails.
   */
  checkHistories(): void {
    const wrong = checkHistories(this.histories);
    if (wrong !== undefined) this.fail(wrong);
  }

  #link(clerk: Address, server: number, isUp: boolean): void {
    this.net.enable(clerk, this.name(server), isUp);
    this.net.enable(this.name(server), clerk, isUp);
  }
}
