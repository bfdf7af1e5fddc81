/** The steps and times that the application gets from `history()`, `onStep` and `times()`. */
import type { AnyEventObject, StateValue } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { decodeStepBody, type HistoryStep } from '../../../runtime/history/history-step.js';
import { decodeStructured } from '../../../runtime/structured/structured.js';
import { memberOf } from '../messaging/addresses.js';
import type { StoredStep } from './history-rows.js';

/**
 * One step in the history of an actor or a member.
 *
 * @example
 * const describe = ({ time, event, to }: ActorStep) => console.log(time, event.type, to);
 */
export interface ActorStep extends Omit<HistoryStep, 'number' | 'time' | 'source' | 'sender'> {
  /** Counts the recorded steps from 1. */
  readonly number: number;
  /** The time of the step. A cluster uses the time of its majority. */
  readonly time: Date;
  /** `send` is a call, `actor` an invoke, and `restart` the event `conclave.restored`. */
  readonly source: 'create' | 'send' | 'message' | 'timer' | 'actor' | 'restart';
  /** The address of a message's sender, or the path of an invoke, as in `payment/charge`. */
  readonly sender?: string;
  /** For the rejection of an invoke: the number of that attempt. */
  readonly attempt?: number;
  /** The message or the call took no transition, or has reached a final state. */
  readonly ignored?: true;
  /** The child machines that got the event or took a transition, with their own states. */
  readonly children?: readonly {
    readonly path: readonly string[];
    readonly from: StateValue;
    readonly to: StateValue;
  }[];
}

/**
 * A stored step, for the option `onStep`.
 *
 * @example
 * const onStep = ({ machine, id, to }: CommittedActorStep) => console.log(machine, id, to);
 */
export interface CommittedActorStep extends Omit<ActorStep, 'number'> {
  /** The name of the actor or the family. */
  readonly machine: string;
  /** The key of the member. A named actor has none. */
  readonly id: string | undefined;
  /** The `traceparent` of the call that has caused the step, also through messages and invokes. */
  readonly traceparent: string | undefined;
  /**
   * A copy of the event with all its data, whereas `event` has the form that a history stores. The
   * field is not enumerable, so a logged step omits it.
   */
  readonly originalEvent: AnyEventObject;
}

/**
 * When a member was created and updated. A time is undefined if it precedes cluster version 8.
 *
 * @example
 * const ageMs = ({ createdAt }: MemberTimes) => createdAt && Date.now() - createdAt.getTime();
 */
export interface MemberTimes {
  readonly createdAt: Date | undefined;
  /** The time of the last step that took a transition and, with `persist`, changed the state. */
  readonly updatedAt: Date | undefined;
}

/** A step on its way to `onStep`. */
export interface StepReport extends Omit<StoredStep, 'number'> {
  readonly name: Address;
  readonly event: Uint8Array;
  readonly traceparent: string | undefined;
}

export function decodeStep({ number, atMs, body }: StoredStep): ActorStep {
  return { number, time: new Date(atMs), ...decodeStepBody(body) };
}

export function committedStepOf(report: StepReport): CommittedActorStep {
  const { name, atMs, body, event, traceparent } = report;
  const { family: machine = name, key: id } = memberOf(name) ?? {};
  const step = { machine, id, time: new Date(atMs), ...decodeStepBody(body), traceparent };
  const value = decodeStructured(event);
  return Object.defineProperty(step, 'originalEvent', { value }) as CommittedActorStep;
}

/** 0 stands for an unknown time. */
export function datesOf({ createdMs = 0, updatedMs = 0 }): MemberTimes {
  const dateOf = (ms: number): Date | undefined => (ms === 0 ? undefined : new Date(ms));
  return { createdAt: dateOf(createdMs), updatedAt: dateOf(updatedMs) };
}
