/** The steps in an instance's history. They are stored as JSON, so decoding needs no machine. */
import type { AnyEventObject, StateValue } from 'xstate';
import type { StoredStep } from '../../../../actors/durable/protocol.js';
import { addressOf } from './address.js';
import { displayNameOf } from './constants.js';

/** The settings of the option `history`. */
export interface HistoryOptions {
  /** The number of steps that each instance keeps, up to 10,000; default 100. */
  readonly maxSteps?: number;
  /** The total size of those steps, from 1 KiB to 1 MiB; default 64 KiB. */
  readonly maxBytes?: number;
  /** If false, a step keeps only the type of its event; default true. */
  readonly eventData?: boolean;
}

/**
 * One step in the history of an instance.
 *
 * @example
 * const steps: readonly HistoryStep[] = await ref.history();
 * for (const { time, event, from, to } of steps) console.log(time, event.type, from, to);
 */
export interface HistoryStep {
  /** Counts from 1. A gap in the numbers stands for steps that were not recorded. */
  readonly number: number;
  /** The time of the step's commit, by the store's clock. */
  readonly time: Date;
  readonly source:
    | ('create' | 'send' | 'timer' | 'actor' | 'message')
    | ('migration' | 'suspension' | 'retry' | 'skip');
  /** The id of the child actor that caused the step, or `machine/id` of a message's sender. */
  readonly sender?: string;
  /** The event as JSON data. For a step without an event, `type` repeats `source`. */
  readonly event: AnyEventObject;
  /** The state values before and after the step. The value before the creation is `{}`. */
  readonly from: StateValue;
  readonly to: StateValue;
  /** The transitions with a target that the instance's own machine took, in order. */
  readonly transitions: readonly {
    /** The path of the state that declares the transition. */
    readonly state: string;
    /** The key under which the state declares it. It is empty for `always`. */
    readonly event: string;
    /** Its position among the guarded alternatives for that event. */
    readonly index: number;
    readonly targets: readonly string[];
  }[];
  /** The message of the error of the step, of a failed actor, or of a suspension. */
  readonly error?: string;
  /** The step threw, so the instance is unchanged. */
  readonly rolledBack?: true;
  /** Event data or transitions are missing, because they were too large or not valid as JSON. */
  readonly truncated?: true;
}

/**
 * A step that this process has committed, for the option `onStep`.
 *
 * @example
 * const onStep = ({ id, event, to }: CommittedStep) => console.log(id, event, to);
 * const durable = await startDurable({ machines: { order }, onStep, memory: true });
 */
export interface CommittedStep extends Omit<HistoryStep, 'number'> {
  readonly machine: string;
  readonly id: string;
  /** The time of the commit's reply, by this process's clock. */
  readonly time: Date;
  /**
   * The event with all its data, whereas `event` has the form that a history stores. Do not modify
   * it. The field is not enumerable, so a logged step omits it.
   */
  readonly originalEvent: AnyEventObject;
}

export const DEFAULT_HISTORY = { maxSteps: 100, maxBytes: 64 * 1024, eventData: true };

export type StepDetails = Pick<HistoryStep, 'sender' | 'error' | 'rolledBack' | 'truncated'>;
export type StoredTransition = [state: string, event: string, index: number, ...targets: string[]];

/** A step is stored as the JSON text of this array, in UTF-8. */
type StepBody = [
  source: HistoryStep['source'],
  event: AnyEventObject,
  from: StateValue,
  to: StateValue,
  /** Omitted if the step took only the event's first transition, from `from` to `to`. */
  transitions?: StoredTransition[],
  details?: StepDetails,
];

export function decodeStep({ number, atMs, body }: StoredStep): HistoryStep {
  return { number, time: new Date(atMs), ...decodeStepBody(body) };
}

export function decodeStepBody(body: Uint8Array): Omit<HistoryStep, 'number' | 'time'> {
  const json = Buffer.from(body).toString();
  const [source, event, from, to, stored, details] = JSON.parse(json) as StepBody;
  const taken = stored ?? [[from, event.type, 0, to] as StoredTransition];
  const transitions = taken.map(([state, event, index, ...targets]) => {
    return { state, event, index, targets };
  });
  return { source, event, from, to, transitions, ...details };
}

/** The text that stands for a constant or an actor, whose fields must stay hidden. */
export function placeholderOf(value: unknown): string | undefined {
  const name = displayNameOf(value);
  if (name !== undefined) return `[constant ${name}]`;
  return addressOf(value) && `[actor ${(value as { id: string }).id}]`;
}

/** A replacer for `JSON.stringify`. It describes the values that JSON would lose or refuse. */
export function readableJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  // `value` is the result of `toJSON`, which may reveal the fields of a constant or an error.
  const original = this[key];
  if (typeof original === 'bigint') return `${original}n`;
  if (typeof original === 'number' && !Number.isFinite(original)) return String(original);
  if (typeof original !== 'object') return value;
  const placeholder = placeholderOf(original);
  if (placeholder !== undefined) return placeholder;
  if (original instanceof Map || original instanceof Set) return [...original];
  return original instanceof Error || original instanceof RegExp ? String(original) : value;
}
