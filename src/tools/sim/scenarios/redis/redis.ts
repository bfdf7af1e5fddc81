/**
 * Scenario `redis`: Redis commands on replicas, under all faults. The replicas must behave like one
 * fault-free machine. Client histories must be linearizable, transactions atomic, numbered commands
 * executed once, and expired keys gone permanently. In half of the seeds, clients connect through
 * the production front end (`port/port-run.ts`).
 */

import type { RsmOptions } from '../../../../../actors/rsm/rsm.js';
import { type RsmSpawnInput, rsmActor } from '../../../../../actors/rsm/rsm-actor.js';
import { simpleConfiguration } from '../../../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../../../machines/raft/invariants.js';
import type { RaftOptions } from '../../../../../machines/raft/state.js';
import type { Scripts } from '../../../../services/redis/store/scripts/evaluate.js';
import type { HistoryOperation } from '../../history.js';
import type { Scenario, ScenarioRun, World } from '../../scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { CLIENT_PAUSES } from '../kv/clients.js';
import { checkHistories } from '../kv/kv.js';
import { drawRaftOptions, EPOCH_MICROS } from '../kv/options.js';
import { CORRECT_PARTS, replicaPorts, type WatchedRsm } from '../kv/replica.js';
import { hasWrongClocks, WallClocks } from '../kv/wall-clocks.js';
import { RaftChecker } from '../raft/checker.js';
import { stateIn } from '../raft/service.js';
import { WakeSource, withSleep } from '../raft/sleep.js';
import {
  machineWithScripts,
  REDIS_BUGS,
  type RedisBugs,
  correctMachine,
  scriptBugs,
} from './bugs.js';
import { RedisChecker } from './checker.js';
import { ClientCheckers } from './client-checkers.js';
import { type RedisPlan, RedisSimClient } from './clients.js';
import { PORT_BUGS } from './port/bugs.js';
import { CORRECT_FRONT_END } from './port/port-process.js';
import { PortRun } from './port/port-run.js';

const MILLI = 1000;
const SECOND = 1_000_000;
/** Faults stop; within this many election time-outs every client is answered (L1, L3, L8). */
const RECOVERY_TIMEOUTS = 60;

export const redisScenario: Scenario = {
  name: 'redis',
  description: 'Redis commands on replicas under all faults, checked for linearizability.',
  defaultNodes: 3,
  ...injectedBugs({ ...REDIS_BUGS, ...PORT_BUGS }),
  start,
};

/**
 * The scenario with clients that also run Lua scripts. It is not in the registry, because the
 * simulator also runs in the browser and cannot load the interpreter: the caller supplies it.
 */
export function redisWithScripts(engine: Scripts['engine']): Scenario {
  const scripts = { engine, shard: 0, shards: 1 };
  const bugs = scriptBugs(scripts);
  return {
    ...redisScenario,
    name: 'redis-scripts',
    description: 'Redis commands and Lua scripts on replicas, under all faults.',
    ...injectedBugs(bugs),
    start: (world) => new RedisRun(world, bugs, scripts).run(),
  };
}

/** In half of the seeds clients talk to the port, in bytes; in the others to the replicas. */
function start(world: World): ScenarioRun {
  const hasBug = ([name]: readonly [string, unknown]): boolean => world.hasBug(name);
  const bug = Object.entries(PORT_BUGS).find(hasBug)?.[1];
  const isOfMachine = Object.entries(REDIS_BUGS).some(hasBug);
  const hasPort = world.sim.stream('port').chance(1, 2);
  if (bug === undefined && (isOfMachine || !hasPort)) return new RedisRun(world).run();
  return new PortRun(world, { ...CORRECT_FRONT_END, ...bug?.parts }).run();
}

class RedisRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #raft: RaftChecker;
  readonly #redis: RedisChecker;
  readonly #clientChecks: ClientCheckers;
  readonly #options: RaftOptions;
  readonly #rsm: RsmOptions;
  readonly #plan: RedisPlan;
  readonly #wallClocks: WallClocks;
  readonly #services = new Map<string, WatchedRsm>();
  readonly #clients: RedisSimClient[] = [];
  #lost: ReadonlySet<string> = new Set();

  constructor(world: World, bugs: RedisBugs = REDIS_BUGS, scripts?: Scripts) {
    this.#world = world;
    const { sim, random } = world;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    const machine = scripts === undefined ? correctMachine : () => machineWithScripts(scripts);
    const bug = Object.entries(bugs).find(([name]) => world.hasBug(name))?.[1];
    const options = drawRaftOptions(random, false);
    this.#options = bug === undefined ? withSleep(options, world) : options;
    const often = random.pick([300, 2000] as const);
    const maxRaftState = random.pick([-1, often, 20_000] as const);
    this.#rsm = {
      epochMicros: EPOCH_MICROS,
      maxRaftState: bug?.needsSnapshots === true ? often : maxRaftState,
      sessionTtlMicros: random.pick([3, 3600] as const) * SECOND,
    };
    this.#plan = { ...this.#randomPlan(), hasScripts: scripts !== undefined };
    const initial = simpleConfiguration({ voters: this.#names, learners: [] });
    this.#raft = new RaftChecker(sim, { names: this.#names, initial, stateIn });
    this.#redis = new RedisChecker(
      sim,
      this.#rsm.sessionTtlMicros,
      bug?.isCommon === true ? bug.machine({ clock: () => 0 }) : machine(),
    );
    this.#clientChecks = new ClientCheckers(sim, this.#redis);
    sim.mark(JSON.stringify({ ...this.#options, ...this.#rsm, ...this.#plan }));
    this.#wallClocks = new WallClocks(sim, this.#names, hasWrongClocks(sim, bug));
    this.#spawn(bug?.machine ?? machine);
  }

  run(): ScenarioRun {
    const minority = Math.floor((this.#names.length - 1) / 2);
    return {
      faults: {
        actors: this.#names,
        network: [...this.#names, ...this.#clients.map(({ name }) => name)],
        expendable: this.#options.preVote ? this.#names.slice(0, minority) : [],
      },
      heal: (lost) => this.#heal(lost),
      livenessMicros: RECOVERY_TIMEOUTS * this.#options.electionMaxMicros + 65 * SECOND,
      isDone: () => this.#isDone(),
      describe: () => this.#describe(),
      check: () => this.#finalCheck(),
      counters: () => ({
        'redis.entries': this.#redis.length,
        'redis.done': this.#clients.reduce((sum, { done }) => sum + done, 0),
      }),
      histories: () => this.#histories(),
    };
  }

  #randomPlan(): Omit<RedisPlan, 'hasScripts'> {
    const { random } = this.#world;
    return {
      slots: random.pick([1, 2, 4] as const),
      thinkMicros: random.pick([20, 100, 300] as const) * MILLI,
      keys: random.pick([1, 2, 5] as const),
      requestMicros: random.pick([100, 500, 2000] as const) * MILLI,
      timeoutMicros: random.pick([0, 1, 5] as const) * SECOND,
      ttlMillis: random.pick([100, 500, 2000] as const),
    };
  }

  #spawn(machine: (typeof CORRECT_PARTS)['machine']): void {
    const { sim, random } = this.#world;
    const sometimes = (what: string): void => sim.sometimes(what);
    const checkers = { raft: this.#raft, kv: this.#redis, sometimes };
    const clockOf = (name: string): number => sim.actor(name).clock.now();
    const parts = { ...CORRECT_PARTS, machine };
    const wakes = new WakeSource(sim, this.#options);
    const ports = wakes.connect(replicaPorts(checkers, this.#rsm, parts, clockOf, this.#wallClocks));
    const configuration = simpleConfiguration({ voters: this.#names, learners: [] });
    const input: RsmSpawnInput = { options: this.#options, configuration, rsm: this.#rsm };
    for (const name of this.#names) {
      const watched: typeof ports = (context) => {
        const made = ports(context);
        this.#services.set(name, made['service'] as WatchedRsm);
        return made;
      };
      const observe = this.#raft.observerOf(name);
      sim.spawn(name, { definition: rsmActor }, { input, ports: watched, observe });
      this.#raft.watchDisk(name);
    }
    const { sessionTtlMicros } = this.#rsm;
    for (let at = random.uniform(2, 4); at > 0; at--) {
      const settings = { nodes: random.shuffle(this.#names), ...CLIENT_PAUSES, sessionTtlMicros };
      const world = { sim, clientChecks: this.#clientChecks, settings };
      this.#clients.push(new RedisSimClient(`c${at}`, world, this.#plan));
    }
  }

  #heal(lost: readonly string[]): void {
    this.#lost = new Set(lost);
    this.#wallClocks.stop();
    for (const client of this.#clients) {
      client.stop();
      client.sendFinalRequests();
    }
  }

  #live(): readonly string[] {
    return this.#names.filter((name) => !this.#lost.has(name));
  }

  /** Everybody is answered, nobody waits, and all replicas have applied the same (L4, L12). */
  #isDone(): boolean {
    if (this.#clients.some(({ pendingCount }) => pendingCount > 0)) return false;
    const live = this.#live();
    const contexts = live.map((name) => this.#world.sim.state<RaftSnapshot>(name)?.context);
    const leader = contexts.find((it) => it?.leader != null);
    if (leader === undefined || leader.commitIndex < leader.log.lastIndex) return false;
    return live.every((name) => {
      const service = this.#services.get(name);
      return service?.waiterCount === 0 && service.replicated.lastApplied === leader.commitIndex;
    });
  }

  #describe(): string {
    const nodes = this.#live().map((name) => {
      const context = this.#world.sim.state<RaftSnapshot>(name)?.context;
      const waiting = this.#services.get(name)?.waiterCount;
      const at = `${context?.commitIndex}/${context?.log.lastIndex}`;
      return `${name} ${at} of ${context?.leaderId}, ${waiting} wait`;
    });
    return [...nodes, ...this.#clients.map((it) => `${it.name} ${it.pendingCount} open`)].join(', ');
  }

  /** Equal logs are equal states (S19); nothing took effect twice (S15). */
  #finalCheck(): string | undefined {
    for (const name of this.#live()) this.#services.get(name)?.checkState();
    return this.#clientChecks.checkCounter() ?? checkHistories(this.#histories());
  }

  #histories(): Readonly<Record<'kv' | 'versioned-kv', readonly HistoryOperation[]>> {
    const of = (model: 'kv' | 'versioned-kv') => {
      return this.#clients.flatMap(({ histories }) => histories[model]);
    };
    return { kv: of('kv'), 'versioned-kv': of('versioned-kv') };
  }
}
