/** The services that differ between a thread and the simulator. Each incarnation has its own. */

import type { AnyEventObject, AnyMachineSnapshot, StateValue } from 'xstate';
import type { StepListener } from '../../../actors/define-actor.js';
import type { Address, Micros, StoragePort } from '../../../actors/ports.js';
import type { Failure } from '../../runtime/host/failure.js';
import type { Supervisor } from '../../runtime/host/supervision.js';
import type { MemberCounts } from '../../runtime/trace/samples.js';
import type { ReplyReceipts } from './calls/unconfirmed-replies.js';
import type { MemberTimers } from './families/member-timers.js';
import type { StoredStep } from './history/history-rows.js';
import type { StepReport } from './history/steps.js';
import type { StoredLetter } from './links/dead-letters.js';
import type { LetterQuery } from './links/letter-index.js';
import type { LinkHost } from './links/link-host.js';
import type { CallerTable } from './messaging/caller-table.js';
import type { Delivery } from './messaging/delivery.js';
import type { FailedAttempt, Step, StepperHost } from './stepping/stepper.js';
import type { ActorState, Invoke, Outcome } from './storage/records.js';
import type { ReplicaPort } from './storage/unapplied-rows.js';
import type { MemoryGuard } from './threads/memory-guard.js';

/** The state after a step. For a persistent actor, that is a record which is on disk. */
export type PublishedState = AnyMachineSnapshot | Uint8Array;

/** Receives what an invoke produces. Its methods may be called at any time. */
export interface InvokeListener {
  /** Receives an event of `sendBack`, or one for `onSnapshot`. */
  send(event: AnyEventObject): void;
  settle(outcome: Outcome): void;
  /** Receives an exception that the running invoke has not caught, as in a timer of its own. */
  crash?(error: unknown): void;
  /** Called when the invoke's code is ending the thread. */
  exit?(): void;
  /** Returns the actor's running children by their `systemId`, for the invoke's `system`. */
  namedChildren?(): Record<string, unknown>;
  /** A host that postpones the start of a callback must start it with `bursts.start`. */
  readonly bursts?: { start(invoke: () => RunningInvoke): RunningInvoke };
}

export interface RunningInvoke {
  /** False for a callback or an observable. */
  readonly isPromise: boolean;
  send(event: AnyEventObject): void;
  /** Aborts a promise, or runs the cleanup of a callback or an observable. */
  stop(): void;
}

/** The positions of the counts that an actor or a partition keeps across its incarnations. */
export const ACTOR_COUNTERS = {
  /** The messages that it has taken from its mailbox, and whose steps are stored. */
  finished: 0,
  /** Those among them that it has dropped, without an answer to a caller. */
  dropped: 1,
  /** The exceptions that did not end the router's actor. */
  exceptions: 2,
  /** The messages that an actor or a member has ignored, because it was in a final state. */
  ignored: 3,
  /** See `ActorHealth`. These two are the counts of the present incarnation. */
  retryingPromises: 4,
  waitingPromises: 5,
  /** The time on the supervisor's clock at which its first timer is due, or 0. */
  dueMs: 6,
  length: 7,
} as const;

export type InvokeStatus = 'running' | 'backoff' | 'waiting' | 'stopped';

/** The parts of an inspection that a record does not have. */
export interface RunState {
  /** The Unix time of the inspection. */
  readonly nowMs: number;
  /** The time until each of the record's timers is due. Undefined if the actor is not running. */
  readonly dueInMs: readonly number[] | undefined;
  /** The status of each of the record's invokes. Undefined if the actor is not running. */
  readonly invokes?: readonly InvokeStatus[] | undefined;
  readonly error: Failure | undefined;
  /** Set if the record does not determine the status. */
  readonly status: MemberStatus['status'] | undefined;
}

/** The state is a record, the live data of an actor without `persist`, or why it is unreadable. */
export interface InstanceReport {
  readonly state: Uint8Array | ActorState | Error | undefined;
  readonly run: RunState;
}

