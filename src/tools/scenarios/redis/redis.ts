/**
 * Scenario `redis`: Redis commands on replicas, under all faults. The replicas must behave like one
 * fault-free machine. Client histories must be linearizable, transactions atomic, numbered commands
 * executed once, and expired keys gone permanently. In half of the seeds, clients connect through
 * the production front end (`port/port-run.ts`).
 */

import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { Scripts } from '../../../services/redis/store/scripts/evaluate.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { CLIENT_PAUSES } from '../kv/clients.js';
import { checkHistories } from '../kv/kv.js';
import { lagging, unanswered } from '../kv/liveness.js';
import { drawRaftOptions, EPOCH_MICROS } from '../kv/options.js';
import { CORRECT_PARTS, replicaPorts, type WatchedRsm } from '../kv/replica.js';
import { randomClockFaults, WallClocks } from '../kv/wall-clocks.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { stateIn } from '../raft/service.js';
import { WakeSource, withSleep } from '../raft/sleep.js';
import { RestoreChecker } from '../restore/checker.js';
import {
  correctMachine,
  machineWithScripts,
  REDIS_BUGS,
  type RedisBugs,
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
/** The store must recover within this many election timeouts after the faults stop. */
const RECOVERY_TIMEOUTS = 60;

export const redisScenario: Scenario = {
  name: 'redis',
  description: 'Redis commands on replicas under all faults, checked for linearizability.',
  defaultNodes: 3,
  hasSmallLimits: true,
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
    hasSmallLimits: false,
    description: 'Redis commands and Lua scripts on replicas, under all faults.',
    ...injectedBugs(bugs),
    start: (world) => new RedisRun(world, bugs, scripts).run(),
  };
}

/** In half of the seeds, clients use the front end. In the others, they call the replicas. */
function start(world: World): ScenarioRun {
  const hasBug = ([name]: readonly [string, unknown]): boolean => world.hasBug(name);
  const bug = Object.entries(PORT_BUGS).find(hasBug)?.[1];
  const isOfMachine = Object.entries(REDIS_BUGS).some(hasBug);
  const hasPort = world.sim.stream('port').bernoulli(1, 2);
  if (bug === undefined && (isOfMachine || !hasPort)) return new RedisRun(world).run();
  return new PortRun(world, { ...CORRECT_FRONT_END, ...bug?.parts }).run();
}

class RedisRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #group: CheckedGroup;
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
    this.#options = bug === undefined ? withSleep({ options }, world) : options;
    const often = random.pick([300, 2000] as const);
    const maxRaftState = random.pick([-1, often, 20_000] as const);
    this.#rsm = {
      epochMicros: EPOCH_MICROS,
      maxRaftState: bug?.needsSnapshots === true ? often : maxRaftState,
      sessionTtlMicros: random.pick([3, 3600] as const) * SECOND,
    };
    this.#plan = { ...this.#randomPlan(), hasScripts: scripts !== undefined };
    this.#group = new CheckedGroup(sim, { voters: this.#names, stateIn });
    this.#redis = new RedisChecker(
      sim,
      this.#rsm.sessionTtlMicros,
      bug?.isCommon === true ? bug.machine({ clock: () => 0 }) : machine(),
    );
    this.#clientChecks = new ClientCheckers(sim, this.#redis);
    sim.mark(JSON.stringify({ ...this.#options, ...this.#rsm, ...this.#plan }));
    this.#wallClocks = new WallClocks(sim, this.#names, randomClockFaults(sim, bug));
    const sessions = (): Sessions => new Sessions(this.#rsm.sessionTtlMicros);
    const restores = new RestoreChecker(sim, 'the store', { machine, sessions });
    this.#spawn(bug?.machine ?? machine, restores);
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
      isDone: () => this.#unfinished() === undefined,
      describe: () => this.#unfinished() ?? '',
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

  #spawn(machine: (typeof CORRECT_PARTS)['machine'], restores: RestoreChecker): void {
    const { sim, random } = this.#world;
    const sometimes = (what: string): void => sim.sometimes(what);
    const checkers = { kv: this.#redis, restores, sometimes };
    const parts = { ...CORRECT_PARTS, machine };
    const wakes = new WakeSource(sim, this.#options);
    this.#group.spawn({
      input: { options: this.#options, rsm: this.#rsm },
      ports: wakes.connect(replicaPorts(sim, checkers, this.#rsm, parts, this.#wallClocks)),
      onStart: (name, { service }) => this.#services.set(name, service as WatchedRsm),
    });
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

  /** Describes the unfinished work, or returns undefined when the run is complete. */
  #unfinished(): string | undefined {
    return unanswered(this.#clients) ?? lagging(this.#world.sim, this.#live(), this.#services);
  }

  /** Compares the replicas' final states, and checks the clients' histories. */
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
