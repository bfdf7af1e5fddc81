/**
 * The steps in the history of a durable instance, an actor or a member. They are stored as JSON, so
 * decoding needs no machine.
 */
import type { AnyEventObject, StateValue } from 'xstate';
import { HISTORY_BYTES_MAX, HISTORY_STEPS_MAX } from '../../../actors/history-limits.js';
import { usage } from '../support/errors.js';
import { checkOptions } from '../support/misspelt.js';
import { integer } from '../support/retry-policy.js';

const decoder = new TextDecoder();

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

export const DEFAULT_HISTORY = { maxSteps: 100, maxBytes: 64 * 1024, eventData: true };

export type StepDetails = Pick<HistoryStep, 'sender' | 'error' | 'rolledBack' | 'truncated'>;
export type StoredTransition = [state: string, event: string, index: number, ...targets: string[]];

/** A step is stored as the JSON text of this array, in UTF-8. */
type StepBody<Source> = [
  source: Source,
  event: AnyEventObject,
  from: StateValue,
  to: StateValue,
  /** Omitted if the step took only the event's first transition, from `from` to `to`. */
  transitions?: StoredTransition[],
  details?: StepDetails,
];

/** Returns undefined for false. Throws `USAGE`. */
export function historyOptionsOf(
  option: boolean | HistoryOptions,
): Required<HistoryOptions> | undefined {
  if (option === false) return undefined;
  const given: HistoryOptions = option === true ? {} : option;
  if (typeof given !== 'object' || Array.isArray(option)) {
    throw usage('history must be a boolean, or an object such as { maxSteps: 100 }');
  }
  checkOptions('history', given, { maxSteps: 0, maxBytes: 0, eventData: 0 });
  const {
    maxSteps = DEFAULT_HISTORY.maxSteps,
    maxBytes = DEFAULT_HISTORY.maxBytes,
    eventData = DEFAULT_HISTORY.eventData,
  } = given;
  if (typeof eventData !== 'boolean') throw usage('history.eventData must be a boolean');
  return {
    maxSteps: integer('history.maxSteps', maxSteps, 1, HISTORY_STEPS_MAX),
    maxBytes: integer('history.maxBytes', maxBytes, 1024, HISTORY_BYTES_MAX),
    eventData,
  };
}

/** A system has other sources than `HistoryStep` lists. */
export function decodeStepBody<Source = HistoryStep['source']>(
  body: Uint8Array,
): Omit<HistoryStep, 'number' | 'time' | 'source'> & { readonly source: Source } {
  const json = decoder.decode(body);
  const [source, event, from, to, stored, details] = JSON.parse(json) as StepBody<Source>;
  const taken = stored ?? [[from, event.type, 0, to] as StoredTransition];
  const transitions = taken.map(([state, event, index, ...targets]) => {
    return { state, event, index, targets };
  });
  return { source, event, from, to, transitions, ...details };
}

export type JsonReplacer = (this: Record<string, unknown>, key: string, value: unknown) => unknown;

/**
 * Returns a replacer for `JSON.stringify`, which describes the values that JSON would lose or
 * refuse. `placeholderOf` gives the text for an object whose fields must stay hidden.
 */
export function jsonReplacer(placeholderOf?: (value: unknown) => string | undefined): JsonReplacer {
  return function (key, value) {
    // `value` is the result of `toJSON`, which may reveal the fields of a constant or an error.
    const original = this[key];
    if (typeof original === 'bigint') return `${original}n`;
    if (typeof original === 'number' && !Number.isFinite(original)) return String(original);
    if (typeof original !== 'object') return value;
    const placeholder = placeholderOf?.(original);
    if (placeholder !== undefined) return placeholder;
    if (original instanceof Map || original instanceof Set) return [...original];
    return original instanceof Error || original instanceof RegExp ? String(original) : value;
  };
}
