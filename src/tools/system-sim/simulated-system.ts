/** One run of a user's system in the simulator: its actors, their stubs, and the user's checks. */
import type { AnyMachineSnapshot, AnyStateMachine, AnyStateNode } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { nodesOf } from '../../services/durable/xstate/internals.js';
import type {
  CheckTools,
  SystemActor,
  SystemDefinition,
  SystemStub,
} from '../../services/system/define.js';
import {
  type MachineHost,
  machineBinding,
  type Outcome,
} from '../../services/system/machine-actor.js';
import { decodeRecord, type Invoke } from '../../services/system/records.js';
import type { Effect } from '../../services/system/stepper.js';
import { fakeGlobals } from '../replicated-sim/fake-globals.js';
import { runCheck } from '../sim/run-check.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import type { Simulation } from '../sim/simulation.js';
import { narrateLosses } from './story.js';
import { causeText, invokeText, stateText, valueText } from './words.js';

/** `Date.now()` at the start of each run. A round number, so that times are easy to read. */
const EPOCH_MS = 1_900_000_000_000;
/** Without a fault, a stub runs within this time, and its result takes as long again. */
const STUB_MICROS_MAX = 5_000;
/** The start of the name of each counter that says whether a run has reached a state. */
export const REACHED = 'reached: ';
/** Counts the passes with a result such as undefined, which a `?.` may have given by mistake. */
export const FALSY_PASS = 'eventually: falsy result';

/** The events of a run at which faults can be injected. */
export interface FaultHooks {
  /** Called after each step, before its effects. */
  onStep(actor: Address, step: Observation): void;
  /** Called before a stub runs, and before its result arrives. It may postpone `proceed`. */
  onInvoke(actor: Address, what: string, proceed: () => void): void;
}

export interface RunParts {
  readonly faults?: FaultHooks;
  /** Returns the file and line of the user's code in a stack trace. */
  readonly locate?: ((stack: string) => string | undefined) | undefined;
}

/**
 * Returns the system as the simulator runs it. Throws `USAGE` if an invoke has no stub.
 *
 * On threads, each incarnation loads the module again. Here all of them share one module, so a
 * machine must copy its initial context: an action may change that object in place.
 */
export function prepareSystem(system: SystemDefinition): SystemDefinition {
  const copies = new Map<AnyStateMachine, AnyStateMachine>();
  for (const { machine } of Object.values(system.actors)) {
    for (const { id, src } of [...nodesOf(machine).values()].flatMap((it) => it.invoke)) {
      stubOf(system, { id, src: String(src) });
    }
    const { config } = machine;
    if (typeof config.context !== 'object') continue;
    const copy = machine.provide({});
    copy.config = { ...config, context: () => copyData(config.context) };
    copies.set(machine, copy);
  }
  const actors = Object.entries(system.actors).map(([name, actor]) => {
    return [name, { ...actor, machine: copies.get(actor.machine) ?? actor.machine }];
  });
  return { ...system, actors: Object.fromEntries(actors) };
}

function stubOf({ stubs = {} }: SystemDefinition, { id, src }: Omit<Invoke, 'input'>): SystemStub {
  const found = [id, src].find((name) => Object.hasOwn(stubs, name));
  if (found !== undefined) return stubs[found] as SystemStub;
  const name = src.startsWith('xstate.') ? id : src;
  const remedy = `add stubs: { '${name}': ({ input }) => result } to defineSystem`;
  throw usage(`the invoke '${name}' has no stub, and a simulation does no real I/O; ${remedy}`);
}

export class SimulatedSystem {
  readonly #sim: Simulation;
  readonly #system: SystemDefinition;
  readonly #parts: RunParts;
  readonly #tools: CheckTools;
  readonly #withGlobals: ReturnType<typeof fakeGlobals>;
  /** What the checks see: a persistent actor's synced state, and a dead actor's last one. */
  readonly #snapshots = new Map<Address, AnyMachineSnapshot>();
  readonly #reached = new Set<AnyStateNode>();
  #hasStarted = false;

