/** The simulated fixture for a Raft in Go: its servers and disks, the service and the checker. */
import { isAnswer } from '../../../../actors/message-kinds.js';
import type { Micros } from '../../../../actors/ports.js';
import { type Prng, stream } from '../../../runtime/random/prng.js';
import type { Simulation, Violation } from '../../sim/index.js';
import type { ProgramHost } from '../../sim/program.js';
import { GoModule, type SwitchListener } from '../go/go-module.js';
import { bodyOf } from '../go/go-rpc.js';
import { LabNetwork } from '../lab-network.js';
import type { BedOptions } from '../lab-test.js';
import { LAB_CHECK, type LabWorld, STRICTER, type Traffic } from '../lab-world.js';
import type { Command } from '../own/interface.js';
import { CODE_ERROR } from '../own/misuse.js';
import { OWN_RAFT } from '../own/own-bed.js';
import type { StartResult } from '../own/own-server.js';
import { INITIAL_STATE, type OwnSnapshot, type OwnState } from '../own/own-state.js';
import { OWN_DESCRIBER } from '../own/own-story.js';
import { SafetyChecker } from '../own/safety-checker.js';
import { decodeCommand } from '../raft/lab-service.js';
import { RaftLab } from '../raft/raft-lab.js';
import { networkOf, type RaftLabPlan, serverNames } from '../raft/raft-plan.js';
import type { RaftBed, RaftUnderTest, ServerState } from '../raft/raft-test.js';
import { Pending } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import { GO_SEARCH_SHARE, type GoRaftCode } from './go-code.js';
import type { GoDisk } from './go-events.js';
import { GoServer, type GoServerContext } from './go-server.js';
import { GoService } from './go-service.js';
import { blockedHint, blockedText, stallLines } from './go-stall.js';
import { GO_STORY_DESCRIBER, outputLines } from './go-story.js';

/** The course's longest delay of a lost call, and the time in which it notices a dead server. */
const CALL_MICROS_MAX = 7_100_000;
/** The schedules of the search expect a command to arrive as late as a message would. */
const SEARCH_START_MICROS = 1000;
/** Each `persist` encodes the whole log, so a test's cost grows with the square of its length. */
const CLIENT_PAUSE_MILLIS = 50;
/** Matches the checks that fail because nothing happens. */
const STALL = /no leader|no agreement|have committed|not finished|in a deadlock/;
/** In `go test` a burst of `Start` calls outruns the other goroutines, and may share messages. */
const BURST_HINT = `. Here your goroutines run after each Start, so they never batch${STRICTER}`;
const NO_BYTES = new Uint8Array();

