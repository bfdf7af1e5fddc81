/**
 * The trace format, shared by the simulator, worker threads, trace files and the visualizer.
 * Readers reject anything that they do not know, so a new field needs a new version.
 *
 * A trace file is JSON lines: a header, then one event per line in `seq` order. It has no payloads,
 * except for some that were sent to the live visualizer. To record an actor's inputs, see
 * `actor-recording.ts`.
 */
import type { MessageKind } from '../../../actors/message-kinds.js';
import type { Address, DropReason, LogLevel, Micros, Rpc } from '../../../actors/ports.js';

/**
 * The version that each host writes. Version 2 adds `chart` to `state` events. Version 3 adds
 * `taken` to `transition` events, and version 4 the other `StepDetails`. The simulator writes none.
 */
export const TRACE_VERSIONS = { sim: 1, threads: 4 } as const;

/**
 * The active states of a statechart: a state's name, or an object of child states by parent.
 *
 * @example
 * const simple: StateValue = 'idle';
 * const nested: StateValue = { role: { leader: 'serving' } };
 */
export type StateValue = string | { readonly [region: string]: StateValue };

/** One microstep: the transitions that a machine took at once, and the states that they led to. */
export interface TakenTransitions {
  readonly to: StateValue;
  /** The path of each transition's source state, and its index in `StateModel.transitions`. */
  readonly transitions: readonly (readonly [source: string, index: number])[];
}

/** The part of a child in a step of its actor. */
interface ChildStep {
  /** The names from the root's child down to this child, with a slash between them. */
  readonly path: string;
  /** Null if the child has started in this step. */
  readonly from: StateValue | null;
  readonly to: StateValue;
  readonly taken?: readonly TakenTransitions[];
  /** Set if the child has ended in this step. */
  readonly end?: 'done' | 'error' | 'stopped';
}

/** The fields of a `transition` event that only an actor of `defineSystem` has. */
export interface StepDetails {
  /** The transitions that the actor's own machine took, in order. */
  readonly taken?: readonly TakenTransitions[];
  /** The path of the child that has received the event. Absent for the actor's own machine. */
  readonly receiver?: string;
  /** The children that have started, taken a transition or ended. */
  readonly children?: readonly ChildStep[];
  /** The message of the error, if the event is the failure of an invoke. */
  readonly error?: string;
  /** Set if `retries` repeats that invoke, so that no machine has received the event. */
  readonly retry?: {
    readonly promise: string;
    readonly attempt: number;
    readonly maxAttempts: number;
    readonly delayMs: number;
  };
}

export type ExitReason = 'stopped' | 'killed' | 'failed';

/**
 * The fields of a message event. `message` is a number that links a send to its deliveries. It is
 * unique within a trace, except that it is 0 for messages sent before observation began.
 */
interface MessageFields {
  readonly message: number;
  readonly from: Address;
  readonly to: Address;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  readonly correlation: number;
  readonly sizeBytes: number;
}

/**
 * The type-specific part of a trace event: everything but `at`, `seq` and `actor`.
 *
 * @example
 * const body: TraceBody = { type: 'mark', text: 'the partition starts here' };
 */
