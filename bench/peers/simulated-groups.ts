/**
 * Runs a closed loop of writes against the sharded store in the simulator. Each replica has its own
 * machine, with simulated CPU, disk and network costs. The scenario's checker verifies every reply.
 */
import { crc32 } from 'node:zlib';
import type { Call } from '../../actors/client/host.js';
import { encodePut } from '../../actors/kv/commands.js';
import { KvMachine } from '../../actors/kv/kv-machine.js';
import { DEFAULT_MOVER } from '../../actors/mover/mover.js';
import type { Input } from '../../actors/ports.js';
import { DEFAULT_RSM_OPTIONS } from '../../actors/rsm/rsm.js';
import { rsmActor } from '../../actors/rsm/rsm-actor.js';
import { decodeChanged, encodeChange } from '../../actors/shards/controller-commands.js';
import { simpleConfiguration } from '../../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../../machines/raft/state.js';
import type { GroupId, Shard } from '../../machines/shards/configuration.js';
import { CLIENT_PAUSES } from '../../src/tools/scenarios/kv/clients.js';
import { partsOf } from '../../src/tools/scenarios/shards/bugs.js';
import { ShardsChecker } from '../../src/tools/scenarios/shards/checker.js';
import { SimShardedClient, shardOf } from '../../src/tools/scenarios/shards/client.js';
import { controllerClient } from '../../src/tools/scenarios/shards/operator.js';
import { replicaPorts } from '../../src/tools/scenarios/shards/replica.js';
import { simTimers } from '../../src/tools/scenarios/sim-client.js';
import { type Endpoint, Simulation } from '../../src/tools/sim/index.js';
import type { WorkCosts } from '../../src/tools/sim/processor.js';

/** The simulated costs of a machine. */
interface MachineCosts extends WorkCosts {
  readonly syncMicros: number;
  /** The one-way network latency between machines. */
  readonly hopMicros: number;
}

export interface GroupsPlan {
  readonly seed: number;
  readonly groups: number;
  readonly shards: number;
  readonly costs: MachineCosts;
  /** The number of clients per group. Each has one write in flight. */
  readonly clients: number;
  /** The number of shards that each client writes to. */
  readonly spread: number;
}

const REPLICAS = 3;
const VALUE = new Uint8Array(256).fill(7);
const { sessionTtlMicros } = DEFAULT_RSM_OPTIONS;
const RSM = { ...DEFAULT_RSM_OPTIONS, epochMicros: 1_700_000_000_000_000, maxRaftState: -1 };
const CONTROLLERS = serversOf(0);
const SETUP_MICROS = 10_000_000;
const REFRESH_MICROS = 20_000;
const EVENTS_MAX = 1_000_000_000;
/** The stride between one client's shards. Every shard gets the same number of clients. */
const SHARD_STEP = 17;

function serversOf(gid: GroupId): readonly string[] {
  return Array.from({ length: REPLICAS }, (_, at) => `g${gid}n${at + 1}`);
}

export class SimulatedGroups {
  /** The number of acknowledged writes. */
  writes = 0;
  readonly #sim: Simulation;
  readonly #plan: GroupsPlan;
  readonly #checker: ShardsChecker;
  /**
   * The functions that start the clients' loops. A client adds its function after it has written to
   * each of its shards.
   */
  readonly #loops: (() => void)[] = [];