export function goRaft(code: GoRaftCode, onSwitch?: SwitchListener): RaftUnderTest {
  const module = new GoModule(code.program, onSwitch);
  const beds = new WeakMap<Simulation, GoBed>();
  return {
    prefix: OWN_RAFT,
    bugs: {},
    describer: OWN_DESCRIBER,
    storyDescriber: GO_STORY_DESCRIBER,
    tests: code.tester.tests,
    searchShare: GO_SEARCH_SHARE,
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
  readonly #sim: Simulation;
  readonly #code: LoadedCode;
  readonly #plan: RaftLabPlan;
  readonly #service: GoService;
  readonly #checker: SafetyChecker | undefined;
  readonly #disks = new Map<string, GoDisk>();
  /** The latest incarnation of each server. */
  readonly #servers = new Map<string, GoServer>();
  /** The tester's calls that have not returned, each with its server. */
  readonly #pending = new Map<Pending<StartResult | undefined>, string>();
  /** The first complaint that the user's `labgob` has printed. */
  #gobWarning: string | undefined;

  constructor(code: LoadedCode, world: SimWorld, plan: RaftLabPlan, options: BedOptions) {
    const names = serverNames(plan);
    this.#sim = world.sim;
    this.#code = code;
    this.#plan = plan;
    const network = new LabNetwork(world.network, networkOf(plan));
    this.lab = new RaftLab(this.#withDirectCalls(world), network, names, (_, at) => at);
    this.lab.clientPauseMillis = CLIENT_PAUSE_MILLIS;
    if (options.checksInvariants) {
      this.#checker = new SafetyChecker(this.lab.majority, (id, detail) => this.#fail(id, detail));
    }
    this.#service = new GoService(this.lab, code.tester, plan.snapshotEvery ?? 0, this.#checker);
    world.failureHint = (reason) => {
      if (/requests for \d+ commands/.test(reason)) return BURST_HINT;
      return this.#service.noOpHint(reason) + blockedHint(this.#running(), this.#sim.now);
    };
    for (const [server, name] of names.entries()) {
      this.#disks.set(name, { state: NO_BYTES, snapshot: NO_BYTES });
      world.sim.spawnProgram(name, (host) => this.#boot(server, host));
    }
  }

  /** A server whose `GetState` has been blocked for long does not count as a leader. */
  stateOf(server: number): ServerState | undefined {
    const name = this.lab.name(server);
    const state = this.#sim.state<OwnSnapshot>(name)?.ownRaft;
    const program = this.#servers.get(name);
    if (state === undefined || program?.blockedSince === undefined) return state;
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
    return [...this.#servers].filter(([name]) => this.#sim.actor(name).isAlive);
  }

  #boot(server: number, host: ProgramHost): GoServer {
    const sim = this.#sim;
    const name = this.lab.name(server);
    const disk = this.#disks.get(name) as GoDisk;
    const { module, tester } = this.#code;
    this.#abandonCalls(name);
    this.#service.restart(server, disk.snapshot);
    const program = new GoServer(host, {
      name,
      servers: this.lab.names,
      module,
      disk,
      settings: { ...tester, snapshotEvery: this.#plan.snapshotEvery ?? 0 },
      random: stream(host.random.uint32(), 'go'),
      ...this.#lossPolicy(stream(host.random.uint32(), 'calls')),
      now: () => sim.now,
      hasFailed: () => sim.violations.length > 0,
      fail: (detail) => this.#fail(CODE_ERROR, detail),
      narrate: (text) => sim.narrate(name, text),
      printed: (text) => {
        if (text.startsWith('labgob ')) this.#gobWarning ??= outputLines(text)[0];
      },
      stepped: this.#stepChecker(name),
      serve: (effect) => this.#service.handle(server, effect),
    });
    this.#servers.set(name, program);
    return program;
  }

  /**
   * The course's network reports a lost reply at once, and the search could then never deliver it
   * late. In the search, a call therefore stays open for a random time.
   */
  #lossPolicy(random: Prng): Pick<GoServerContext, 'ignoresLoss' | 'callTimeout'> {
    if (!this.#plan.variesOptions)
      return { ignoresLoss: false, callTimeout: () => CALL_MICROS_MAX };
    const max: Micros = random.pick([200_000, CALL_MICROS_MAX, CALL_MICROS_MAX]);
    return { ignoresLoss: true, callTimeout: () => random.uniform(100_000, max) };
  }

  /** The checker gets only answers that `GetState` and `Start` have given without waiting. */
  #stepChecker(name: string): GoServerContext['stepped'] {
    let known: OwnState = INITIAL_STATE;
    return (cause, state, result) => {
      if (state === undefined) return this.#checker?.stateUnknown(name);
      const isInTerm = cause.kind === 'start' && state.isLeader && result?.term === state.term;
      const step = isInTerm ? { ...cause, result } : ({ kind: 'timer', micros: 0 } as const);
      this.#checker?.stepped(name, step, known, state);
      known = state;
    };
  }

  /** Only the first failure counts, because the others follow from it. */
  #fail(invariant: string, detail: string): void {
    if (this.#sim.violations.length === 0) this.#sim.violate(invariant, detail);
  }

  #withDirectCalls(world: SimWorld): LabWorld {
    const { random, network, isExact } = world;
    return {
      random,
      network,
      isExact,
      traffic: this.#countTraffic(world.traffic),
      nowMillis: () => world.nowMillis(),
      go: (script) => world.go(script),
      fail: (reason) => this.#fail(LAB_CHECK, reason),
      recordFault: (...fault) => world.recordFault(...fault),
      start: (name) => world.start(name),
      kill: (name) => {
        const killed = world.kill(name);
        this.#abandonCalls(name);
        return killed;
      },
      propose: (name, bytes) => {
        return this.#call(name, decodeCommand(bytes), (result) => {
          return result.isLeader ? { ...result, isLeader: true } : undefined;
        });
      },
      status: (name) => {
        return this.#call(name, undefined, ({ term, isLeader }) => {
          const persistBytes = this.#disks.get(name)?.state.length ?? 0;
          return { currentTerm: term, isLeader, persistBytes };
        });
      },
    };
  }

  /** Calls `Start`, or `GetState` if there is no command. A crash gives undefined. */
  #call<T>(name: string, command: Command | undefined, convert: (result: StartResult) => T) {
    const { kernel } = this.#sim;
    const returned = new Pending<StartResult | undefined>();
    const converted = new Pending<T | undefined>();
    this.#pending.set(returned, name);
    returned.whenSettled(() => {
      this.#pending.delete(returned);
      // The script must not continue in the middle of the server's step.
      kernel.after(0, () => converted.settle(returned.value && convert(returned.value)));
    });
    const answer = (result: StartResult): void => returned.settle(result);
    const server = this.#servers.get(name);
    if (!this.#sim.actor(name).isAlive) returned.settle(undefined);
    else if (command === undefined) server?.post({ kind: 'getState', answer });
    else {
      this.#service.submitted.add(command);
      const at = kernel.now + (this.#plan.variesOptions ? SEARCH_START_MICROS : 0);
      // Equal tie keys keep simultaneous calls in order.
      kernel.at(at, () => server?.post({ kind: 'start', command, answer }), 0);
    }
    return converted;
  }

  #abandonCalls(name: string): void {
    for (const [answer, to] of [...this.#pending]) if (to === name) answer.settle(undefined);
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
