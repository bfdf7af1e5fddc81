/** Feeds the `CallHistory` of a simulated run with emitted events, and reports its violations. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { decodeMessage, type SystemMessage } from '../../services/system/messaging/messages.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import { encodeSnapshot, isSameBytes } from '../../services/system/storage/records.js';
import { describeOperation } from '../checker/describe.js';
import type { Model } from '../checker/model.js';
import { millis } from '../sim/choices.js';
import { type Call, CallHistory, isHistoryEvent } from './call-history.js';
import { actorOf } from './families.js';
import type { SystemRun } from './system-run.js';
import { causeText, eventText } from './words.js';

/** A short history is checked at each return. A longer one is checked when it has grown by 25%. */
const SHORT_HISTORY = 64;
const GROWTH = 1.25;
/** A violation lists at most this many calls. */
const CALLS_SHOWN = 6;

/** A step whose events do not count yet, because a crash may still undo it. */
interface UnstoredStep {
  readonly step: Observation;
  readonly payloads: readonly Uint8Array[];
  readonly snapshot: Uint8Array;
}

export class Linearizability {
  #run: SystemRun;
  readonly #model: Model;
  readonly #history: CallHistory;
  /** The steps of each persistent actor, from its first unstored `call` or `return` on. */
  readonly #unstored = new Map<Address, UnstoredStep[]>();
  /** When each call began and returned, by its index. */
  readonly #times: Micros[][] = [];
  #checkedCalls = 0;
  #hasUncheckedReturn = false;

  constructor(run: SystemRun, model: Model) {
    this.#run = run;
    this.#model = model;
    this.#history = new CallHistory(model);
    run.coverage.expect('call', 'finished');
  }

  /** Continues the history in the run of the module that a deploy has started. */
  continueIn(run: SystemRun): this {
    this.#run = run;
    this.#hasUncheckedReturn = true;
    run.coverage.expect('call', 'finished');
    return this;
  }

  onStep(actor: Address, step: Observation, { persist = false }): void {
    if (step.before === undefined) {
      this.#unstored.delete(actor);
      if (!persist) this.#history.abandon(actor);
    }
    const payloads = (step.effects as readonly Effect[]).flatMap((effect) => {
      return effect.type === 'emit' && isHistoryEvent(effect.event) ? [effect.payload] : [];
    });
    if (!persist) this.#count(actor, { step, payloads });
    else if (payloads.length > 0 || this.#unstored.get(actor)?.length) {
      const snapshot = encodeSnapshot(step.after as AnyMachineSnapshot);
      getOrAdd(this.#unstored, actor, () => []).push({ step, payloads, snapshot });
    }
  }

  /**
   * A crash between the write and the emit loses the event. The restarted client still continues
   * from that step, so the step's events count as soon as its state is on disk.
   */
  onStored(actor: Address, snapshot: AnyMachineSnapshot): void {
    if (!this.#unstored.get(actor)?.length) return;
    const stored = encodeSnapshot(snapshot);
    this.#countUpTo(actor, (step) => isSameBytes(step.snapshot, stored));
  }

  /** A step that changes nothing has no write, and its events leave without one. */
  onEmit(actor: Address, payload: Uint8Array): void {
    this.#countUpTo(actor, ({ payloads }) => payloads.includes(payload));
  }

  /** Checks the history, unless no call has returned since the last check. */
  check(): void {
    if (!this.#hasUncheckedReturn) return;
    this.#hasUncheckedReturn = false;
    this.#checkedCalls = this.#history.state.calls.length;
    const result = this.#withModel(() => this.#history.check());
    if (result === undefined || result.verdict === 'linearizable') return;
    const subject = `the calls on the key '${result.key}'`;
    if (result.verdict === 'unknown') {
      const remedy = 'use more keys, fewer clients, or fewer calls that never return';
      const problem = `the checker gave up on ${subject} after ${result.steps} steps; ${remedy}`;
      this.#run.violate('linearizable-limit', problem);
      return;
    }
    const { core } = result;
    const calls = core.slice(-CALLS_SHOWN).map((call) => this.#callText(call));
    if (core.length > CALLS_SHOWN) calls.unshift(`${core.length - CALLS_SHOWN} earlier calls`);
    const problem = `no order of ${subject} fits the model ${this.#model.name}`;
    const clients = core.map(({ client }) => client);
    this.#run.violate('linearizable', `${problem}: ${calls.join('; ')}`, clients);
  }

  #countUpTo(actor: Address, isLast: (step: UnstoredStep) => boolean): void {
    const steps = this.#unstored.get(actor) ?? [];
    for (const step of steps.splice(0, steps.findIndex(isLast) + 1)) this.#count(actor, step);
  }

  #count(actor: Address, { step, payloads }: Omit<UnstoredStep, 'snapshot'>): void {
    for (const payload of payloads) {
      const { event } = decodeMessage(payload) as SystemMessage;
      const call = this.#withModel(() => this.#history.add(actor, event));
      if (typeof call === 'string') {
        const when = step.before === undefined ? 'starts' : causeText(step.event);
        const problem = `${actor} emits a malformed ${eventText(event)} when it ${when}: ${call}`;
        this.#run.violate('exception', problem, [actor]);
      }
      if (typeof call !== 'object') return;
      this.#times[call.index] = [...(this.#times[call.index] ?? []), this.#run.sim.now];
      const operation = `'${call.op}' of '${actorOf(actor)}'`;
      this.#run.coverage.expect('operation', operation);
      if (call.result === null) continue;
      if (this.#withModel(() => this.#history.isConclusive(call))) {
        this.#run.coverage.note('call', 'finished');
        this.#run.coverage.note('operation', operation);
      }
      this.#hasUncheckedReturn = true;
      const { length } = this.#history.state.calls;
      if (length <= SHORT_HISTORY || length >= GROWTH * this.#checkedCalls) this.check();
    }
  }

  /** The model may be the user's own code. Returns undefined if it throws. */
  #withModel<T>(work: () => T): T | undefined {
    try {
      return this.#run.watched("the model of 'linearizable'", work);
    } catch (error) {
      this.#run.violate('exception', `the model threw: ${this.#run.errorText(error)}`);
      return undefined;
    }
  }

  #callText(call: Call): string {
    const [start = 0, end] = this.#times[call.index] ?? [];
    const isOpen = call.result === null || end === undefined;
    const time = isOpen ? `from ${millis(start)} on` : `${millis(start)} to ${millis(end)}`;
    return `${call.client} ${describeOperation(call)} (${time})`;
  }
}
