/** The simulated fixture for a Raft in Go: its servers and disks, the service and the checker. */
import { isAnswer } from '../../../../actors/message-kinds.js';
import type { Micros } from '../../../../actors/ports.js';
import { type Prng, stream } from '../../../runtime/random/prng.js';
import type { Simulation, Violation } from '../../sim/index.js';
import type { ProgramHost } from '../../sim/program.js';
import { type GoHooks, GoModule } from '../go/go-module.js';
import { bodyOf, watchHandlers } from '../go/go-rpc.js';
import { KINDS } from '../lab-network.js';
import type { BedOptions } from '../lab-test.js';
import { LAB_CHECK, TOOL_LIMIT, type Traffic } from '../lab-world.js';
import { CODE_ERROR } from '../own/misuse.js';
import { OWN_RAFT } from '../own/own-bed.js';
import type { StartResult } from '../own/own-server.js';
import { INITIAL_STATE, type OwnState } from '../own/own-state.js';
import type { SafetyChecker } from '../own/safety-checker.js';
import { accepted, failOnce, HOP_MICROS, labStatus, userLab } from '../own/user-lab.js';
import { type UserServerContext, UserServers } from '../own/user-servers.js';
import { decodeCommand } from '../raft/lab-service.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { RaftLabPlan } from '../raft/raft-plan.js';
import type { RaftBed, RaftUnderTest, ServerState } from '../raft/raft-test.js';
import { Pending } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import { GO_SEARCH_SHARE, type GoRaftCode, hasPauses } from './go-code.js';
import type { GoDisk } from './go-events.js';
import { GoPauses } from './go-pauses.js';
import { GoServer, type GoServerContext } from './go-server.js';
import { GoService } from './go-service.js';
import { blockedHint, blockedText, stallLines } from './go-stall.js';
import { GO_DESCRIBER, GO_STORY_DESCRIBER, outputLines } from './go-story.js';
import { SavedLogs } from './saved-logs.js';

/** The course's longest delay of a lost call, and the time in which it notices a dead server. */
const CALL_MICROS_MAX = 7_100_000;
/** Matches the checks that fail because nothing happens. */
const STALL = /no leader|no agreement|have committed|not finished|in a deadlock/;
const NO_BYTES = new Uint8Array();

export function goRaft(code: GoRaftCode, hooks?: GoHooks): RaftUnderTest {
  const module = new GoModule(code.program, hooks);
  const beds = new WeakMap<Simulation, GoBed>();
  return {
    prefix: OWN_RAFT,
    bugs: {},
    describer: GO_DESCRIBER,
    storyDescriber: GO_STORY_DESCRIBER,
    tests: code.tester.tests,
    searchShare: GO_SEARCH_SHARE,
    repliesOnce: true,
    start: (world, plan, options) => {
      const bed = new GoBed({ ...code, module }, world, plan, options);
      beds.set(world.sim, bed);
      return bed;
    },
    diagnose: (sim, violation) => beds.get(sim)?.diagnose(violation) ?? [],
  };
}

interface LoadedCode extends GoRaftCode {
  readonly module: GoModule;
}

class GoBed implements RaftBed {
  readonly lab: RaftLab;
  readonly pauses: GoPauses | undefined;
  readonly #sim: Simulation;
  readonly #code: LoadedCode;
  readonly #plan: RaftLabPlan;
  readonly #service: GoService;
  readonly #checker: SafetyChecker | undefined;
  readonly #servers: UserServers<GoServer, GoDisk>;
  readonly #logs = new SavedLogs();
  /** A function that ends each of the tester's calls in flight, and the server of that call. */
  readonly #pending = new Map<() => void, string>();
  /** The first complaint that the user's `labgob` has printed. */
  #gobWarning: string | undefined;

  constructor(code: LoadedCode, world: SimWorld, plan: RaftLabPlan, options: BedOptions) {
    this.#sim = world.sim;
    this.#code = code;
    this.#plan = plan;
    this.#servers = new UserServers(world.sim);
    if (plan.isSearch && hasPauses(Number(world.sim.kernel.seed)))
      this.pauses = new GoPauses(world.sim);
    const { lab, checker, votes } = userLab(world, plan, options, {
      traffic: this.#countTraffic(world.traffic),
      kill: (name) => {
        const killed = world.kill(name);
        this.#abandonCalls(name);
        return killed;
      },
      propose: (name, command) => this.#call(name, [command], ([it]) => accepted(it)),
      proposeBurst: (name, commands) => {
        return this.#call(name, commands, (all) => commands.map((_, at) => accepted(all[at])));
      },
      status: (name) => this.#call(name, [], ([it]) => labStatus(it)),
      savedBytes: (name) => this.#servers.disks.get(name)?.state.length ?? 0,
      indexOf: (_, at) => at,
    });
    lab.hasWideCommands = true;
    this.lab = lab;
    this.#checker = checker;
    this.#service = new GoService(lab, code.tester, plan.snapshotEvery ?? 0, checker);
    world.failureHint = (reason) => {
      return this.#service.noOpHint(reason) + blockedHint(this.#running(), this.#sim.now);
    };
    if (!plan.isSearch) watchHandlers(world.sim);
    const emptyDisk = { state: NO_BYTES, snapshot: NO_BYTES };
    this.#servers.spawn(lab.names, emptyDisk, votes, (...start) => this.#boot(...start));
  }

