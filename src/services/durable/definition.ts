/** The types that connect a user's machines, the XState adapter and the host. */

import type {
  AnyActorLogic,
  AnyEventObject,
  AnyStateMachine,
  SnapshotFrom,
  StateValue,
  StateValueFrom,
} from 'xstate';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import type { Creation } from './record/address.js';
import type { Constants } from './record/constants.js';

/**
 * The stored state of a machine that has changed, as `migrate` receives it.
 *
 * @example
 * const migrate = ({ value, context }: StoredState) => {
 *   return { value: value === 'waiting' ? 'unpaid' : value, context };
 * };
 */
export interface StoredState {
  /** The id of the instance. */
  readonly id: string;
  /** Empty for the instance's own machine. For a child machine, the actor ids that lead to it. */
  readonly path: readonly string[];
  /** The `version` in the configuration of the machine that created or last migrated the state. */
  readonly version: string | undefined;
  readonly value: StateValue;
  // biome-ignore lint/suspicious/noExplicitAny: the context has the type of an earlier release.
  readonly context: any;
  /** Why the state does not fit the machine. Undefined if only the version differs. */
  readonly problem: string | undefined;
}

/**
 * Converts a stored state for a changed machine. Returning undefined refuses the instance.
 *
 * @example
 * const migrate: Migrate = ({ value, context }) => ({ value, context: { tax: 0, ...context } });
 */
export type Migrate<Machine extends AnyStateMachine = AnyStateMachine> = (
  stored: StoredState,
) => MigratedState<Machine> | undefined;

interface MigratedState<Machine extends AnyStateMachine> {
  /** Any state value is allowed, because the stored value has the type of an earlier release. */
  readonly value: StatePath<Machine> | (string & {}) | Exclude<StateValue, string>;
  readonly context: ContextsIn<SnapshotFrom<Machine>>;
}

/** The contexts of a machine and its child machines. Untyped children may have any context. */
type ContextsIn<Snapshot> = unknown extends Snapshot
  ? unknown
  : Snapshot extends { context: infer Context; children: infer Children }
    ? Context | ContextsIn<SnapshotOfChild<Children[keyof Children]>>
    : never;

type SnapshotOfChild<Child> = Child extends { getSnapshot(): infer Snapshot } ? Snapshot : never;

/**
 * The paths of the states of a machine that was created with `setup`.
 *
 * @example
 * const path: StatePath<typeof order> = 'shipping.packed';
 */
export type StatePath<Machine extends AnyStateMachine> = PathsOf<StateValueFrom<Machine>>;

type PathsOf<Value> = string extends Value
  ? string
  : Value extends string
    ? Value
    : {
        [Name in keyof Value & string]: Name | `${Name}.${PathsOf<NonNullable<Value[Name]>>}`;
      }[keyof Value & string];

export interface Definition {
  readonly machine: AnyStateMachine;
  readonly migrate: Migrate | undefined;
  /** The time after which a call of `migrate` is terminated. */
  readonly migrateTimeoutMs: number;
  /** Names for the actor logic that no `setup()` names. */
  readonly actors: ReadonlyMap<string, AnyActorLogic>;
  /** The names of all machines of the process. `actors` includes them. */
  readonly machines: readonly string[];
  /** The definitions of those machines, by name. */
  readonly peers: ReadonlyMap<string, Definition>;
  readonly constants: Constants;
}

/** An event for an actor that arises outside a step: from a job, or from a plain action. */
export interface Signal {
  /** Distinguishes an instance from an earlier one with the same id. Undefined matches any. */
  readonly incarnation: string | undefined;
  /** The numbers of the recipient and, if a job sent the event, of that job. */
  readonly to: number;
  readonly from?: number;
  readonly event: AnyEventObject;
  /** The event carries a job's result, so it must not be dropped. */
  readonly isResult?: boolean;
  /** The result is the error of this attempt, and the job must run again after the delay. */
  readonly retry?: { readonly attempt: number; readonly delayMs: number };
  readonly create?: Creation | undefined;
  /**
   * Shared by the events that a job sends while it starts, or while it receives one event. XState
   * queues such a _burst_, so all of it arrives even if one event stops the job. It is not stored.
   */
  readonly burst?: symbol | undefined;
}

