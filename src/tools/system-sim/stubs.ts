/** Runs the user's stubs instead of the invoked promises, callbacks, observables and machines. */
import type { AnyActorLogic, AnyEventObject } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import { kindOf } from '../../runtime/xstate/internals.js';
import type { CallbackTools, SystemActor, SystemDefinition } from '../../services/system/define.js';
import type { InvokeListener, RunningInvoke } from '../../services/system/host.js';
import { logicOf } from '../../services/system/logics.js';
import { DELAY_MICROS_MAX } from '../../services/system/stepping/stepper.js';
import type { Invoke, Outcome } from '../../services/system/storage/records.js';
import { hasOnSnapshot, isPromise } from '../../services/system/supported.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import { placedMachines } from './child-machines.js';
import { isCode } from './coverage.js';
import type { FaultHooks } from './fault-hooks.js';
import { ID_OWNERS } from './random-ids.js';
import { hasStub, missingStub, outcomeOf, StubCall, type StubWorld } from './stub-call.js';
import type { SystemRun } from './system-run.js';
import { invokeText, valueText } from './words.js';

/** Without a fault, a stub runs within this time, and its result takes as long again. */
export const STUB_MICROS_MAX = 5_000;

/** Stands for an invoke that has no stub. */
export const NOT_RUNNING: RunningInvoke = { isPromise: true, send: () => {}, stop: () => {} };

interface StubParts extends Pick<StubWorld, 'pick'> {
  readonly memory: unknown;
  readonly faults: FaultHooks | undefined;
  /** Called after each call of a stub's code. */
  onRun(): void;
  /** Replaces the way in which the stub of a promise runs. */
  startPromise?(call: StubRun): RunningInvoke;
}

/** One invoke. `name` is the name of the actor, or the address of the member. */
export interface StubStart {
  readonly name: Address;
  readonly spec: SystemActor;
  readonly context: SimPortContext;
  readonly invoke: Invoke;
  readonly listener: InvokeListener;
  readonly random: Prng;
  /** Receives the exception of a callback's cleanup. */
  onCleanupError?(error: unknown): void;
}

export type StubRun = StubStart & { readonly stub: StubCall };

/** Returns the position of an option. */
type Chooser = (call: StubRun, options: readonly unknown[]) => number | undefined;

/** A callback whose stub has yet to run. */
interface Callback extends RunningInvoke {
  readonly tools: CallbackTools;
  /** Runs the stub, whose result may be a cleanup. */
  begin(stub: () => unknown): void;
  end(outcome: Outcome): void;
}

/** Throws `USAGE` if an invoke has no stub. A spawn without a stub fails when it happens. */
export function assertStubs(system: SystemDefinition): void {
  const invoked = placedMachines(system).filter(({ isInvoked }) => isInvoked);
  for (const { logic, src, ids } of invoked.flatMap(({ logics }) => logics)) {
    const id = ids.find((id) => !hasStub(system, { id, src }));
    if (id !== undefined && kindOf(logic) === 'job') throw usage(missingStub({ id, src }, logic));
  }
}

export class Stubs {
  /** Whether a stub's code is running now. */
  isRunning = false;
  /** Lets the playground's user pick the option of `choose`. Undefined leaves it to the seed. */
  chooser: Chooser | undefined;
  readonly #run: SystemRun;
  readonly #parts: StubParts;

  constructor(run: SystemRun, parts: StubParts) {
    this.#run = run;
    this.#parts = parts;
  }