/** Unix times. 0 means unknown. */
export interface StoredTimes {
  readonly createdMs: number;
  readonly updatedMs: number;
}

export interface HistoryReport {
  readonly steps: readonly StoredStep[];
  /** Only for a member that exists. */
  readonly times?: StoredTimes | undefined;
}

/** One record of a log, in parts. */
export type LogRecord = readonly Uint8Array[];

/** Answers the application's questions about a named actor or a partition. */
export interface ActorQueries {
  /** Passes undefined for an absent member. A named actor that has crashed does not answer. */
  inspect(name: Address, answer: (report: InstanceReport | undefined) => void): void;
  /** Passes the newest steps, up to the limit. A named actor that has crashed does not answer. */
  readHistory(name: Address, limit: number, answer: (report: HistoryReport) => void): void;
  /** Returns the records of this moment, and holds back all effects of steps until `release`. */
  capture(): Iterator<LogRecord>;
  release(): void;
  listLetters(answer: (letters: readonly StoredLetter[]) => void, query?: LetterQuery): void;
  /** Retries or discards a dead letter. Passes the error if the letter stays, or does not exist. */
  repairLetter(action: 'retry' | 'discard', number: number, answer: (error?: Error) => void): void;
  /** Called when another named actor or partition has restarted. */
  onRestart(name: Address): void;
}

/** Takes the place of a persistent driver's log in a cluster; see `cluster/table/table.ts`. */
export interface TablePort extends StoragePort {
  readonly receipts: ReplyReceipts;
  /** See `RowSource.replica`. */
  readonly replica: ReplicaPort | undefined;
  /** Ends a write. */
  flush(): void;
  /** The listener gets the token of each committed write, between turns. */
  onCommit(listener: (upTo: number) => void): void;
}

/** In each method, `name` is the name of the actor or the address of the member. */
export interface MachineHost extends StepperHost {
  /** Counts the exceptions of a named actor. Undefined if the host never gives up on one. */
  readonly supervisor: Supervisor | undefined;
  /**
   * A user's simulation has none. Its drivers send plain messages, and it has an ideal queue for
   * each reliable link.
   */
  readonly links?: LinkHost;
  readonly table?: TablePort;
  readonly callers?: CallerTable;
  /** A simulation has none. */
  readonly memory?: MemoryGuard;
  /** See `fatal-work.ts`. A user's simulation has none. */
  readonly workMarks?: Float64Array;
  /** The application has set a supervision policy, toward which every exception counts. */
  readonly countsEveryException: boolean;
  /** The time in milliseconds on the supervisor's clock. */
  monotonicMs(): number;
  /** The actor's clock. The simulator has none, because no time passes during its turns. */
  readonly now?: (() => Micros) | undefined;
  /** Whether the application has called `close`. */
  isClosing(): boolean;
  /** Whether the server of a cluster is handing over, so that no promise may start. */
  isHandingOver?(): boolean;
  /**
   * Counts the steps on probation, each of which must end its turn; see `cluster/probation.ts`.
   * Returns undefined without a probation.
   */
  probationSteps?(): number | undefined;
  /** Whether `close` waits for the running promises. Called only while there are some. */
  finishesPromises?(): boolean;
  /** Called once the states that the start has migrated are on disk. */
  readonly onDeployed?: (() => void) | undefined;
  /** Calls the user's code. `event` is undefined at the start. */
  run(name: Address, step: () => Step, event: AnyEventObject | undefined): Step;
  invoke(name: Address, invoke: Invoke, listener: InvokeListener): RunningInvoke;
  /** Throws if the machine may not call `self.send()` now, between its steps. */
  checkLateSend(name: Address): void;
  /** The state of a removed member is undefined. */
  publish(name: Address, state: PublishedState | undefined): void;
  /** Receives the payload of an emitted event. */
  emit(name: Address, payload: Uint8Array): void;
  /** Reports an exception that does not end the router's actor. */
  reportException(
    name: Address,
    message: string,
    error: unknown,
    fate?: { isDeadLetter: boolean },
  ): void;
  /** Reports an event that did not reach a member or an invoke. `cause` is a member's refusal. */
  reportDrop(message: string, cause?: Error): void;
  /** Reports a message that has reached an actor or a member in its final state. */
  reportIgnored?(message: Delivery): void;
  /** Receives each step once it is stored. Only a system with `onStep` has this. */
  readonly reportStep?: ((report: StepReport) => void) | undefined;
  /** Reports a rejected promise that `retries` will run again. `path` is like `item/ship`. */
  reportRetry?(name: Address, failed: FailedAttempt, path: string): void;
  /** Returns true only once for each invoke that the machine declares. */
  isFirstDrop?(invoke: Invoke): boolean;
  /** Called before the start. */
  serve?(queries: ActorQueries): void;
  /** Adds to one of the `ACTOR_COUNTERS`. */
  addCount?(counter: number, count: number): void;
  setCount?(counter: number, count: number): void;
}