export type TraceBody =
  | { readonly type: 'spawn'; readonly incarnation: number }
  | { readonly type: 'restart'; readonly incarnation: number }
  | {
      readonly type: 'exit';
      readonly incarnation: number;
      readonly reason: ExitReason;
      readonly error?: string;
    }
  | { readonly type: 'pause' }
  | { readonly type: 'resume' }
  /** `actor` is the sender. `payload` is the content or its start in base64, if recorded. */
  | ({ readonly type: 'send'; readonly payload?: string } & MessageFields)
  /** `actor` is the receiver. */
  | ({ readonly type: 'deliver' } & MessageFields)
  /** `actor` is the sender if the message was dropped when sent, and otherwise the receiver. */
  | ({ readonly type: 'drop'; readonly reason: DropReason } & MessageFields)
  | { readonly type: 'timerSet'; readonly timer: string; readonly deadline: Micros }
  | { readonly type: 'timerCancelled'; readonly timer: string }
  | { readonly type: 'timerFired'; readonly timer: string }
  /** A transition of the actor's machine. `from` is null at boot. */
  | ({
      readonly type: 'transition';
      readonly event: string;
      readonly from: StateValue | null;
      readonly to: StateValue;
    } & StepDetails)
  /**
   * A periodic sample of the actor's state as bounded plain data, on threads only. `machine` names
   * its chart. `shown` is extra data from its ports, such as a group's shards.
   */
  | {
      readonly type: 'state';
      readonly incarnation: number;
      readonly machine: string;
      readonly value: StateValue;
      readonly context: unknown;
      readonly shown?: unknown;
      /**
       * The machine's `ChartModel` as JSON text, so that a viewer can draw a machine that it does
       * not know. Only the first sample of each incarnation and observer has it.
       */
      readonly chart?: string;
      /** For an actor on another server, how far its clock is ahead of the trace's clock. */
      readonly clockAheadMicros?: Micros;
    }
  /** `actor` is a server, such as `@b`. Lists its actors and whether the observer can reach it. */
  | { readonly type: 'server'; readonly isReached: boolean; readonly actors: readonly Address[] }
  | { readonly type: 'write'; readonly token: number; readonly sizeBytes: number }
  | { readonly type: 'persisted'; readonly upTo: number }
  /** A fault was injected or removed. `actor` is '' if it affects the whole system. */
  | { readonly type: 'fault'; readonly fault: string; readonly detail?: unknown }
  | {
      readonly type: 'log';
      readonly level: LogLevel;
      readonly message: string;
      readonly fields?: Readonly<Record<string, unknown>>;
    }
  /** A thread dropped this many events because its buffer was full. `actor` is ''. */
  | { readonly type: 'gap'; readonly events: number }
  /** A bookmark set by the user or by a scenario. */
  | { readonly type: 'mark'; readonly text: string }
  | { readonly type: 'violation'; readonly invariant: string; readonly detail: string };

/**
 * One event in a trace, such as a message, a transition, a disk write or a fault.
 *
 * @example
 * function logDrops(event: TraceEvent): void {
 *   if (event.type === 'drop') console.log(event.at, event.from, event.to, event.reason);
 * }
 */
export type TraceEvent = TraceBody & {
  /** The time in microseconds on the system's clock. */
  readonly at: Micros;
  /** The position in the trace, from 0. It also orders events with the same time. */
  readonly seq: number;
  /** The actor that the event concerns, or '' for the whole system. */
  readonly actor: Address;
};

/** The first line of a trace file. */
export interface TraceHeader {
  readonly trace: 'conclave';
  readonly version: 1 | 2 | 3 | 4;
  /** The host that produced the trace. */
  readonly host: 'sim' | 'threads';
  /** The seed in decimal, or null for a run on threads without a seed. */
  readonly seed: string | null;
  readonly scenario: string | null;
  /** The other options needed to reproduce the run, such as node count and duration. */
  readonly options: Readonly<Record<string, unknown>>;
}

/**
 * Receives trace events. An unobserved host has no recorder and calls `recorder?.record(…)`, so it
 * does not even allocate the event.
 */
export interface Recorder {
  record(at: Micros, actor: Address, body: TraceBody): void;
}

/** Keeps the last `limit` events in memory and drops older ones, so recording never blocks. */
export class MemoryRecorder implements Recorder {
  readonly #limit: number;
  #events: TraceEvent[] = [];
  #seq = 0;

  constructor(limit = 1_000_000) {
    this.#limit = limit;
  }

  record(at: Micros, actor: Address, body: TraceBody): void {
    this.#events.push({ at, seq: this.#seq++, actor, ...body });
    // Dropping half at a time keeps the amortized cost per event constant.
    if (this.#events.length >= 2 * this.#limit) this.#events = this.#events.slice(-this.#limit);
  }

  /** The number of events dropped. */
  get lostCount(): number {
    return this.#seq - Math.min(this.#events.length, this.#limit);
  }

  events(): readonly TraceEvent[] {
    return this.#events.length > this.#limit ? this.#events.slice(-this.#limit) : this.#events;
  }
}

/** Compares two events, ignoring the order of their keys. */
export function isSameEvent(a: TraceEvent | undefined, b: TraceEvent | undefined): boolean {
  // Another tool may have reordered the keys when it rewrote the file.
  return JSON.stringify(a) === JSON.stringify(b) || inOrder(a) === inOrder(b);
}

/** Serializes an event with the keys of every object sorted. */
function inOrder(event: TraceEvent | undefined): string | undefined {
  return JSON.stringify(event, (_, value: unknown) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}
