/** The services that the stubs and the checks of one simulated run share. */
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { messageOf } from '../../runtime/support/errors.js';
import { TraceHash } from '../../runtime/trace/hash.js';
import {
  type ActionInterceptor,
  withActionInterceptor,
} from '../../runtime/xstate/plain-action.js';
import type { SystemDefinition } from '../../services/system/define.js';
import type { StepperHost } from '../../services/system/stepping/stepper.js';
import type { Simulation } from '../sim/simulation.js';
import { actionStubsOf, inSandbox } from '../sim/user-steps.js';
import { simulatedGlobals, type WithGlobals } from './clock.js';
import { Coverage } from './coverage.js';
import { specsOf } from './families.js';
import { idStream } from './random-ids.js';

/** The parts of a run that only the command line supplies. */
export interface RunTools {
  /** Returns the file and line of the user's code in a stack trace. */
  readonly locate?: (stack: string) => string | undefined;
  /** Calls `work`, which is the user's code, so that another thread can report an endless loop. */
  readonly watched?: <T>(activity: string, work: () => T) => T;
  /** Receives the rejection of an action's promise. It arrives after the synchronous run. */
  readonly onRejection?: (problem: string) => void;
}

/** Returns the `reportRejection` of a host. `run` names the run, as in `seed 7`. */
export function rejectionReporter(
  { locate, onRejection }: RunTools,
  run: string,
): Pick<StepperHost, 'reportRejection'> {
  if (onRejection === undefined) return {};
  return {
    reportRejection: (name, action, error) => {
      const problem = `in ${run}, the promise of the action '${action}' of '${name}' was rejected`;
      onRejection(`${problem}: ${errorText(error, locate)}`);
    },
  };
}

/** A simulated idempotency key says whose it is, in case a story shows it. */
export function invokeKey(name: Address, count: number): string {
  return `key ${count} of ${name}`;
}

export function actionsOfSystem(system: SystemDefinition, coverage: Coverage): ActionInterceptor {
  const machines = [...specsOf(system).values()].map(({ machine }) => machine);
  return actionStubsOf(machines, system.stubs, (name) => coverage.note('stub', name));
}

export function runStep<T>(what: string, actions: ActionInterceptor, work: () => T): T {
  return withActionInterceptor(actions, () => inSandbox({ what }, work));
}

function errorText(error: unknown, locate: RunTools['locate']): string {
  const place = locate?.(String(Object(error).stack));
  return messageOf(error) + (place ? ` (${place})` : '');
}

export class SystemRun {
  readonly sim: Simulation;
  readonly system: SystemDefinition;
  readonly coverage: Coverage;
  readonly watched: NonNullable<RunTools['watched']>;
  readonly tools: RunTools;
  /** Whether the user's code has read the time. */
  hasReadClock = false;
  /** False for the module before a deploy, whose violations are ignored. */
  isChecked = true;
  /** See `SimulatedSystem.transitionHash`. */
  transitions = new TraceHash();
  /** How often each owner has called `crypto`. A restart does not reset the count. */
  #idCounts = new Map<string, number>();
  /** The same for the invokes of each actor and member. */
  #keyCounts = new Map<Address, number>();
  #childCount = 0;
  readonly #actions: ActionInterceptor;

  constructor(sim: Simulation, system: SystemDefinition, tools: RunTools) {
    this.sim = sim;
    this.system = system;
    this.coverage = new Coverage(system);
    this.watched = tools.watched ?? ((_, work) => work());
    this.tools = tools;
    this.#actions = actionsOfSystem(system, this.coverage);
  }

  /** Returns the run of the module that a deploy starts in the same simulation. */
  next(system: SystemDefinition): SystemRun {
    const next = new SystemRun(this.sim, system, this.tools);
    next.transitions = this.transitions;
    next.#idCounts = this.#idCounts;
    next.#keyCounts = this.#keyCounts;
    return next;
  }

  /** `owner` is the name of an actor or a family, or one of `ID_OWNERS`. */
  globalsOf(owner: string, random: Prng): WithGlobals {
    const { sim } = this;
    const nextId = (): Prng => {
      const count = this.#idCounts.get(owner) ?? 0;
      this.#idCounts.set(owner, count + 1);
      return idStream(sim.kernel.seed, owner, count);
    };
    const elapsedMicros = (): number => {
      this.hasReadClock = true;
      return sim.now;
    };
    return simulatedGlobals({ elapsedMicros, numbers: () => random, bytes: nextId });
  }

  newChildKey(): string {
    return String(++this.#childCount);
  }

  newInvokeKey(name: Address): string {
    const count = (this.#keyCounts.get(name) ?? 0) + 1;
    this.#keyCounts.set(name, count);
    return invokeKey(name, count);
  }

  /** Takes a step of the user's machine, with the stubs of its actions. */
  step<T>(what: string, work: () => T): T {
    return runStep(what, this.#actions, work);
  }

  errorText(error: unknown): string {
    return errorText(error, this.tools.locate);
  }

  /** `causes` are the actors or families whose states the violation depends on. Default: all. */
  violate(name: string, problem: string, causes?: readonly Address[]): void {
    const { sim } = this;
    if (sim.violations.length > 0 || !this.isChecked) return;
    if (causes !== undefined) sim.kernel.narrator?.blame?.(causes);
    // A second run that does not fail must have another hash, even if its messages are the same.
    sim.kernel.hash.foldString(name);
    sim.violate(name, problem);
  }
}
