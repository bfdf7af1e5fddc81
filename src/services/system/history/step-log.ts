/**
 * Describes the steps of a driver's instances, for the option `history` and for `onStep`. A driver
 * that has neither has no `StepLog`.
 */
import type { AnyEventObject, AnyMachineSnapshot, StateValue } from 'xstate';
import { hasClusterVersion8 } from '../../../../actors/cluster-version.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import {
  DEFAULT_HISTORY,
  type HistoryOptions,
  historyOptionsOf,
  jsonReplacer,
} from '../../../runtime/history/history-step.js';
import { StepRecorder } from '../../../runtime/history/step-recorder.js';
import { childTableOf, destinationOf } from '../child-table.js';
import type { SystemActor } from '../define.js';
import type { MachineHost } from '../host.js';
import type { Delivery } from '../messaging/delivery.js';
import { RESTORED } from '../messaging/messages.js';
import type { Effect, Step } from '../stepping/stepper.js';
import { encodeForReading, type Invoke, type Timer } from '../storage/records.js';
import { copyOfRejection } from '../storage/stored-outcomes.js';
import { appendStep, type HistoryRows, tailOf } from './history-rows.js';
import type { ActorStep } from './steps.js';

/** A step names this many children. It is `truncated` if more have taken transitions. */
const STEP_CHILDREN_MAX = 16;

/** The origin of a step's event. The restart event and a late `self.send()` have none. */
export type StepCause = Delivery | Invoke | Timer | undefined;

export interface RecordedInstance {
  readonly name: Address;
  /** The tail of its history, from its first step since it was loaded. */
  historyTail: Uint8Array | undefined;
}

/** An event that has reached an instance in the state `before`. */
export interface Arrival {
  readonly event: AnyEventObject;
  readonly cause: StepCause;
  readonly before: AnyMachineSnapshot;
}

export interface StepLogDriver {
  readonly spec: SystemActor;
  readonly host: MachineHost;
  readonly historyRows: HistoryRows;
  readonly outbox: { whenStored(release: () => void): void };
  turnUnixMs(): number;
}

type Details = Pick<ActorStep, 'attempt' | 'ignored' | 'children' | 'truncated'>;
type ChildMove = { readonly path: readonly string[]; readonly from: StateValue; to: StateValue };

export class StepLog {
  readonly #driver: StepLogDriver;
  readonly #history: Required<HistoryOptions> | undefined;
  readonly #recorder: StepRecorder<ActorStep['source'], Details>;

  constructor(driver: StepLogDriver) {
    this.#driver = driver;
    this.#history = historyOptionsOf(driver.spec.history ?? false);
    this.#recorder = new StepRecorder(this.#history ?? DEFAULT_HISTORY, jsonReplacer());
  }

  created(instance: RecordedInstance, [after, effects]: Step, creation?: Creation): void {
    const { input, traceparent } = creation ?? {};
    const event = { type: 'xstate.init', ...(input !== undefined && { input }) };
    this.#recorder.begin('create', {}, event);
    this.#addMoves(effects, undefined);
    this.#recorder.end(after.value);
    this.#store(instance, event, traceparent);
  }

  taken(
    instance: RecordedInstance,
    arrival: Arrival,
    [after, effects]: Step,
    { hasTakenTransition }: { readonly hasTakenTransition: boolean },
  ): void {
    const { cause } = arrival;
    const event = this.#begin(arrival, effects);
    if (!hasTakenTransition && cause && 'kind' in cause) this.#recorder.add({ ignored: true });
    this.#recorder.end(after.value);
    this.#store(instance, event, cause?.traceparent);
  }

  /** The event has reached a final state, or a child that has stopped. */
  ignored(instance: RecordedInstance, arrival: Arrival): void {
    this.taken(instance, arrival, [arrival.before, []], { hasTakenTransition: false });
  }

  rolledBack(instance: RecordedInstance, arrival: Arrival, error: unknown): void {
    const event = this.#begin(arrival, []);
    this.#recorder.rollBack(error);
    this.#store(instance, event, arrival.cause?.traceparent);
  }