  /** `system` is a result of `prepareSystem`. */
  constructor(sim: Simulation, system: SystemDefinition, parts: RunParts) {
    this.#sim = sim;
    this.#system = system;
    this.#parts = parts;
    this.#withGlobals = this.#globalsOf(sim.stream('checks'));
    const memory = this.#withGlobals(system.memory ?? (() => ({})));
    this.#tools = { memory, isDown: (name) => !sim.actor(name).isAlive };
    for (const [name, actor] of Object.entries(system.actors)) this.#spawn(name, actor);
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
    const actors = Object.entries(this.#system.actors);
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

  #spawn(name: Address, actor: SystemActor): void {
    const binding = machineBinding(actor, (it) => this.#hostOf(actor, it as SimPortContext));
    const noteLosses = narrateLosses(this.#sim, name, actor);
    const observe = (step: Observation): void => {
      noteLosses(step);
      this.#noteStates(step);
      // A crash before the first sync would repeat the first step, so the search injects none.
      if (!actor.persist || !this.#hasStarted) this.#show(name, step.after as AnyMachineSnapshot);
      this.#parts.faults?.onStep(name, step);
    };
    // With one input in each turn, each step of a persistent actor has a record of its own.
    const { disk } = this.#sim.spawn(name, binding, { observe, turnInputsMax: 1 });
    disk.watch((record) => this.#show(name, decodeRecord(record, actor.machine).snapshot));
  }

  #show(name: Address, snapshot: AnyMachineSnapshot): void {
    this.#snapshots.set(name, snapshot);
    this.#checkInvariant(name);
  }

  /** `changed` is the actor whose state has changed, if there is one. */
  #checkInvariant(changed = ''): void {
    if (!this.#hasStarted || this.#sim.violations.length > 0) return;
    const problem = this.check('invariant');
    if (problem === undefined) return;
    const snapshot = this.#snapshots.get(changed);
    // Other steps may have run since this one, while it waited for the disk.
    if (snapshot && this.#system.actors[changed]?.persist) {
      this.#sim.narrate(changed, `has stored ${stateText(snapshot)}, which breaks the invariant`);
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

  #hostOf(actor: SystemActor, context: SimPortContext): MachineHost {
    const { name } = context;
    const withGlobals = this.#globalsOf(context.stream('machine'));
    const stubRandom = context.stream('stubs');
    return {
      server: '',
      actors: Object.keys(this.#system.actors),
      input: copyData(actor.input),
      log: (...values) => this.#sim.narrate(name, `logs ${values.map(valueText).join(' ')}`),
      run: (step, event) => {
        try {
          return withGlobals(step);
        } catch (error) {
          const cause = event === undefined ? 'starts' : causeText(event);
          this.#sim.narrate(name, `${cause}: throws`);
          this.violate('exception', `${name}: ${this.#errorText(error)}`);
          throw error;
        }
      },
      invoke: (invoke, settle) => this.#invoke(context, invoke, stubRandom, settle),
      // The checks read the steps and the disk instead.
      publish: () => {},
      emit: () => {},
    };
  }

  /** As with real I/O, an abort or a crash may or may not prevent the effect. */
  #invoke(
    { name, incarnation }: SimPortContext,
    invoke: Invoke,
    random: Prng,
    settle: (outcome: Outcome) => void,
  ): () => void {
    const { faults } = this.#parts;
    const actor = this.#sim.actor(name);
    const text = invokeText(invoke);
    const later = (what: string, next: () => void): void => {
      const proceed = faults ? () => faults.onInvoke(name, what, next) : next;
      this.#sim.after(random.uniform(1, STUB_MICROS_MAX), proceed);
    };
    let isAborted = false;
    later(`the start of ${text}`, () => {
      const isAbandoned = isAborted || !actor.isAlive || actor.incarnation !== incarnation;
      if (isAbandoned && random.bernoulli(1, 2)) return;
      this.#sim.narrate(name, isAbandoned ? `has abandoned ${text}, but it runs` : `runs ${text}`);
      const outcome = this.#runStub(name, invoke, random);
      if (!isAbandoned) later(`the result of ${text}`, () => settle(outcome));
    });
    return () => {
      isAborted = true;
    };
  }

  #runStub(actor: Address, invoke: Invoke, stream: Prng): Outcome {
    const stub = stubOf(this.#system, invoke);
    const random = (): number => stream.uint32() / 2 ** 32;
    const tools = { input: invoke.input, actor, memory: this.#tools.memory, random };
    try {
      const output = this.#globalsOf(stream)(() => stub(tools));
      if (output instanceof Promise) {
        output.catch(() => {});
        this.violate(
          'exception',
          `the stub of '${invoke.src}' is async; return its result directly`,
        );
      }
      return { output };
    } catch (error) {
      this.#sim.narrate(actor, `has a stub that throws: ${this.#errorText(error)}`);
      return { error };
    } finally {
      // The stub may have changed the memory.
      this.#checkInvariant();
    }
  }
}
