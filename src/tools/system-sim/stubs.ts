/** Runs the user's stubs instead of the invoked promises, callbacks and observables. */
import type { AnyActorLogic, AnyEventObject } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import { catalogOf } from '../../runtime/xstate/internals.js';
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
import type { SimPortContext } from '../sim/sim-ports.js';
import { isCode } from './coverage.js';
import { specsOf } from './families.js';
import type { FaultHooks } from './fault-hooks.js';
import type { SystemRun } from './system-run.js';
import { invokeText } from './words.js';

/** Without a fault, a stub runs within this time, and its result takes as long again. */
export const STUB_MICROS_MAX = 5_000;

interface StubParts {
  readonly memory: unknown;
  readonly faults: FaultHooks | undefined;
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
    for (const { id, src } of invokesOf(machine)) {
      if (stubNameOf(system, { id, src: String(src) }) !== undefined) continue;
      const logic = catalogOf(machine).get(String(src)) as AnyActorLogic;
      const example = isPromise(logic) ? '({ input }) => result' : '({ sendBack, after }) => {}';
      const name = String(src).startsWith('xstate.') ? id : src;
      const remedy = `add stubs: { '${name}': ${example} } to defineSystem`;
      throw usage(`the invoke '${name}' has no stub, and a simulation does no real I/O; ${remedy}`);
    }
  }
}

export function stubNameOf(
  { stubs = {} }: SystemDefinition,
  { id, src }: Omit<Invoke, 'input'>,
): string | undefined {
  return [id, src].find((name) => Object.hasOwn(stubs, name));
}

export class Stubs {
  /** Whether a stub's code is running now. */
  isRunning = false;
  readonly #run: SystemRun;
  readonly #parts: StubParts;

  constructor(run: SystemRun, parts: StubParts) {
    this.#run = run;
    this.#parts = parts;
  }

  start(call: StubCall): RunningInvoke {
    const { spec, invoke, listener } = call;
    const publish = (context: unknown): void => {
      if (!hasOnSnapshot(spec.machine, invoke)) return;
      const snapshot = { status: 'active', context: copyData(context), input: invoke.input };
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
    const { sim } = this.#run;
    const { faults } = this.#parts;
    const actor = sim.actor(context.name);
    const text = invokeText(invoke);
    // Real I/O reads its input at once, but the stub runs later.
    const input = copyData(invoke.input);
    let isAborted = false;
    const isAbandoned = (): boolean => {
      return isAborted || !actor.isAlive || actor.incarnation !== context.incarnation;
    };
    const later = (what: string, proceed: () => void, unheld = proceed): void => {
      if (faults?.holds?.(context.name, { what, isAbandoned, proceed })) return;
      const next = faults ? () => faults.onInvoke(context.name, what, unheld) : unheld;
      sim.after(random.uniform(1, STUB_MICROS_MAX), next);
    };
    const runStub = (): void => {
      const isIgnored = isAbandoned();
      sim.narrate(name, isIgnored ? `has abandoned ${text}, but it runs` : `runs ${text}`);
      const outcome = this.#call(call, () => {
        const output = this.#callStub(call, { input, ...this.#refusedTools(invoke) });
        return copyData(output);
      });
      if (!isIgnored) later(`the result of ${text}`, () => listener.settle(outcome));
    };
    later(`the start of ${text}`, runStub, () => {
      if (!isAbandoned() || !random.bernoulli(1, 2)) runStub();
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
      sendBack: (event) => isStopped || listener.send(copyData(event)),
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
      cleanup = this.#callStub(call, { input: copyData(call.invoke.input), ...tools });
    });
    const send = (event: AnyEventObject): void => {
      for (const receiver of receivers) guarded(() => receiver(copyData(event)));
    };
    return { isPromise: false, send, stop };
  }

  /** An exception alone would pass for a rejection of the promise. */
  #refusedTools({ src }: Invoke): CallbackTools {
    const refuse = (): void => {
      this.#run.violate(
        'exception',
        `'${src}' is a promise, so its stub can only return a result, or throw`,
      );
    };
    return { sendBack: refuse, receive: refuse, after: refuse, next: refuse, complete: refuse };
  }

  #callStub({ name, invoke, random }: StubCall, more: CallbackTools & { input: unknown }): unknown {
    const { system, coverage } = this.#run;
    const { memory } = this.#parts;
    const stubName = stubNameOf(system, invoke) as string;
    const stub = system.stubs?.[stubName] as SystemStub;
    coverage.note('stub', stubName);
    const output = stub({ actor: name, memory, random: () => random.uint32() / 2 ** 32, ...more });
    // A function is a valid result, or a cleanup.
    if (typeof output === 'object' && isCode(output)) {
      coverage.note('unusedCode', `the stub '${stubName}'`);
    }
    if (output instanceof Promise) {
      output.catch(() => {});
      this.#run.violate(
        'exception',
        `the stub of '${invoke.src}' is async; return its result directly`,
      );
    }
    return output;
  }

  /** Runs a part of the user's stub, with the simulated clock and randomness. */
  #call({ name, invoke, random }: StubCall, work: () => unknown): Outcome {
    const wasRunning = this.isRunning;
    this.isRunning = true;
    try {
      const activity = `the stub '${stubNameOf(this.#run.system, invoke)}' of '${name}'`;
      return { output: this.#run.watched(activity, () => this.#run.globalsOf(random)(work)) };
    } catch (error) {
      this.#run.sim.narrate(name, `has a stub that throws: ${this.#run.errorText(error)}`);
      return { error: withCopiedFields(error) };
    } finally {
      this.isRunning = wasRunning;
      this.#parts.onRun();
    }
  }
}

/** An error keeps its identity, so its own fields are replaced by copies. */
function withCopiedFields(error: unknown): unknown {
  if (!(error instanceof Error)) return copyData(error);
  for (const key of [...Object.keys(error), 'cause']) {
    const { value } = Object.getOwnPropertyDescriptor(error, key) ?? {};
    if (typeof value === 'object') Reflect.set(error, key, copyData(value));
  }
  return error;
}