  /** A server whose `GetState` has been blocked for long does not count as a leader. */
  stateOf(server: number): ServerState | undefined {
    const name = this.lab.name(server);
    const state = this.#servers.stateOf(name);
    const program = this.#servers.latest.get(name);
    if (state === undefined || program === undefined) return state;
    if (program.blockedSince === undefined && !program.hasPause) return state;
    const isLeader = state.isLeader && blockedText(program, this.#sim.now) === undefined;
    return { term: state.term, isLeader, isStale: true };
  }

  diagnose({ invariant, detail }: Violation): string[] {
    const isStall = invariant === 'liveness' || (invariant === LAB_CHECK && STALL.test(detail));
    return [
      ...(this.#gobWarning === undefined ? [] : [`Your labgob printed: ${this.#gobWarning}`]),
      ...(isStall ? stallLines(this.#running(), this.#sim.now) : []),
    ];
  }

  #running(): [string, GoServer][] {
    return [...this.#servers.latest].filter(([name]) => this.#sim.actor(name).isAlive);
  }

  #boot(server: number, host: ProgramHost, context: UserServerContext<GoDisk>): GoServer {
    const { name, disk } = context;
    const { module, tester } = this.#code;
    this.#abandonCalls(name);
    this.#service.restart(server, disk.snapshot);
    return new GoServer(host, {
      ...context,
      kinds: KINDS,
      module,
      pauses: this.pauses,
      logs: this.#logs,
      appliedIndex: () => this.lab.appliedAt(server),
      settings: { ...tester, snapshotEvery: this.#plan.snapshotEvery ?? 0 },
      random: stream(host.random.uint32(), 'go'),
      ...this.#lossPolicy(name, stream(host.random.uint32(), 'calls')),
      fail: (detail, { isLimit }) => failOnce(this.#sim, isLimit ? TOOL_LIMIT : CODE_ERROR, detail),
      printed: (text) => {
        if (text.startsWith('labgob ')) this.#gobWarning ??= outputLines(text)[0];
      },
      stepped: this.#stepChecker(context),
      serve: (effect) => this.#service.handle(server, effect),
    });
  }

  /**
   * The course's network reports a lost reply at once, and the search could then never deliver it
   * late. In the search, a call therefore stays open for a random time.
   */
  #lossPolicy(name: string, random: Prng): Pick<GoServerContext, 'ignoresLoss' | 'callTimeout'> {
    if (!this.#plan.isSearch) {
      // The playground also has other links than the course's, and they report no loss.
      const callTimeout = (to: string) =>
        this.#sim.network.link(name, to).lab ? undefined : CALL_MICROS_MAX;
      return { ignoresLoss: false, callTimeout };
    }
    const max: Micros = random.pick([200_000, CALL_MICROS_MAX, CALL_MICROS_MAX]);
    return { ignoresLoss: true, callTimeout: () => random.uniform(100_000, max) };
  }

  /** The checker gets only answers that `GetState` and `Start` have given without waiting. */
  #stepChecker({ name, votes }: UserServerContext<GoDisk>): GoServerContext['stepped'] {
    let known: OwnState = INITIAL_STATE;
    return (state, started) => {
      const hasPause = this.#servers.latest.get(name)?.hasPause;
      // A leader with atomic fields may pause between storing a newer term and stepping down.
      const isTorn = hasPause && known.isLeader && state?.isLeader && state.term > known.term;
      if (state === undefined || isTorn) return this.#checker?.stateUnknown(name);
      this.#checker?.stepped(name, { kind: 'other', text: '' }, known, state);
      if (!hasPause) votes?.stepped(name, state);
      known = state;
      for (const result of started) {
        if (state.isLeader && result.isLeader && result.term === state.term)
          this.#checker?.started(name, result, state);
      }
      if (hasPause) this.#checker?.stateUnknown(name);
    };
  }

  /** Calls `Start` for each command, or `GetState` if there is none. A crash ends the answers. */
  #call<T>(name: string, encoded: readonly Uint8Array[], convert: (answers: StartResult[]) => T) {
    const { kernel } = this.#sim;
    const commands = encoded.map(decodeCommand);
    const answers: StartResult[] = [];
    const result = new Pending<T>();
    const end = (): void => {
      // The script must not continue in the middle of the server's step.
      if (this.#pending.delete(end)) kernel.after(0, () => result.settle(convert(answers)));
    };
    const answer = (it: StartResult): void => {
      if (answers.push(it) >= commands.length) end();
    };
    this.#pending.set(end, name);
    if (!this.#sim.actor(name).isAlive) end();
    else if (commands.length === 0)
      this.#servers.latest.get(name)?.post({ kind: 'getState', answer });
    else {
      for (const command of commands) this.#service.submitted.add(command);
      const delay = this.#plan.isSearch ? HOP_MICROS : 0;
      this.#servers.callAfter(delay, name, (it) => it.post({ kind: 'start', commands, answer }));
    }
    return result;
  }

  #abandonCalls(name: string): void {
    for (const [end, to] of this.#pending) if (to === name) end();
  }

  /** The course counts the gob of each request that is sent, and of each reply that arrives. */
  #countTraffic({ callsInto }: Traffic): Traffic {
    let bytes = 0;
    this.#sim.watchSends(({ kind, payload }) => {
      if (!isAnswer(kind)) bytes += bodyOf(payload).length;
    });
    this.#sim.watchArrivals(({ kind, payload }) => {
      if (isAnswer(kind)) bytes += bodyOf(payload).length;
    });
    return { callsInto, bytes: () => bytes };
  }
}