  constructor(plan: GroupsPlan) {
    const { seed, groups, costs } = plan;
    this.#plan = plan;
    this.#sim = new Simulation({
      seed,
      hopMicros: costs.hopMicros,
      capacity: (REPLICAS + 1) * (groups + 1) + 1,
      watchdogs: { events: EVENTS_MAX },
      crc: crc32,
    });
    this.#checker = new ShardsChecker(this.#sim, sessionTtlMicros, this.#shardOf);
    for (let gid = 0; gid <= groups; gid++) this.#spawn(gid);
    this.#join();
    for (let group = 0; group < groups; group++) this.#spawnClients(group);
    this.#runUntil(() => this.#loops.length === groups * plan.clients);
    for (const begin of this.#loops) begin();
  }

  /** Advances virtual time. Throws if an invariant was violated. */
  runFor(micros: number): void {
    this.#sim.runFor(micros);
    const [violation] = this.#sim.violations;
    if (violation !== undefined) throw new Error(`${violation.invariant}: ${violation.detail}`);
  }

  readonly #shardOf = (key: string): Shard => shardOf(key, this.#plan.shards);

  #spawn(gid: GroupId): void {
    const { shards, costs } = this.#plan;
    const names = serversOf(gid);
    const configuration = simpleConfiguration({ voters: names, learners: [] });
    const ports = replicaPorts({
      gid,
      checker: this.#checker,
      rsm: RSM,
      shards,
      mover: { ...DEFAULT_MOVER, controllers: CONTROLLERS },
      create: () => new KvMachine(),
      parts: partsOf(undefined),
    });
    const input = { options: DEFAULT_OPTIONS, configuration, rsm: RSM };
    for (const name of names) {
      this.#sim.spawn(name, { definition: rsmActor }, { input, ports, costs });
      this.#sim.disk(name).setFaults({ syncMicrosMin: costs.syncMicros });
    }
  }

  /** Joins all groups at once, before the load starts. */
  #join(): void {
    const { groups, shards } = this.#plan;
    const specs = Array.from({ length: groups }, (_, at) => {
      return { gid: at + 1, servers: serversOf(at + 1), weight: 1 };
    });
    const settings = { controllers: CONTROLLERS, sessionTtlMicros };
    const operator = controllerClient('operator', this.#sim, settings);
    operator.ask('once', encodeChange({ type: 'join', groups: specs }), (outcome) => {
      if (!outcome.ok || !decodeChanged(outcome.result).ok)
        throw new Error('the groups failed to join');
    });
    operator.flush();
    const serving = (): number => specs.reduce((sum, { gid }) => sum + this.#serving(gid), 0);
    this.#runUntil(() => serving() === shards);
  }

  #runUntil(isDone: () => boolean): void {
    const end = this.#sim.now + SETUP_MICROS;
    while (!isDone()) {
      if (this.#sim.now > end) throw new Error('the store was not ready in time');
      this.runFor(REFRESH_MICROS);
    }
  }

  #serving(gid: GroupId): number {
    return this.#checker.statesOf(gid).filter(({ value }) => value === 'serving').length;
  }

  /** Creates the clients of one client machine. There is one such machine per group. */
  #spawnClients(group: number): void {
    const { clients, spread, shards } = this.#plan;
    const machine = new ClientMachine(this.#sim, `clients${group + 1}`, this.#shardOf);
    for (let at = 0; at < clients; at++) {
      const client = machine.makeClient();
      const first = group * clients + at;
      const keys = Array.from({ length: spread }, (_, part) => {
        return keyIn((first + part * SHARD_STEP) % shards, shards);
      });
      this.#write(client, keys, 0);
    }
  }

  #write(client: SimShardedClient, keys: readonly string[], count: number): void {
    const key = keys[count % keys.length] as string;
    client.ask('once', encodePut(key, VALUE), (outcome) => {
      if (!outcome.ok) throw new Error(`a write failed: ${outcome.error}`);
      this.writes++;
      const next = (): void => this.#write(client, keys, count + 1);
      if (count + 1 === keys.length) this.#loops.push(next);
      else next();
    });
  }
}

/** Returns a key that belongs to the shard. */
function keyIn(shard: Shard, shards: number): string {
  for (let at = 0; ; at++) if (shardOf(`key ${at}`, shards) === shard) return `key ${at}`;
}

/** Many clients that share one endpoint. Their work has no simulated cost. */
class ClientMachine {
  readonly #sim: Simulation;
  readonly #shardOf: (key: string) => Shard;
  readonly #endpoint: Endpoint;
  readonly #calls = new Map<number, Call>();
  #count = 0;

  constructor(sim: Simulation, name: string, of: (key: string) => Shard) {
    this.#sim = sim;
    this.#shardOf = of;
    this.#endpoint = sim.endpoint(name, (input) => this.#receive(input));
  }

  makeClient(): SimShardedClient {
    const settings = { nodes: CONTROLLERS, ...CLIENT_PAUSES, sessionTtlMicros };
    const sim = this.#sim;
    const client: SimShardedClient = new SimShardedClient(
      settings,
      {
        now: () => sim.now,
        send: (call) => {
          const { to, kind } = call;
          const correlation = ++this.#count;
          this.#calls.set(correlation, call);
          this.#endpoint.send({ to, kind, rpc: 'request', correlation, payload: call.encode() });
        },
        setTimer: simTimers(sim),
        wantFlush: () => sim.after(0, () => client.flush()),
      },
      this.#shardOf,
    );
    return client;
  }

  #receive(input: Input): void {
    if (input.type !== 'message')
      throw new Error('a request was lost although no faults were injected');
    const { correlation, from, payload } = input.envelope;
    const call = this.#calls.get(correlation);
    this.#calls.delete(correlation);
    call?.answered(from, payload);
  }
}
