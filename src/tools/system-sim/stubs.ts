/** Runs the user's stubs instead of the invoked promises, callbacks and observables. */
import type { AnyActorLogic, AnyEventObject } from 'xstate';
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import { catalogOf } from '../../services/durable/xstate/internals.js';
import type {
  CallbackTools,
  SystemActor,
  SystemDefinition,
  SystemStub,
} from '../../services/system/define.js';
import type { InvokeListener, Outcome, RunningInvoke } from '../../services/system/host.js';
import type { Invoke } from '../../services/system/records.js';
import { DELAY_MICROS_MAX } from '../../services/system/stepper.js';
import { hasOnSnapshot, invokesOf, isPromise } from '../../services/system/supported.js';
import type { fakeGlobals } from '../replicated-sim/fake-globals.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import type { Simulation } from '../sim/simulation.js';
import { specsOf } from './families.js';
import type { FaultHooks } from './fault-hooks.js';
import { invokeText } from './words.js';

/** Without a fault, a stub runs within this time, and its result takes as long again. */
const STUB_MICROS_MAX = 5_000;

/** The parts of a run that its stubs need. */
interface StubRun {
  readonly sim: Simulation;
  readonly system: SystemDefinition;
  readonly memory: unknown;
  readonly faults: FaultHooks | undefined;
  globalsOf(random: Prng): ReturnType<typeof fakeGlobals>;
  errorText(error: unknown): string;
  violate(problem: string): void;
  /** Called after each call of a stub's code. */
  onRun(): void;
}

/** One invoke. `name` is the name of the actor, or the address of the member. */
interface StubCall {
  readonly name: Address;
  readonly spec: SystemActor;
  readonly context: SimPortContext;
  readonly invoke: Invoke;
  readonly listener: InvokeListener;
  readonly random: Prng;
}

/** Throws `USAGE` if an invoke has no stub. */
export function assertStubs(system: SystemDefinition): void {
  for (const { machine } of specsOf(system).values()) {
    for (const { id, src } of invokesOf(machine)) stubOf(system, { id, src: String(src) });
  }
}

function stubOf({ stubs = {} }: SystemDefinition, { id, src }: Omit<Invoke, 'input'>): SystemStub {
  const found = [id, src].find((name) => Object.hasOwn(stubs, name));
  if (found !== undefined) return stubs[found] as SystemStub;
  const name = src.startsWith('xstate.') ? id : src;
  const remedy = `add stubs: { '${name}': ({ input }) => result } to defineSystem`;
  throw usage(`the invoke '${name}' has no stub, and a simulation does no real I/O; ${remedy}`);
}

export class Stubs {
  /** Whether a stub's code is running now. */
  isRunning = false;
  readonly #run: StubRun;

  constructor(run: StubRun) {
    this.#run = run;
  }

  start(call: StubCall): RunningInvoke {
    const { spec, invoke, listener } = call;
    const publish = (context: unknown): void => {
      if (!hasOnSnapshot(spec.machine, invoke)) return;
      const snapshot = { status: 'active', context, input: invoke.input };
      listener.send({ type: `xstate.snapshot.${invoke.id}`, snapshot });
    };
    // XState reports a first snapshot, without a value, for every kind of logic.
    publish(undefined);
    const logic = catalogOf(spec.machine).get(invoke.src) as AnyActorLogic;
    return isPromise(logic) ? this.#startPromise(call) : this.#startCallback(call, publish);
  }

  /** As with real I/O, an abort or a crash may or may not prevent the effect. */
  #startPromise(call: StubCall): RunningInvoke {
    const { name, context, invoke, listener, random } = call;
    const { sim, faults } = this.#run;
    const actor = sim.actor(context.name);
    const text = invokeText(invoke);
    const later = (what: string, next: () => void): void => {
      const proceed = faults ? () => faults.onInvoke(context.name, what, next) : next;
      sim.after(random.uniform(1, STUB_MICROS_MAX), proceed);
    };
    let isAborted = false;
    later(`the start of ${text}`, () => {
      const isAbandoned = isAborted || !actor.isAlive || actor.incarnation !== context.incarnation;
      if (isAbandoned && random.bernoulli(1, 2)) return;
      sim.narrate(name, isAbandoned ? `has abandoned ${text}, but it runs` : `runs ${text}`);
      const outcome = this.#call(call, () => this.#callStub(call, this.#refusedTools(invoke)));
      if (!isAbandoned) later(`the result of ${text}`, () => listener.settle(outcome));
    });
    const stop = (): void => {
      isAborted = true;
    };
    return { isPromise: true, send: () => {}, stop };
  }

  /** The stub starts at once, as a callback does. A crash ends it without its cleanup. */
  #startCallback(call: StubCall, next: CallbackTools['next']): RunningInvoke {
    const { context, listener } = call;
    const receivers: ((event: AnyEventObject) => void)[] = [];
    const timers = new Set<() => void>();
    let cleanup: unknown;
    let isStopped = false;
    const stop = (): void => {
      if (isStopped) return;
      isStopped = true;
      for (const cancel of timers) cancel();
      if (typeof cleanup === 'function') this.#call(call, cleanup as () => void);
    };
    const end = (outcome: Outcome): void => {
      if (!isStopped) listener.settle(outcome);
      stop();
    };
    const guarded = (work: () => unknown): void => {
      const outcome = isStopped ? undefined : this.#call(call, work);
      if (outcome !== undefined && 'error' in outcome) end(outcome);
    };
    const tools: CallbackTools = {
      sendBack: (event) => isStopped || listener.send(event),
      receive: (receiver) => receivers.push(receiver),
      next: (value) => isStopped || next(value),
      complete: () => end({ output: undefined }),
      after: (ms, work) => {
        if (!(ms >= 0)) throw usage(`after() needs a number of milliseconds, not ${String(ms)}`);
        const cancel = context.after(Math.min(Math.round(ms * 1000), DELAY_MICROS_MAX), () => {
          timers.delete(cancel);
          guarded(work);
        });
        timers.add(cancel);
      },
    };
    guarded(() => {
      cleanup = this.#callStub(call, tools);
    });
    const send = (event: AnyEventObject): void => {
      for (const receiver of receivers) guarded(() => receiver(event));
    };
    return { isPromise: false, send, stop };
  }

  /** An exception alone would pass for a rejection of the promise. */
  #refusedTools({ src }: Invoke): CallbackTools {
    const refuse = (): void => {
      this.#run.violate(`'${src}' is a promise, so its stub can only return a result, or throw`);
    };
    return { sendBack: refuse, receive: refuse, after: refuse, next: refuse, complete: refuse };
  }

  #callStub({ name, invoke, random }: StubCall, more: CallbackTools): unknown {
    const { system, memory } = this.#run;
    const tools = {
      input: invoke.input,
      actor: name,
      memory,
      random: () => random.uint32() / 2 ** 32,
    };
    const output = stubOf(system, invoke)({ ...tools, ...more });
    if (output instanceof Promise) {
      output.catch(() => {});
      this.#run.violate(`the stub of '${invoke.src}' is async; return its result directly`);
    }
    return output;
  }

  /** Runs a part of the user's stub, with the simulated clock and randomness. */
  #call({ name, random }: StubCall, work: () => unknown): Outcome {
    const wasRunning = this.isRunning;
    this.isRunning = true;
    try {
      return { output: this.#run.globalsOf(random)(work) };
    } catch (error) {
      this.#run.sim.narrate(name, `has a stub that throws: ${this.#run.errorText(error)}`);
      return { error };
    } finally {
      this.isRunning = wasRunning;
      this.#run.onRun();
    }
  }
}