  start(start: StubStart): RunningInvoke {
    const { name, spec, invoke, listener } = start;
    const logic = logicOf(spec.machine, invoke) as AnyActorLogic;
    if (!hasStub(this.#run.system, invoke)) {
      this.#run.violate('exception', `${name}: ${missingStub(invoke, logic)}`, [name]);
      return NOT_RUNNING;
    }
    const call = { ...start, stub: new StubCall(this.#run.system, name, invoke) };
    const publish = (context: unknown): void => {
      if (!hasOnSnapshot(spec.machine, invoke)) return;
      const snapshot = { status: 'active', context: copyData(context), input: invoke.input };
      listener.send({ type: `xstate.snapshot.${invoke.id}`, snapshot });
    };
    if (invoke.isStub) return this.#startMachine(call, publish);
    // XState reports a first snapshot, without a value, for every kind of logic.
    publish(undefined);
    if (isPromise(logic)) return this.#parts.startPromise?.(call) ?? this.#startPromise(call);
    // The stub starts at once, as a callback does.
    const callback = this.#callbackOf(call, publish);
    callback.begin(() => this.#callStub(call, (world) => call.stub.run(world, callback.tools)));
    return callback;
  }

  /** The stub of a machine runs as a promise, and continues as a callback if it uses its tools. */
  #startMachine(call: StubRun, next: CallbackTools['next']): RunningInvoke {
    const callback = this.#callbackOf(call, next);
    let isCallback = false;
    const watched = Object.entries(callback.tools).map(([name, tool]) => {
      const use = (...args: unknown[]): unknown => {
        isCallback = true;
        return Reflect.apply(tool, undefined, args);
      };
      return [name, use];
    });
    call.stub.machineTools = Object.fromEntries(watched);
    /** The events for the child wait here until the stub has returned. */
    let early: AnyEventObject[] | undefined = [];
    const settle = (outcome: Outcome): void => {
      if (isCallback && 'output' in outcome) callback.begin(() => outcome.output);
      else callback.end(outcome);
      for (const event of early ?? []) callback.send(event);
      early = undefined;
    };
    const first = { ...call, listener: { ...call.listener, settle } };
    const promise = this.#parts.startPromise?.(first) ?? this.#startPromise(first);
    const stop = (): void => {
      promise.stop();
      callback.stop();
    };
    return { isPromise: false, send: (event) => early?.push(event) ?? callback.send(event), stop };
  }

  /** As with real I/O, an abort or a crash may or may not prevent the effect. */
  #startPromise(call: StubRun): RunningInvoke {
    const { name, context, invoke, listener, random, stub } = call;
    const { sim } = this.#run;
    const { faults } = this.#parts;
    const actor = sim.actor(context.name);
    const text = invokeText(invoke);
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
      const row = isIgnored ? `has abandoned ${text}, but it runs` : `runs ${text}`;
      const work = (): unknown => this.#callStub(call, (world) => stub.runPromise(world));
      const outcome = this.#call(call, work, (result) => {
        sim.kernel.narrator?.say(name, row + resultText(stub.chosen.splice(0), result));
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

  /** A crash ends a callback without its cleanup. */
  #callbackOf(call: StubRun, next: CallbackTools['next']): Callback {
    const { context, listener } = call;
    const receivers: ((event: AnyEventObject) => void)[] = [];
    const timers = new Set<() => void>();
    let cleanup: unknown;
    let isStopped = false;
    const stop = (): void => {
      if (isStopped) return;
      isStopped = true;
      for (const cancel of timers) cancel();
      if (typeof cleanup !== 'function') return;
      const outcome = this.#call(call, cleanup as () => void);
      if ('error' in outcome) call.onCleanupError?.(outcome.error);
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
      complete: (output) => end({ output: call.invoke.isStub ? copyData(output) : undefined }),
      after: (ms, work) => {
        if (!(ms >= 0)) throw usage(`after() needs a number of milliseconds, not ${String(ms)}`);
        if (isStopped) return;
        const cancel = context.after(Math.min(Math.round(ms * 1000), DELAY_MICROS_MAX), () => {
          timers.delete(cancel);
          guarded(work);
        });
        timers.add(cancel);
      },
    };
    const begin: Callback['begin'] = (stub) => {
      guarded(() => {
        cleanup = stub();
      });
    };
    const send = (event: AnyEventObject): void => {
      for (const receiver of receivers) guarded(() => receiver(copyData(event)));
    };
    return { isPromise: false, send, stop, tools, begin, end };
  }

  /** Calls the stub itself, and notes that for the summary. */
  #callStub(call: StubRun, run: (world: StubWorld) => unknown): unknown {
    const { stub, random, context } = call;
    const { coverage } = this.#run;
    coverage.note('stub', stub.name);
    const { memory, faults } = this.#parts;
    const usualPick: StubWorld['pick'] = (count, options) =>
      this.chooser?.(call, options) ?? faults?.pick?.(context.name, count);
    const { pick = usualPick } = this.#parts;
    const output = run({ memory, random, pick });
    // A function is a valid result, or a cleanup.
    if (typeof output === 'object' && isCode(output)) {
      coverage.note('unusedCode', `the stub '${stub.name}'`);
    }
    return output;
  }

  /**
   * Runs a part of the user's stub, with the simulated clock and randomness. `narrate` gets the
   * outcome before the checks run, because a violation ends the story.
   */
  #call(call: StubRun, work: () => unknown, narrate?: (outcome: Outcome) => void): Outcome {
    const { name, stub, random } = call;
    const run = this.#run;
    const wasRunning = this.isRunning;
    this.isRunning = true;
    const withGlobals = run.globalsOf(ID_OWNERS.stubs, random);
    const activity = `the stub '${stub.name}' of '${name}'`;
    const outcome = outcomeOf(() => run.watched(activity, () => withGlobals(work)));
    this.isRunning = wasRunning;
    narrate?.(outcome);
    for (const option of stub.chosen.splice(0)) {
      run.sim.narrate(name, `has a stub that chooses ${valueText(option)}`);
    }
    if (stub.misuse !== undefined) run.violate('exception', stub.misuse);
    if ('error' in outcome) {
      run.sim.narrate(name, `has a stub that throws: ${run.errorText(outcome.error)}`);
    }
    this.#parts.onRun();
    return outcome;
  }
}

/** The end of a stub's row in a story. An error has a row of its own. */
function resultText(chosen: readonly unknown[], outcome: Outcome): string {
  const choices = chosen.map(valueText).join(', ');
  const output = 'output' in outcome && outcome.output !== undefined && valueText(outcome.output);
  const returns = output ? ` and returns ${output}` : '';
  return choices === '' || choices === output ? returns : `, chooses ${choices}${returns}`;
}
