/** The effects of a step, and the data that a stepper exchanges with its host. */
import type { AnyEventObject, AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { Snapshot } from '../../../runtime/xstate/internals.js';
import type { Child, ChildRef } from '../child-table.js';
import type { SystemActor } from '../define.js';
import type { SystemNames } from '../messaging/addresses.js';
import type { Invoke, Timer } from '../storage/records.js';

/** An attempt of a promise, after which `retries` starts another one. */
export interface FailedAttempt {
  readonly invoke: Invoke;
  /** It counts from 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly error: unknown;
  readonly delayMs: number;
}

export type Effect =
  | {
      readonly type: 'send';
      readonly to: Address;
      readonly event: AnyEventObject;
      readonly payload: Uint8Array;
    }
  | { readonly type: 'emit'; readonly event: AnyEventObject; readonly payload: Uint8Array }
  /** `micros` is shorter than the timer's delay if the timer has kept its deadline. */
  | {
      readonly type: 'setTimer';
      readonly name: string;
      readonly timer: Timer;
      readonly micros: Micros;
      /** Set if this step has begun the backoff that the timer ends. */
      readonly failed?: FailedAttempt;
    }
  | { readonly type: 'cancelTimer'; readonly name: string }
  | { readonly type: 'invoke' | 'stopInvoke'; readonly invoke: Invoke }
  | { readonly type: 'sendToInvoke'; readonly invoke: Invoke; readonly event: AnyEventObject }
  /** Only for observers, who would otherwise miss the states that a step passes through. */
  | {
      readonly type: 'microstep';
      readonly snapshot: AnyMachineSnapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    }
  /** The same for a child. Its start and the steps of a reducer have no transitions. */
  | {
      readonly type: 'childMicrostep';
      /** The child as it was before the event. It has the child's `path` and `logic`. */
      readonly child: Child;
      readonly event: AnyEventObject;
      readonly snapshot: Snapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    };

export type Step = readonly [snapshot: AnyMachineSnapshot, effects: Effect[]];

export interface InvokeSlots {
  /** Returns the name under which the invoke is limited, if it is. */
  limitOf(invoke: Invoke): string | undefined;
  /** Returns a function that gives up the slot, or the wait for it. */
  acquire(name: string, sinceMs: number, onGrant: () => void): () => void;
}

export interface StepperHost {
  readonly names: SystemNames;
  /** Decides which values the actor may send and store. A simulation has none. */
  readonly cluster?: ClusterVersionSource | undefined;
  /** Performs XState's `log` action. */
  log(name: Address, ...values: unknown[]): void;
  /** The time for timers that keep their deadlines. */
  unixMs(): number;
  /** Receives the rejection of an action's promise. Without this, the rejection is unhandled. */
  reportRejection?(name: Address, action: string, error: unknown): void;
  /** Reports an exception that does not end the router's actor. */
  reportException?(name: Address, message: string, error: unknown): void;
  /** Returns the idempotency key of a new invoke. Without this, invokes have no keys. */
  newInvokeKey?(name: Address): string;
  /** See `ChildRef.$key`. */
  newChildKey?(): string;
  /**
   * Whether an invoke keeps its `lastError`. A search leaves it out, because an error that no
   * machine can read must not make two states differ.
   */
  readonly keepsErrors?: boolean;
  /** Whether a stub replaces this child machine, which then runs as a job. */
  hasStub?(child: Pick<Invoke, 'id' | 'src'>): boolean;
  /** Applies `concurrency`. A seed has no limits, but uses this to start attempts late. */
  readonly slots?: InvokeSlots;
  /** Receives each microstep, even if no transition takes its event. The root has no `path`. */
  onMicrostep?(
    event: AnyEventObject,
    transitions: readonly AnyTransitionDefinition[],
    path?: readonly string[],
  ): void;
}

export interface StepperOptions {
  /** The name of the actor, or the address of the member. */
  readonly name: Address;
  readonly spec: SystemActor;
  readonly host: StepperHost;
  /** Once the member was evicted, returns its present snapshot, for a `self` that code has kept. */
  laterSnapshot?(): AnyMachineSnapshot | undefined;
  /** Receives an event that is sent between the steps: to `self`, an invoke or a child. */
  sendLate(event: AnyEventObject, to?: Invoke | ChildRef): void;
}

/** The state of a stepper between two steps. It shares its data with the machine. */
export interface StepperState {
  /** `childTableOf(snapshot)` has the children. */
  readonly snapshot: AnyMachineSnapshot;
  readonly timers: Map<string, Timer>;
  readonly invokes: Map<Invoke, unknown>;
}

/** Like `StepperState`, but without a copy of the timers. It is valid until the next `commit`. */
export interface Checkpoint extends Omit<StepperState, 'timers'> {
  readonly timers: number;
}
