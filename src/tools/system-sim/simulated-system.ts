/** One run of a user's system in the simulator: its actors, their stubs, and the user's checks. */
import type { AnyMachineSnapshot, AnyStateNode } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import type { Address } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import { Supervisor } from '../../runtime/host/supervision.js';
import type { Prng } from '../../runtime/random/prng.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { nodesOf } from '../../services/durable/xstate/internals.js';
import type { SystemNames } from '../../services/system/addresses.js';
import type {
  CheckTools,
  FamilyTools,
  SystemActor,
  SystemDefinition,
} from '../../services/system/define.js';
import type { PartitionHost } from '../../services/system/host.js';
import { machineBinding } from '../../services/system/machine-actor.js';
import { decodeMemberRecord } from '../../services/system/member-log.js';
import { RESTORED } from '../../services/system/messages.js';
import { partitionBinding } from '../../services/system/partition.js';
import { keyOf } from '../../services/system/peers.js';
import { copiedData } from '../../services/system/plain-data.js';
import { decodeRecord } from '../../services/system/records.js';
import type { Effect } from '../../services/system/stepper.js';
import { loadMembers } from '../../services/system/stored-members.js';
import { fakeGlobals } from '../replicated-sim/fake-globals.js';
import { runCheck } from '../sim/run-check.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import type { Simulation } from '../sim/simulation.js';
import { actorOf, laneOf, simulatedNames, specsOf } from './families.js';
import type { FaultHooks } from './fault-hooks.js';
import { narrateLosses } from './story.js';
import { Stubs } from './stubs.js';
import { causeText, stateText, valueText } from './words.js';

/** `Date.now()` at the start of each run. A round number, so that times are easy to read. */
const EPOCH_MS = 1_900_000_000_000;
/** The start of the name of each counter that says whether a run has reached a state. */
export const REACHED = 'reached: ';
/** Counts the passes with a result such as undefined, which a `?.` may have given by mistake. */
export const FALSY_PASS = 'eventually: falsy result';

export interface RunParts {
  readonly faults?: FaultHooks;
  /** Returns the file and line of the user's code in a stack trace. */
  readonly locate?: ((stack: string) => string | undefined) | undefined;
}

export class SimulatedSystem {
  readonly #sim: Simulation;
  readonly #system: SystemDefinition;
  readonly #specs: ReadonlyMap<string, SystemActor>;
  readonly #names: SystemNames;
  readonly #parts: RunParts;
  readonly #tools: CheckTools & FamilyTools;
  readonly #stubs: Stubs;
  readonly #withGlobals: ReturnType<typeof fakeGlobals>;
  /** What the checks see: a persistent actor's synced state, and a dead actor's last one. */
  readonly #snapshots = new Map<Address, AnyMachineSnapshot>();
  /** The same for the members of each family, by key. */
  readonly #members = new Map<string, Map<string, AnyMachineSnapshot>>();
  /** The actors whose stored state may yet change by the restart event or an overdue timer. */
  readonly #recovering = new Set<Address>();
  readonly #reached = new Set<AnyStateNode>();
  #hasStarted = false;

