/**
 * Scenario `raft`: one to seven nodes under random and targeted faults. Clients propose and read,
 * and an operator transfers leadership and changes the membership. Raft's safety properties are
 * checked after each step. After the faults stop, a stable leader must emerge and all logs must
 * converge.
 */
import { roleOf } from '../../../../machines/raft/invariants.js';
import type { FaultTargets, Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { RAFT_BUGS, raftDefinition } from './bugs/index.js';
import { SLEEP_BUGS } from './bugs/sleeping.js';
import { CheckedGroup } from './checked-group.js';
import type { RaftChecker } from './checker.js';
import { RaftClient, RaftOperator } from './clients.js';
import { withConditions } from './conditions.js';
import { DiskUsage } from './disk-usage.js';
import { ElectionTimeouts } from './election-timeouts.js';
import { isFaultFreeSeed, NO_FAULTS, withoutFaults } from './fault-free.js';
import { FaultScriptRun } from './fault-scripts.js';
import { HealthyCluster } from './healthy-cluster.js';
import { HintSource } from './hints.js';
import { drawLosses, type Losses } from './losses.js';
import { Noise } from './noise.js';
import { PendingReplies } from './pending-replies.js';
import { drawPlan, NODES_MAX, type RaftPlan } from './plan.js';
import { RARE_STATES } from './rare-states.js';
import { Recovery } from './recovery.js';
import { slowSomeDisks, withReserve } from './reserve.js';
import { hashService, wholeStateIn } from './service.js';
import { withSilenceDetector } from './silence.js';
import { SLEEP_STATES, WakeSource, withSleep } from './sleep.js';
import { StaleMessages } from './stale-messages.js';
import { type Step, TargetedFaults } from './targeted-faults.js';
import { RaftVisitor } from './visitor.js';

export const raftScenario: Scenario = {
  ...raftScenarioWith((world) => {
    const drawn = withReserve(drawPlan(world.random, world.nodes), world.sim);
    const { under, caughtBy } = RAFT_BUGS[bugOf(world) ?? ''] ?? {};
    const isFaultFree = caughtBy?.includes('S55') ?? isFaultFreeSeed(world);
    const plan = withIdleTime(
      isFaultFree
        ? withoutFaults({ ...drawn, targetedFaults: [] })
        : withFailover(withConditions(drawn, world), world),
      world,
    );
    const { options } = caughtBy === undefined ? withSilenceDetector(plan, world) : plan;
    return { ...plan, options: { ...options, ...under }, checksTiming: true };
  }),
  hasSmallLimits: true,
};

/** Half of the seeds get failure hints, and a quarter use uniformly random timeouts. */
function withFailover(plan: RaftPlan, { sim, isCalm }: World): RaftPlan {
  const random = sim.stream('plan.failover');
  const hasHints = random.bernoulli(1, 2) && isCalm !== true;
  const staggeredElections = random.bernoulli(3, 4);
  return { ...plan, hasHints, options: { ...plan.options, staggeredElections } };
}

/** Where groups sleep, clients pause for longer. Only the bugs about sleep run with it. */
function withIdleTime(plan: RaftPlan, world: World): RaftPlan {
  const bug = bugOf(world);
  if (bug !== undefined && !(bug in SLEEP_BUGS)) return plan;
  const options = withSleep(plan, world, bug !== undefined);
  if (options.sleepMicros === 0) return plan;
  const paceMicros = Math.max(plan.load.paceMicros, 2 * options.electionMinMicros);
  return { ...plan, options, load: { ...plan.load, paceMicros } };
}

/** Returns the name of the injected bug, if there is one. */
function bugOf(world: World): string | undefined {
  return Object.keys(RAFT_BUGS).find((name) => world.hasBug(name));
}

/** Returns the scenario with a custom plan, for variants, benchmarks and tests. */
export function raftScenarioWith(plan: (world: World) => RaftPlan): Scenario {
  return {
    name: 'raft',
    description: 'Raft under all faults, with membership changes, transfers, reads and snapshots.',
    defaultNodes: 5,
    drawNodes: (random) => random.uniform(1, NODES_MAX),
    ...injectedBugs(RAFT_BUGS),
    rareStates: [...RARE_STATES, ...SLEEP_STATES].map((name) => `raft: ${name}`),
    start: (world) => new RaftRun(world, plan(world)).run(),
  };
}

class RaftRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #plan: RaftPlan;
  readonly #checker: RaftChecker;
  readonly #targetedFaults: TargetedFaults;
  readonly #clients: readonly RaftClient[];
  readonly #operator: RaftOperator | undefined;
  readonly #script: FaultScriptRun | undefined;
  readonly #staleMessages: StaleMessages | undefined;
  readonly #noise: Noise | undefined;
  readonly #hints: HintSource;
  readonly #wakes: WakeSource;
  readonly #losses: Losses;
  readonly #replies: PendingReplies;
  readonly #diskUsage: DiskUsage;
  readonly #timeouts: ElectionTimeouts | undefined;
  #healthy: HealthyCluster | undefined;
  #live: readonly string[] = [];
  #recovery: Recovery | undefined;
  #visitor: RaftVisitor | undefined;

  constructor(world: World, plan: RaftPlan) {
    const { sim, random } = world;
    this.#world = world;
    this.#plan = plan;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    sim.mark(JSON.stringify(plan));
    this.#losses = drawLosses(sim, plan, this.#names);
    const { severed, expendable, doomed, spared } = this.#losses;
    if (severed !== undefined) sim.sever(...severed);
    const group = new CheckedGroup(sim, {
      voters: this.#names.slice(0, plan.members),
      stateIn: wholeStateIn,
      isFaultFree: plan.isFaultFree,
    });
    this.#checker = group.checker;
    this.#replies = new PendingReplies(this.#checker);
    this.#diskUsage = new DiskUsage(this.#checker);
    if (plan.checksTiming === true) this.#timeouts = new ElectionTimeouts(this.#checker);
    this.#targetedFaults = new TargetedFaults(sim, {
      names: plan.targetedFaults,
      nodes: this.#names,
      timeoutMicros: plan.options.electionMaxMicros,
      expendable,
      lossMax: doomed,
      peerOf: (name) => this.#checker.snapshotOf(name),
    });
    if (plan.script !== undefined)
      this.#script = new FaultScriptRun(sim, plan.script, this.#targetedFaults.tools);
    if (plan.hasStaleMessages === true) this.#staleMessages = new StaleMessages(sim, this.#names);
    if (plan.isNoisy === true)
      this.#noise = new Noise(sim, this.#names, () => this.#operator?.act());
    this.#hints = new HintSource(sim);
    if (plan.hasHints === true) this.#hints.sendDuringFaults(world, plan.options);
    const bug = bugOf(world);
    const skipsFollowers = bug === 'sleeps-through-failure';
    this.#wakes = new WakeSource(sim, plan.options, { severed, skipsFollowers });
    this.#spawn(group, bug);
    if (plan.options.reserveMicros > 0 && !plan.isFaultFree) slowSomeDisks(sim, this.#names);
    const parts = { sim, checker: this.#checker, nodes: this.#names, random };
    const clients = plan.load.paceMicros === 0 ? [] : ['client-1', 'client-2'];
    this.#clients = clients.map((name) => new RaftClient(name, parts, plan.load));
    const { transfers, membership } = plan.load;
    if (transfers || membership) this.#operator = new RaftOperator(parts, plan.load, spared);
  }

  run(): ScenarioRun {
    const { expendable, max, rotten } = this.#losses;
    const { classes } = this.#plan;
    const faults: FaultTargets = {
      actors: this.#names,
      network: this.#names,
      ...(classes && { classes }),
      expendable,
      lossMax: max,
      ...(rotten > 0 && { rot: { actors: expendable, limit: rotten } }),
      restart: (name) => this.#targetedFaults.revive(name),
      doomed: () => this.#targetedFaults.doomed,
      favourite: () => this.#names.find((name) => this.#leads(name)),
      ...(this.#plan.isFaultFree && NO_FAULTS),
    };
    return {
      faults,
      heal: (lost) => this.#heal(lost),
      livenessMicros: Recovery.limitMicros(this.#plan),
      isDone: () => this.#isDone(),
      describe: () => this.#recovery?.describe() ?? '',
      counters: () => this.#counters(),
      ask: (request) => {
        // Create the endpoint on first use, so that other runs do not show it.
        this.#visitor ??= new RaftVisitor(this.#world.sim, this.#checker);
        this.#visitor.ask(request);
      },
    };
  }

  #spawn(group: CheckedGroup, bug: string | undefined): void {
    const { options, service } = this.#plan;
    const { definition, files } = raftDefinition(bug);
    group.spawn(
      {
        definition,
        input: { options },
        ports: this.#wakes.connect(this.#hints.connect(hashService(this.#checker, service))),
        observe: (step) => this.#observe(step),
        ...(files && { files }),
        meter: RAFT_BUGS[bug ?? '']?.meter,
      },
      this.#names,
    );
    for (const name of this.#names) this.#diskUsage.watch(name);
  }

  #observe(step: Step): void {
    this.#diskUsage.observe(step);
    this.#timeouts?.observe(step);
    if (this.#plan.checksTiming === true) this.#checker.contacts.checkLease(step);
    this.#targetedFaults.observe(step);
    this.#script?.observe(step);
    this.#staleMessages?.observe(step);
    this.#noise?.observe(step);
    this.#hints.observe(step.name, step.after);
  }

  #leads(name: string): boolean {
    const snapshot = this.#checker.snapshotOf(name);
    return snapshot !== undefined && roleOf(snapshot) === 'leader';
  }

  #heal(lost: readonly string[]): void {
    this.#targetedFaults.stop();
    this.#script?.stop();
    this.#staleMessages?.stop();
    this.#noise?.stop();
    this.#operator?.stop();
    for (const client of this.#clients) client.stop();
    const { severed } = this.#losses;
    this.#live = this.#names.filter((name) => !lost.includes(name));
    this.#recovery = new Recovery({
      sim: this.#world.sim,
      checker: this.#checker,
      plan: this.#plan,
      clients: this.#clients,
      operator: this.#operator,
      live: this.#live,
      replies: this.#replies,
      severed,
    });
  }

  #isDone(): boolean {
    if (this.#healthy !== undefined) return this.#healthy.isDone;
    if (this.#recovery?.isDone() !== true) return false;
    this.#recovery.checkFinalState();
    if (this.#plan.checksTiming !== true) return true;
    // Without pre-vote, or with a broken link, the leader may change at any time.
    const isStable = this.#plan.options.preVote && this.#losses.severed === undefined;
    const leader = isStable ? this.#recovery.leader() : undefined;
    this.#healthy = new HealthyCluster(this.#checker, this.#live, leader);
    return false;
  }

  #counters(): Readonly<Record<string, number>> {
    for (const client of this.#clients) client.settle();
    return {
      'raft.committed': this.#checker.committed,
      'raft.proposals': this.#clients.reduce((sum, it) => sum + it.proposals, 0),
      'raft.done': this.#clients.reduce((sum, it) => sum + it.done, 0),
    };
  }
}