  /** Returns the event as the root or the child has got it. */
  #begin({ event: input, cause, before }: Arrival, effects: readonly Effect[]): AnyEventObject {
    const recorder = this.#recorder;
    const { to, event: given = input, isOutcome } = destinationOf(input) ?? {};
    const children = childTableOf(before)?.byNumber;
    const invoke = cause && 'src' in cause ? cause : undefined;
    const isRejection = invoke !== undefined && given.type === `xstate.error.actor.${invoke.id}`;
    const event = isRejection ? { ...given, error: copyOfRejection(given['error']) } : given;
    const sender = invoke && (children?.get(invoke.child ?? -1)?.path.join('/') ?? invoke.id);
    const isMessage = cause && 'kind' in cause && cause.caller === undefined;
    recorder.begin(sourceOf(cause, event), before.value, event, isMessage ? cause.from : sender);
    if (isRejection) {
      recorder.addError(given['error']);
      recorder.add({ attempt: invoke.attempt ?? 1 });
    }
    const addressed = children?.get(typeof to === 'object' ? to.$child : (to ?? -1));
    const receiver = isOutcome ? children?.get(addressed?.parent ?? -1) : addressed;
    const { value } = (receiver?.snapshot ?? {}) as Partial<AnyMachineSnapshot>;
    this.#addMoves(effects, receiver && value && { path: receiver.path, from: value, to: value });
    return event;
  }

  /** `receiver` is the child machine for which the event was meant. */
  #addMoves(effects: readonly Effect[], receiver: ChildMove | undefined): void {
    // All versions of a child share their `path`.
    let moves = receiver && new Map([[receiver.path, receiver]]);
    for (const effect of effects) {
      if (effect.type === 'microstep') this.#recorder.addTransitions(effect.transitions);
      if (effect.type !== 'childMicrostep' || effect.transitions.length === 0) continue;
      const { path, snapshot } = effect.child;
      const { value: from = {} } = (snapshot ?? {}) as Partial<AnyMachineSnapshot>;
      moves ??= new Map();
      const move = getOrAdd(moves, path, () => ({ path, from, to: from }));
      move.to = (effect.snapshot as AnyMachineSnapshot).value;
    }
    if (moves === undefined) return;
    this.#recorder.add({ children: [...moves.values().take(STEP_CHILDREN_MAX)] });
    if (moves.size > STEP_CHILDREN_MAX) this.#recorder.add({ truncated: true });
  }

  /** Adds the step that the recorder has just ended to this turn's write. */
  #store(instance: RecordedInstance, event: AnyEventObject, traceparent: string | undefined): void {
    const { host, historyRows: rows, outbox } = this.#driver;
    const { name } = instance;
    const body = this.#recorder.steps[0] as Uint8Array;
    const atMs = this.#driver.turnUnixMs();
    this.#recorder.discardFrom(0);
    if (this.#history !== undefined && hasClusterVersion8(host.cluster)) {
      const { maxSteps, maxBytes } = this.#history;
      const tail = instance.historyTail ?? tailOf(rows, name);
      instance.historyTail = appendStep(rows, name, tail, { atMs, body, maxSteps, maxBytes });
    }
    if (host.reportStep === undefined) return;
    const report = { name, atMs, body: body.slice(), event: copyOf(event), traceparent };
    outbox.whenStored(() => host.reportStep?.(report));
  }
}

export type Creation = Pick<Delivery, 'input' | 'traceparent'>;

function sourceOf(cause: StepCause, { type }: AnyEventObject): ActorStep['source'] {
  if (cause === undefined) return type === RESTORED ? 'restart' : 'actor';
  if ('kind' in cause) return cause.caller === undefined ? 'message' : 'send';
  return 'src' in cause ? 'actor' : 'timer';
}

/** Later steps may change the event's data before this step is on disk. */
function copyOf(event: AnyEventObject): Uint8Array {
  try {
    return new Uint8Array(encodeForReading(event));
  } catch {
    // An invoke may produce any value, and a report must not fail its step.
    return new Uint8Array(encodeForReading({ type: event.type }));
  }
}