  constructor(sim: Simulation, system: SystemDefinition, parts: RunParts) {
    this.#sim = sim;
    this.#system = system;
    this.#specs = specsOf(system);
    this.#names = simulatedNames(system);
    this.#parts = parts;
    this.#withGlobals = this.#globalsOf(sim.stream('checks'));
    const memory = this.#withGlobals(system.memory ?? (() => ({})));
    for (const family of this.#names.families) this.#members.set(family, new Map());
    this.#tools = {
      memory,
      isDown: (name) => !sim.actor(actorOf(name)).isAlive || this.#recovering.has(name),
      families: Object.fromEntries(this.#members),
    };
    this.#stubs = new Stubs({
      sim,
      system,
      memory,
      faults: parts.faults,
      globalsOf: (random) => this.#globalsOf(random),
      errorText: (error) => this.#errorText(error),
      violate: (problem) => this.violate('exception', problem),
      // The stub may have changed the memory.
      onRun: () => this.#checkInvariant(),
    });
    if (this.#members.size > 0) sim.splitLinks(laneOf);
    for (const [name, spec] of this.#specs) this.#spawn(name, spec);
    this.#hasStarted = true;
    this.#checkInvariant();
  }

  /** Returns the problem, or undefined if the check passes or the module has no such check. */
  check(name: 'invariant' | 'eventually'): string | undefined {
    const check = this.#system[name];
    if (check === undefined) return undefined;
    const actors = Object.fromEntries(this.#snapshots);
    return runCheck(name, () => {
      try {
        const result = this.#withGlobals(() => check(actors, this.#tools));
        if (name === 'eventually' && !result && result !== false) this.#sim.sometimes(FALSY_PASS);
        return result;
      } catch (error) {
        return `${name} threw: ${this.#errorText(error)}`;
      }
    });
  }

  violate(name: string, problem: string): void {
    if (this.#sim.violations.length > 0) return;
    // A second run that does not fail must have another hash, even if its messages are the same.
    this.#sim.kernel.hash.foldString(name);
    this.#sim.violate(name, problem);
  }

  /** Has a 1 for each state that an actor has reached, and a 0 for each other state. */
  reachedStates(): Record<string, number> {
    const counters: Record<string, number> = {};
    const actors = [...this.#specs];
    for (const machine of new Set(actors.map(([, it]) => it.machine))) {
      const names = actors.filter(([, it]) => it.machine === machine).map(([name]) => name);
      for (const state of nodesOf(machine).values()) {
        if (state.type === 'history' || state.parent === undefined) continue;
        const name = `${state.path.join('.')} (${names.join(', ')})`;
        counters[REACHED + name] = Number(this.#reached.has(state));
      }
    }
    return counters;
  }

  #spawn(name: Address, spec: SystemActor): void {
    const { machine, persist } = spec;
    const isFamily = this.#members.has(name);
    const noteLosses = narrateLosses(this.#sim, name, spec);
    const onStep = (instance: Address, step: Observation): void => {
      noteLosses(instance, step);
      this.#noteStates(step);
      // A crash before the first sync would repeat the first step, so the search injects none.
      if (!persist || !this.#hasStarted) this.#show(instance, step.after as AnyMachineSnapshot);
      this.#parts.faults?.onStep(name, step);
    };
    const hostOf = (context: unknown) => this.#hostOf(spec, context as SimPortContext, onStep);
    const binding: ActorBinding = isFamily
      ? partitionBinding(spec, hostOf, (records) => loadMembers(name, spec, records))
      : machineBinding(spec, hostOf);
    const observe = (step: Observation): void => (isFamily ? undefined : onStep(name, step));
    // With one input in each turn, each step of a persistent actor has a record of its own.
    const { disk } = this.#sim.spawn(name, binding, { observe, turnInputsMax: 1 });
    disk.watch((bytes) => {
      const [instance, record] = isFamily ? decodeMemberRecord(name, bytes) : [name, bytes];
      if (record.length > 0) this.#show(instance, decodeRecord(record, machine).snapshot);
    });
  }

  #show(instance: Address, snapshot: AnyMachineSnapshot): void {
    const actor = actorOf(instance);
    const members = this.#members.get(actor);
    if (members === undefined) this.#snapshots.set(instance, snapshot);
    else members.set(keyOf(instance), snapshot);
    // Other steps may have run since this one, while it waited for the disk.
    const isStored = this.#specs.get(actor)?.persist;
    this.#checkInvariant(isStored ? { instance, snapshot } : undefined);
  }

  /** `stored` is the state that has just reached a disk, if that is the reason for the check. */
  #checkInvariant(stored?: { instance: Address; snapshot: AnyMachineSnapshot }): void {
    if (!this.#hasStarted || this.#sim.violations.length > 0) return;
    const problem = this.check('invariant');
    if (problem === undefined) return;
    if (stored !== undefined) {
      const text = `has stored ${stateText(stored.snapshot)}, which breaks the invariant`;
      this.#sim.narrate(stored.instance, text);
    }
    this.violate('invariant', problem);
  }

  #noteStates({ before, after, effects }: Observation): void {
    const last = after as AnyMachineSnapshot;
    const passed = (effects as Effect[]).flatMap((it) => ('snapshot' in it ? [it.snapshot] : []));
    // XState reports no microstep for the initial states.
    if (before === undefined) passed.push(last.machine.resolveState({ value: {}, context: {} }));
    for (const { _nodes } of [...passed, last]) for (const it of _nodes) this.#reached.add(it);
  }

  #errorText(error: unknown): string {
    const place = this.#parts.locate?.(String(Object(error).stack));
    return messageOf(error) + (place ? ` (${place})` : '');
  }

  #globalsOf(random: Prng): ReturnType<typeof fakeGlobals> {
    const unixMs = (): number => EPOCH_MS + Math.floor(this.#sim.now / 1000);
    return fakeGlobals(unixMs, () => random.uint32() / 2 ** 32);
  }

  #hostOf(
    spec: SystemActor,
    context: SimPortContext,
    onStep: (instance: Address, step: Observation) => void,
  ): PartitionHost {
    const sim = this.#sim;
    const withGlobals = this.#globalsOf(context.stream('machine'));
    const stubRandom = context.stream('stubs');
    this.#noteRestart(spec, context);
    let memberCount = 0;
    return {
      names: this.#names,
      supervisor: undefined,
      newSupervisor: () => new Supervisor(),
      countsEveryException: false,
      monotonicMs: () => sim.now / 1000,
      unixMs: () => EPOCH_MS + sim.now / 1000,
      isClosing: () => false,
      freshData: copiedData,
      log: (name, ...values) => sim.narrate(name, `logs ${values.map(valueText).join(' ')}`),
      run: (name, step, event) => {
        try {
          return withGlobals(step);
        } catch (error) {
          sim.narrate(name, `${event === undefined ? 'starts' : causeText(event)}: throws`);
          this.violate('exception', `${name}: ${this.#errorText(error)}`);
          throw error;
        }
      },
      invoke: (name, invoke, listener) => {
        return this.#stubs.start({ name, spec, context, invoke, listener, random: stubRandom });
      },
      checkLateSend: (name) => {
        if (this.#stubs.isRunning) return;
        const problem = `the actor '${name}' uses self.send() after its step`;
        throw usage(`${problem}, which a simulation cannot replay; use 'after', or an invoke`);
      },
      // The checks read the steps and the disk instead.
      publish: (name) => this.#recovering.delete(name) && this.#checkInvariant(),
      emit: () => {},
      // The exception has already failed the run.
      reportException: () => {},
      publishFailure: () => {},
      reportDrop: (message) => sim.narrate(context.name, `has ${message}`),
      open: (count) => {
        memberCount = count;
      },
      addMember: (membersMax) => memberCount < membersMax && ++memberCount > 0,
      removeMember: () => memberCount--,
      observe: (name, before, event, after, effects) => {
        const step = { now: sim.now, before, event, after, effects };
        sim.kernel.narrator?.step(name, step);
        onStep(name, step);
      },
    };
  }

  #noteRestart({ machine, persist, keepDeadlines }: SystemActor, context: SimPortContext): void {
    const { name, incarnation } = context;
    if (incarnation === 1) return;
    if (!persist) this.#members.get(name)?.clear();
    else if (!this.#members.has(name)) {
      const isHandled = [...nodesOf(machine).values()].some((it) => it.transitions.has(RESTORED));
      if (isHandled || keepDeadlines) this.#recovering.add(name);
    }
  }
}
