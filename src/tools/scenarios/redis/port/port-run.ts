/**
 * Runs the `redis` scenario through the production Redis front end, from request bytes to reply
 * bytes. Connections break, the front end and replicas crash, shards move, and requests time out
 * while still in flight.
 */
import type { Prng } from '../../../../runtime/random/prng.js';
import { RedisMachine } from '../../../../services/redis/store/redis-machine.js';
import type { ScenarioRun, World } from '../../../sim/scenario.js';
import { checkHistories } from '../../kv/kv.js';
import { randomStorePlan, ShardedStore, type StorePlan } from '../../shards/sharded-store.js';
import { SMALL } from '../bugs.js';
import { type HostPlan, PortHost } from './host.js';
import type { PortParts } from './port-process.js';
import { PubSubRound } from './pubsub.js';
import { RespClient, type RespClientPlan } from './resp-client.js';
import { Workload } from './workload.js';

const MILLI = 1000;
const SECOND = 1_000_000;
/** The store must recover within this many election timeouts after the faults stop. */
const RECOVERY_TIMEOUTS = 60;
/** The interval at which the replicas are polled for crashes. */
const LOOK_MICROS = 50 * MILLI;

export class PortRun {
  readonly #world: World;
  readonly #plan: StorePlan;
  readonly #store: ShardedStore;
  readonly #hosts: readonly PortHost[];
  readonly #clients: readonly RespClient[];
  readonly #workload: Workload;
  readonly #alive = new Map<string, boolean>();
  #isHealed = false;
  #requestMs = 0;
  #isTight = false;

  constructor(world: World, parts: PortParts) {
    const { sim, random } = world;
    this.#world = world;
    this.#plan = randomStorePlan(world);
    const { replyBytesMax } = this.#plan;
    const create = (): RedisMachine => new RedisMachine({ ...SMALL, replyBytesMax });
    this.#store = new ShardedStore(sim, { ...this.#plan, create, group: parts.group });
    const fail = (invariant: string, detail: string): void => {
      if (sim.violations.length === 0) sim.violate(`port.${invariant}`, detail);
    };
    const keys = random.pick([1, 2, 5] as const);
    this.#workload = new Workload(sim, { keys, scriptMax: random.pick([20, 200] as const) }, fail);
    const host = this.#randomHostPlan();
    sim.mark(JSON.stringify({ ...this.#plan, ...host }));
    const hosts = Array.from({ length: random.uniform(1, 2) }, (_, at) => {
      return new PortHost(`port${at + 1}`, sim, host, parts);
    });
    this.#hosts = hosts;
    this.#clients = Array.from({ length: random.uniform(2, 4) }, (_, at) => {
      const clientWorld = {
        sim,
        fail,
        connect: (...given: Parameters<PortHost['connect']>) => {
          return random.pick(hosts).connect(...given);
        },
        begin: (client: RespClient) => this.#workload.begin(client),
      };
      return new RespClient(`c${at + 1}`, clientWorld, this.#randomClientPlan());
    });
    this.#watchReplicas();
    this.#schedulePubSub(sim.stream('pubsub'));
  }

  run(): ScenarioRun {
    const { names } = this.#store;
    const { electionMaxMicros } = this.#plan.options;
    return {
      faults: { actors: names, network: [...names, ...this.#hosts.map(({ name }) => name)] },
      heal: () => this.#heal(),
      livenessMicros: RECOVERY_TIMEOUTS * electionMaxMicros + 65 * SECOND,
      isDone: () => this.#missing() === undefined,
      describe: () => `${this.#missing()}; ${this.#store.describe()}`,
      check: () => checkHistories({ kv: this.#workload.history, 'versioned-kv': [] }),
      counters: () => ({
        'port.replies': this.#clients.reduce((sum, { done }) => sum + done, 0),
        'port.moves': this.#store.moves,
      }),
      histories: () => ({ kv: this.#workload.history }),
    };
  }

  #randomHostPlan(): HostPlan {
    const { random } = this.#world;
    const { controllers } = this.#store;
    const { shards, rsm } = this.#plan;
    this.#requestMs = random.pick([300, 1000, 5000] as const);
    this.#isTight = random.bernoulli(1, 2);
    return {
      port: {
        controllers,
        shards,
        sessionTtlMicros: rsm.sessionTtlMicros,
        requestMs: this.#requestMs,
        requestTimeoutMs: random.pick([50, 300, 2000] as const),
        storeBytesMax: this.#isTight ? 1500 : 1 << 26,
        partialMs: random.pick([1000, 10_000] as const),
        stalledMs: 60_000,
      },
      uptimeMicros: random.pick([0, 2, 10] as const) * SECOND,
      roundMicros: random.pick([1, 100, 3000] as const),
      notificationMicros: random.pick([0, 10, 500] as const) * MILLI,
      shortageMicros: random.pick([0, 0, 5] as const) * SECOND,
    };
  }

  #randomClientPlan(): RespClientPlan {
    const { random } = this.#world;
    return {
      thinkMicros: random.pick([50, 200, 500] as const) * MILLI,
      burstMax: random.pick([1, 3, 10] as const),
      depthMax: random.pick([0, 10, 200] as const),
      resets: random.pick([0, 20] as const),
      hangUps: random.pick([0, 50] as const),
      halves: random.pick([0, 10] as const),
      // Under backpressure, a client also waits for the other clients' requests.
      waitMicros: this.#isTight ? 60 * SECOND : 3 * SECOND + 8 * MILLI * this.#requestMs,
      hasLongSessions: this.#plan.rsm.sessionTtlMicros > 1000 * SECOND,
      socket: {
        delayMicros: random.pick([100, 5000] as const),
        pieceBytes: random.pick([0, 0, 7, 100] as const),
        readMicros: random.pick([0, 0, 1000, 50_000] as const),
        weight: random.pick([1, 20_000] as const),
      },
    };
  }

  #schedulePubSub(random: Prng): void {
    const { sim } = this.#world;
    sim.after(1 + random.exponential(SECOND), () => {
      if (this.#isHealed) return;
      const host = random.pick(this.#hosts);
      if (sim.kernel.choices.allowsGroup('pubsub')) new PubSubRound(sim, host, random);
      this.#schedulePubSub(random);
    });
  }

  #watchReplicas(): void {
    const { sim } = this.#world;
    for (const name of this.#store.names) {
      const { isAlive } = sim.actor(name);
      const wasAlive = this.#alive.get(name) ?? true;
      this.#alive.set(name, isAlive);
      if (isAlive === wasAlive) continue;
      for (const host of this.#hosts) host.noteReplica(name, isAlive);
    }
    sim.after(LOOK_MICROS, () => this.#watchReplicas());
  }

  #heal(): void {
    this.#isHealed = true;
    for (const host of this.#hosts) host.heal();
    this.#store.operator?.stop();
    for (const client of this.#clients) client.stop();
    const [first] = this.#clients;
    if (first !== undefined) this.#workload.sendFinalRequests(first);
  }

  /** Describes the unfinished work, or returns undefined when the run is complete. */
  #missing(): string | undefined {
    if (!this.#isHealed) return 'the faults are not over';
    const waiting = this.#clients.find(({ isQuiet }) => !isQuiet);
    if (waiting !== undefined) {
      return `L8: ${waiting.name} still waits for a reply to '${waiting.oldest}'`;
    }
    const leftover = this.#hosts.map((host) => host.leftover).find((it) => it !== undefined);
    return leftover && `L12: ${leftover}`;
  }
}