/** Work that a step asks for. It takes place only if the step is committed. */
export type Effect =
  | { readonly type: 'action'; readonly run: () => void }
  | {
      readonly type: 'message';
      readonly key: string;
      readonly body: string;
      /** The part of `body` that lists the sender's handlers; see `handlers.ts`. */
      readonly handlerBytes: number;

      readonly creates: boolean;
      /** Only the incarnation that the message names accepts it. */
      readonly isPinned?: boolean;
    }
  /** A plain action has subscribed to an actor. The subscription ends if the step is undone. */
  | { readonly type: 'subscription'; readonly undo: () => void }
  | LocalEvent;

/** An event for the job with the idempotency key `job` or, if that is empty, an emitted event. */
export interface LocalEvent {
  readonly type: 'event';
  readonly job: string;
  /** The job's number. It is not stored. */
  readonly number?: number;
  readonly event: AnyEventObject;
}

/** An invoked or spawned promise, callback or observable. It runs outside the steps. */
export interface Job {
  readonly idempotencyKey: string;
  /** The job's number in its instance. Later jobs have higher numbers. */
  readonly number: number;
  /** Counts from 1. Only a committed failure increases it; see the option `retries`. */
  readonly attempt: number;
  /** Orders this attempt among the instance's actors. For the first attempt, it is `number`. */
  readonly startNumber: number;
  /** The actor's id, and the name of its logic. */
  readonly id: string;
  readonly src: string;
  readonly logic: AnyActorLogic;
  readonly input: unknown;
  readonly isPromise: boolean;
  supervisor?: JobSupervisor;
  /**
   * Runs the user's logic, which reports through the three functions below. The job calls
   * `checkLease` before each report, and reports nothing if that has stopped it.
   */
  start(checkLease: () => void): RunningJob;
  resolve(output: unknown): void;
  reject(error: unknown): void;
  sendBack(event: AnyEventObject): void;
}

/** Sees the result of an attempt before the instance does. */
export interface JobSupervisor {
  settled(): void;
  /** Returns undefined if the machine must receive the error. */
  retryDelayMs(error: unknown): number | undefined;
}

/** The last failed attempt of a promise that the option `retries` runs again. */
export interface PromiseRetry {
  /** The name of the promise's logic, or else its id. */
  readonly actor: string;
  /** Counts from 1. */
  readonly attempt: number;
  /** The start of the error's message. */
  readonly error: string;
}

export function describeRetry({ actor, attempt, error }: PromiseRetry): string {
  return `attempt ${attempt} of '${actor}' failed: ${error}`;
}

/** The `idempotencyKey` of a job. */
export function jobKeyOf(key: string, incarnation: string | undefined, number: number): string {
  return `${key}/${incarnation}/${number}`;
}

export function instanceKeyOf({ idempotencyKey }: Job): string {
  return idempotencyKey.split('/').slice(0, -2).join('/');
}

export interface RunningJob {
  send(event: AnyEventObject): void;
  /** Aborts a promise's signal, or runs a callback's cleanup. */
  stop(reason?: Error): void;
}

/** The message of the `AbortError` with which `close()` aborts a promise. */
export const SHUTDOWN = 'The process is shutting down, and the promise will run again';

/** The commands for a machine are stored under this prefix and its name; see `delegation.ts`. */
export const COMMANDS = '\0commands ';

/** The store indexes a failed instance under this path, as in `#failed.paying`. It is stored. */
export const FAILED = '#failed';
export const SUSPENDED = '#suspended';
/** An instance in backoff has this path in addition to the paths of its states. */
export const RETRYING = '#retrying';
/** The same for an instance that has set a delayed event aside; see `kept-events.ts`. */
export const SET_ASIDE = '#set-aside';

/**
 * The indexed state of an instance that retries a promise ends with this empty line. Earlier
 * releases omit an empty path from their counts, but would count a named path as a state.
 */
export const RETRYING_PROMISE = '\n';

/** The paths under which the store counts and lists the instances in a state. */
export function indexPathsOf(value: StateValue, prefix: string | false): readonly string[] {
  return leavesOf(prefix ? { [prefix]: value } : value);
}
