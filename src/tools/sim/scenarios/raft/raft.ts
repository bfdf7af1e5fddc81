/**
 * Scenario `raft`: one to seven nodes under random and targeted faults. Clients propose and read,
 * and an operator transfers leadership and changes the membership. Raft's safety properties are
 * checked after each step. After the faults stop, a stable leader must emerge and all logs must
 * converge.
 */
import { NO_MEMBERS, simpleConfiguration } from '../../../../../machines/raft/configuration.js';
import { roleOf } from '../../../../../machines/raft/invariants.js';
import { stream } from '../../../../runtime/random/prng.js';
import type { FaultTargets, Scenario, ScenarioRun, World } from '../../scenario.js';
import { Ground, playRound } from '../fuzzer.js';
import { injectedBugs } from '../injected-bugs.js';
import { RAFT_BUGS, raftDefinition } from './bugs/index.js';
import { SLEEP_BUGS } from './bugs/sleeping.js';
import { RaftChecker } from './checker.js';
import { RaftClient, RaftOperator } from './clients.js';
import { FaultScriptRun } from './fault-scripts.js';
import { MAILBOX_FUZZER } from './fuzzers/mailbox.js';
import { NODE_FUZZER } from './fuzzers/node.js';
import { HintSource } from './hints.js';
import { drawLosses, type Losses } from './losses.js';
import { Noise } from './noise.js';
import { drawPlan, NODES_MAX, type RaftPlan } from './plan.js';
import { RARE_STATES } from './rare-states.js';
import { Recovery } from './recovery.js';
import { slowSomeDisks, withReserve } from './reserve.js';
import { hashService, wholeStateIn } from './service.js';
import { checkedNode } from './shell/checked-node.js';
import { SLEEP_STATES, WakeSource, withSleep } from './sleep.js';
import { StaleMessages } from './stale-messages.js';
import { type Step, TargetedFaults } from './targeted-faults.js';
import { RaftVisitor } from './visitor.js';
import { withConditions } from './worlds.js';

export const raftScenario: Scenario = raftScenarioWith((world) => {
  // Some states of a node come about once in thousands of clusters; a drill has them often.
  const ground = new Ground(stream(world.sim.kernel.seed, 'raft.drill'), undefined);
  for (const row of [NODE_FUZZER, MAILBOX_FUZZER]) playRound(world.sim, ground, row);
  const drawn = withReserve(drawPlan(world.random, world.nodes), world.sim);
  const plan = withIdleTime(withFailover(withConditions(drawn, world), world), world);
  const under = RAFT_BUGS[bugOf(world) ?? '']?.under;
  return under === undefined ? plan : { ...plan, options: { ...plan.options, ...under } };
});

/** Half of the seeds get failure hints, and a quarter use uniformly random timeouts. */
function withFailover(plan: RaftPlan, { sim, isCalm }: World): RaftPlan {
  const random = sim.stream('plan.failover');
  const hasHints = random.chance(1, 2) && isCalm !== true;
  const staggeredElections = random.chance(3, 4);
  return { ...plan, hasHints, options: { ...plan.options, staggeredElections } };
}

/** Where groups sleep, clients pause for longer. Only the bugs about sleep run with it. */
function withIdleTime(plan: RaftPlan, world: World): RaftPlan {
  const bug = bugOf(world);
  if (bug !== undefined && !(bug in SLEEP_BUGS)) return plan;
  const options = withSleep(plan.options, world, bug !== undefined);
  if (options.sleepMicros === 0) return plan;
  const paceMicros = Math.max(plan.load.paceMicros, 2 * options.electionMinMicros);
  return { ...plan, options, load: { ...plan.load, paceMicros } };
}

/** The bug that is switched on. */
function bugOf(world: World): string | undefined {
  return Object.keys(RAFT_BUGS).find((name) => world.hasBug(name));
}

/** The scenario with another plan than the seed's own: for benchmarks and tests. */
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
  #recovery: Recovery | undefined;
  #visitor: RaftVisitor | undefined;

  constructor(world: World, plan: RaftPlan) {
    const { sim, random } = world;
    this.#world = world;
    this.#plan = plan;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    const members = this.#names.slice(0, plan.members);
    const configuration = simpleConfiguration({ voters: members, learners: [] });
    sim.mark(JSON.stringify(plan));
    this.#losses = drawLosses(sim, plan, this.#names);
    const { severed, expendable, doomed, spared } = this.#losses;
    if (severed !== undefined) sim.sever(...severed);
    const watched = { names: this.#names, initial: configuration, stateIn: wholeStateIn };
    this.#checker = new RaftChecker(sim, watched);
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
    for (const name of this.#names) {
      this.#spawn(name, members.includes(name) ? configuration : NO_MEMBERS, bug);
    }
    if (plan.options.reserveMicros > 0) slowSomeDisks(sim, this.#names);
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
    };
    return {
      faults,
      heal: (lost) => this.#heal(lost),
      livenessMicros: Recovery.limitMicros(this.#plan),
      isDone: () => this.#recovery?.isDone() === true,
      describe: () => this.#recovery?.describe() ?? '',
      check: () => this.#recovery?.finalCheck(),
      counters: () => this.#counters(),
      ask: (request) => {
        // Nobody has its name in a run where nobody asks.
        this.#visitor ??= new RaftVisitor(this.#world.sim, this.#checker);
        this.#visitor.ask(request);
      },
    };
  }

  #spawn(name: string, configuration: typeof NO_MEMBERS, bug: string | undefined): void {
    const { sim } = this.#world;
    const { options, service } = this.#plan;
    const { definition, files } = raftDefinition(bug);
    sim.spawn(
      name,
      { definition: checkedNode(definition, this.#checker, name) },
      {
        input: { options, configuration },
        ports: this.#wakes.connect(this.#hints.connect(hashService(this.#checker, service))),
        observe: this.#checker.observerOf(name, (step) => this.#observe(step)),
        ...(files && { files }),
        meter: RAFT_BUGS[bug ?? '']?.meter,
      },
    );
    this.#checker.watchDisk(name);
  }

  #observe(step: Step): void {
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
    const { membership } = this.#plan.load;
    this.#checker.rare.forGood(lost.length, membership, severed !== undefined);
    this.#recovery = new Recovery({
      sim: this.#world.sim,
      checker: this.#checker,
      plan: this.#plan,
      clients: this.#clients,
      operator: this.#operator,
      live: this.#names.filter((name) => !lost.includes(name)),
      severed,
    });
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
