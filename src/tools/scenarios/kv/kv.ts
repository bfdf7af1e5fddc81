/**
 * Scenario `kv`: the replicated key/value store under all faults. Clients put, append, get, lock
 * and do versioned puts while replicas crash, take snapshots and change leaders. A reference model
 * executes the committed log too. After the faults stop, every client must get its reply.
 */

import { type Model, models, verify } from '../../checker/index.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { CheckedGroup } from '../raft/checked-group.js';
import type { RaftChecker } from '../raft/checker.js';
import { RaftOperator } from '../raft/clients.js';
import { isFaultFreeSeed, NO_FAULTS, withoutFaults } from '../raft/fault-free.js';
import { HintSource } from '../raft/hints.js';
import { stateIn } from '../raft/service.js';
import { withSilenceDetector } from '../raft/silence.js';
import { WakeSource, withSleepingStore } from '../raft/sleep.js';
import { TargetedFaults } from '../raft/targeted-faults.js';
import { RestoreChecker } from '../restore/checker.js';
import { kvSubject } from '../restore/subjects.js';
import { KV_BUGS, partsOf } from './bugs.js';
import { KvChecker } from './checker.js';
import { CLIENT_PAUSES, type ClientPlan, KvSimClient } from './clients.js';
import { lagging, unanswered } from './liveness.js';
import { ManualKvClient } from './manual-client.js';
import { beginsTogether, drawPlan, type KvPlan, withSchedule } from './plan.js';
import { replicaPorts, type WatchedRsm } from './replica.js';
import { replicaData } from './replica-data.js';
import { Schedules } from './schedules.js';
import { randomClockFaults, WallClocks } from './wall-clocks.js';

const SECOND = 1_000_000;
/** The store must recover within this many election timeouts after the faults stop. */
const RECOVERY_TIMEOUTS = 60;

/** `needs` is the condition that triggers the injected bug. */
type PlanOf = (world: World, needs: string | undefined) => KvPlan;

export const kvScenario: Scenario = {
  ...kvScenarioWith((world, needs) => {
    const drawn = drawPlan(world, needs);
    if (Object.keys(KV_BUGS).some((it) => world.hasBug(it)))
      return withSchedule(drawn, world, needs);
    const plan = withSilenceDetector(drawn, world);
    if (isFaultFreeSeed(world)) return withSleepingStore(withoutFaults(plan), world);
    return withSchedule(withSleepingStore(plan, world), world, needs);
  }),
  hasSmallLimits: true,
};

export function kvScenarioWith(planOf: PlanOf): Scenario {
  return {
    name: 'kv',
    description: 'The replicated key/value store under all faults, checked for linearizability.',
    defaultNodes: 5,
    ...injectedBugs(KV_BUGS),
    rareStates: [
      'kv: a clock was set by hours',
      'kv: a sleeping leader was cut off',
      'kv: a third of the batches has several commands',
      'store: a batch answered in part',
      'store: a batch executed in part, the rest was known',
      'store: numbers of a session out of order',
    ],
    start: (world) => new KvRun(world, planOf).run(),
  };
}

class KvRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #raft: RaftChecker;
  readonly #kv: KvChecker;
  readonly #plan: KvPlan;
  readonly #services = new Map<string, WatchedRsm>();
  readonly #clients: KvSimClient[] = [];
  readonly #targetedFaults: TargetedFaults | undefined;
  readonly #hints: HintSource;
  readonly #wakes: WakeSource;
  readonly #beginTogether: boolean;
  readonly #wallClocks: WallClocks;
  readonly #manualClient: ManualKvClient;
  readonly #schedules: Schedules | undefined;
  #operator: RaftOperator | undefined;
  #lost: ReadonlySet<string> = new Set();

  constructor(world: World, planOf: PlanOf) {
    this.#world = world;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    const bug = Object.keys(KV_BUGS).find((name) => world.hasBug(name));
    const needs = bug === undefined ? undefined : KV_BUGS[bug]?.needs;
    this.#plan = planOf(world, needs);
    const isIdle = this.#plan.schedule === 'idleClocks';
    const { options, rsm, load, isFaultFree } = this.#plan;
    const isLab = this.#plan.clients !== undefined;
    const usualFaults = isFaultFree || isLab ? 'none' : randomClockFaults(world.sim, bug);
    const clockFaults = needs === 'clocks' ? 'wrong' : usualFaults;
    this.#wallClocks = new WallClocks(world.sim, this.#names, isIdle ? 'scripted' : clockFaults);
    this.#beginTogether = beginsTogether(world.sim, bug);
    // These bugs must be caught by a client's stale read, without the help of Raft's checker.
    const isMuted = needs === 'leases' || needs === 'sleep';
    const group = new CheckedGroup(world.sim, {
      voters: this.#names,
      stateIn,
      isFaultFree,
      isMuted,
    });
    this.#raft = group.checker;
    this.#kv = new KvChecker(world.sim, rsm);
    world.sim.mark(JSON.stringify({ ...options, ...rsm, ...load }));
    if (needs === 'lateAnswers') this.#targetedFaults = this.#createTargetedFaults();
    this.#hints = new HintSource(world.sim);
    const hasHints = world.sim.stream('plan.failover').bernoulli(1, 2) && !isFaultFree;
    if (hasHints && !isLab && !isIdle && world.isCalm !== true)
      this.#hints.sendDuringFaults(world, options);
    this.#wakes = new WakeSource(world.sim, options);
    this.#spawn(group, bug);
    const quiet = { ...load, slots: 0 };
    this.#manualClient = new ManualKvClient({
      sim: world.sim,
      raft: this.#raft,
      makeClient: (name) => this.#addClient(name, this.#names, bug, quiet),
    });
    if (isLab || world.isCalm === true) return;
    this.#schedules = new Schedules({
      sim: world.sim,
      plan: this.#plan,
      nodes: this.#names,
      clients: this.#clients,
      probe: this.#addClient('probe', this.#names, bug, quiet),
      hints: this.#hints,
      wakes: this.#wakes,
      clocks: this.#wallClocks,
    });
  }

  run(): ScenarioRun {
    const { sim, random } = this.#world;
    if (this.#plan.hasTransfers) {
      const parts = { sim, checker: this.#raft, nodes: this.#names, random };
      const load = { transfers: true, membership: false, readsPercent: 0, commandBytes: 0 };
      this.#operator = new RaftOperator(parts, { ...load, paceMicros: SECOND });
    }
    const minority = Math.floor((this.#names.length - 1) / 2);
    return {
      faults: {
        actors: this.#names,
        network: [...this.#names, ...this.#clients.map(({ name }) => name)],
        expendable: this.#plan.options.preVote ? this.#names.slice(0, minority) : [],
        ...(this.#plan.schedule === 'idleClocks' && { classes: [] }),
        // A group sleeps only while all of its members respond.
        ...(this.#plan.schedule === 'sleep' && { classes: ['crash', 'pause', 'timers'] }),
        ...(this.#plan.isFaultFree && NO_FAULTS),
      },
      heal: (lost) => this.#heal(lost),
      livenessMicros: RECOVERY_TIMEOUTS * this.#plan.options.electionMaxMicros + 65 * SECOND,
      isDone: () => this.#unfinished() === undefined,
      describe: () => this.#unfinished() ?? '',
      check: () => this.#finalCheck(),
      counters: () => this.#counters(),
      histories: () => this.#histories(),
      data: () => replicaData(this.#services),
      ask: (request) => this.#manualClient.ask(request),
    };
  }

  #createTargetedFaults(): TargetedFaults {
    return new TargetedFaults(this.#world.sim, {
      names: ['answers hang'],
      nodes: this.#names,
      timeoutMicros: this.#plan.options.electionMaxMicros,
      lossMax: 0,
      peerOf: (name) => this.#raft.snapshotOf(name),
    });
  }

  #spawn(group: CheckedGroup, bug: string | undefined): void {
    const { sim, random } = this.#world;
    const { options, rsm } = this.#plan;
    const { parts, definition, TwinSessions } = partsOf(bug);
    const sometimes = (what: string): void => sim.sometimes(what);
    const subject = kvSubject(() => new TwinSessions(rsm.sessionTtlMicros));
    const restores = new RestoreChecker(sim, 'the store', subject);
    const checkers = { kv: this.#kv, restores, sometimes };
    const beginTogether = this.#beginTogether;
    const given = { ...parts, yieldsAtStartup: beginTogether };
    const ports = replicaPorts(sim, checkers, rsm, given, this.#wallClocks);
    group.spawn({
      definition,
      input: { options, rsm, beginTogether },
      ports: this.#hints.connect(this.#wakes.connect(ports)),
      onStart: (name, { service }) => this.#services.set(name, service as WatchedRsm),
      observe: (step) => {
        this.#targetedFaults?.observe(step);
        const old = this.#hints.latest;
        this.#hints.observe(step.name, step.after);
        if (old && old !== this.#hints.latest) this.#schedules?.leaderChanged(old.name, step.name);
      },
    });
    const count = this.#plan.clients ?? random.uniform(2, 5);
    for (let at = 1; at <= count; at++) {
      this.#addClient(`c${at}`, random.shuffle(this.#names), bug, this.#plan.load);
    }
    if (this.#plan.clients === undefined && bug === undefined) this.#clients[1]?.closeSometime();
  }

  #addClient(
    name: string,
    nodes: readonly string[],
    bug: string | undefined,
    load: ClientPlan,
  ): KvSimClient {
    const { makeClient } = partsOf(bug);
    const { sessionTtlMicros } = this.#plan.rsm;
    const settings = { nodes, ...CLIENT_PAUSES, sessionTtlMicros };
    const world = { sim: this.#world.sim, checker: this.#kv, settings, makeClient };
    const client = new KvSimClient(name, { ...world, time: this.#wallClocks.checker }, load);
    this.#clients.push(client);
    return client;
  }

  #heal(lost: readonly string[]): void {
    this.#lost = new Set(lost);
    this.#operator?.stop();
    this.#targetedFaults?.stop();
    this.#wallClocks.stop();
    this.#schedules?.stop();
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
    const live = this.#live();
    const pending = unanswered(this.#clients) ?? lagging(this.#world.sim, live, this.#services);
    if (pending !== undefined) return pending;
    const leftover = live.map((name) => this.#services.get(name)?.leftover).find(Boolean);
    return leftover && `L12: ${leftover}`;
  }

  /** Compares the replicas' final states, and checks the clients' histories. */
  #finalCheck(): string | undefined {
    for (const name of this.#live()) this.#services.get(name)?.checkState();
    return this.#kv.checkEffects() ?? this.#kv.checkTimes() ?? checkHistories(this.#histories());
  }

  #histories(): Readonly<Record<'kv' | 'versioned-kv', readonly HistoryOperation[]>> {
    const of = (model: 'kv' | 'versioned-kv') => {
      return this.#clients.flatMap(({ histories }) => histories[model]);
    };
    return { kv: of('kv'), 'versioned-kv': of('versioned-kv') };
  }

  #counters(): Readonly<Record<string, number>> {
    const { reference, length } = this.#kv;
    const { sim } = this.#world;
    if (reference.expiredCount > 0) sim.sometimes('kv: session expired');
    if (3 * reference.manyCount > reference.batchCount) {
      sim.sometimes('kv: a third of the batches has several commands');
    }
    return {
      'kv.entries': length,
      'kv.batches': reference.batchCount,
      'kv.batchesOfMany': reference.manyCount,
      'kv.done': this.#clients.reduce((sum, { done }) => sum + done, 0),
      'kv.unknown': this.#clients.reduce((sum, { unknown }) => sum + unknown, 0),
      'kv.copies': reference.repeatedCount,
      'kv.locksEnded': reference.endedCount,
      'kv.timeSaidInVain': reference.idleCount,
    };
  }
}

/** The step limit of the linearizability checker. Exceeding it fails the run. */
const CHECK_STEPS = 20_000_000;

/** Returns a violation unless both client histories are linearizable. */
export function checkHistories(
  histories: Readonly<Record<'kv' | 'versioned-kv', readonly HistoryOperation[]>>,
): string | undefined {
  for (const [name, history] of Object.entries(histories)) {
    const model = models[name as keyof typeof histories];
    const result = verify<unknown>(history, model as Model<unknown>, { steps: CHECK_STEPS });
    if (result.verdict === 'linearizable') continue;
    const keys = result.verdict === 'unknown' ? result.undecidedKeys : result.failingKeys;
    return `S14: the ${name} history of [${keys}] must be linearizable, but is ${result.verdict}`;
  }
  return undefined;
}