export const MEMBER_STATUSES = ['active', 'done', 'failed', 'incompatible'] as const;

export interface MemberStatus extends Partial<StoredTimes> {
  readonly key: string;
  /**
   * `done` is a final state. A `failed` member has crashed too often. An `incompatible` one does
   * not fit the code; see `skipIncompatible`.
   */
  readonly status: (typeof MEMBER_STATUSES)[number];
  /** Only in a list that has a filter, as are the times. */
  readonly state?: StateValue | undefined;
}

export type TimeBounds = readonly [sinceMs?: number | undefined, beforeMs?: number | undefined];

/** The checked options of `list`. */
export interface MemberFilter {
  readonly state: StateValue | undefined;
  readonly status: MemberStatus['status'] | undefined;
  readonly limit: number;
  /** Selects only greater keys. */
  readonly after: string | undefined;
  /** A server of release 0.10.0 neither sends nor applies these. */
  readonly created?: TimeBounds;
  readonly updated?: TimeBounds;
}

/** Answers the application's questions about a partition, once the answers are on disk. */
export interface MemberQueries {
  /**
   * Passes a member's state, the error that has stopped it, or undefined for an absent member. It
   * does not answer for a member that waits for its restart, which will then publish its state.
   */
  read(name: Address, answer: (state: PublishedState | Error | undefined) => void): void;
  list(answer: (members: readonly MemberStatus[]) => void, filter?: MemberFilter): void;
  readCounts?(answer: (counts: MemberCounts) => void): void;
  /** Restarts the member if it has crashed, and then answers as `inspect` does. */
  retry?: ActorQueries['inspect'];
  /** Counts the members for an observer, including steps that are not on disk yet. */
  count?(): MemberCounts;
}

/** The host of one partition of a family. */
export interface PartitionHost extends MachineHost {
  /** Called at the start, with the number of stored members, and those among them that restart. */
  open(count: number, queries: MemberQueries, restarting: Iterable<Address>): void;
  /** Only in tests: whether to evict a member now, although the partition has space for it. */
  evictsEarly?(): boolean;
  /** No member is idle, because the host decides when each timer fires. */
  readonly keepsMembersLoaded?: boolean;
  /** Replaces the partition's own timers, in the replay of a path. */
  readonly memberTimers?: MemberTimers<{ readonly name: Address }>;
  /** Counts a new member. Returns false instead if the family already has `membersMax`. */
  addMember(membersMax: number): boolean;
  removeMember(): void;
  /** See `MailboxLoads`. The simulator has none, so its families never wait for a mailbox. */
  readonly loads?: { readonly isCongested: boolean; add(receivers: readonly Address[]): void };
  /** Creates the supervisor of one member. */
  newSupervisor(): Supervisor;
  /** Called when the supervisor has given up on a member. */
  publishFailure(name: Address, error: Error): void;
  /** Receives the steps of the members, which the actor loop does not see. */
  observe?(name: Address, ...step: Parameters<StepListener>): void;
}
