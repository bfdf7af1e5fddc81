/** The types of `startSystem`: its options, the running system, and references to actors. */

import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  EventFromLogic,
  InputFrom,
  Observer,
  SnapshotFrom,
  StateValue,
  StateValueFrom,
} from 'xstate';
import type { TimeFilters } from '../../runtime/history/time-filters.js';
import type { ActorSystemOptions, ThreadOptions } from '../../runtime/host/system-options.js';
import type { Abortable } from '../../runtime/support/aborted.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import type { MemberCounts } from '../../runtime/trace/samples.js';
import type { JoinOptions } from '../../store/bootstrap/join-check.js';
import type { CapacityOptions, ReplicaGroupOptions } from '../../store/replicas/options.js';
import type { AdminOptions, ShardAdmin } from '../../store/topology/shard-admin.js';
import type { StatePath } from '../durable/definition.js';
import type { SystemHealth } from './application/health.js';
import type { ActorInspection, ActorTimer } from './application/inspection.js';
import type { Operator } from './cluster/access/operator.js';
import type { SystemDefinition } from './define.js';
import type { ActorStep, CommittedActorStep, MemberTimes } from './history/steps.js';
import type { MemberStatus } from './host.js';
import type { CreateOption } from './messaging/creation.js';
import type { FeedSummary } from './threads/feed.js';

type StorageOption = 'dataDir' | 'fsync';
type ServerOption = 'server' | 'peers' | 'listen' | 'certs' | 'cluster' | 'onServer';

/**
 * The options that run a system on several servers. They are those of `startStore`. Without `join`,
 * `peerPort` is the port for remote callers.
 *
 * @example
 * const options: ClusterOptions = { join: ['a', 'b', 'c'] };
 */
export interface ClusterOptions
  extends Omit<JoinOptions, 'certs'>,
    Pick<ReplicaGroupOptions, 'electionMs' | 'telemetry'>,
    CapacityOptions {
  /** The number of copies of the data; default: one on each server, from 3 to 7. */
  readonly replicas?: number;
}

/**
 * The options of `startSystem`.
 *
 * @example
 * const options: SystemOptions = { module: './commit.ts', network: { preset: 'lossy' } };
 */
export interface SystemOptions
  extends Pick<ActorSystemOptions, StorageOption | ServerOption | 'network' | 'onEvent' | 'signal'>,
    Pick<ThreadOptions, 'supervision' | 'limits'>,
    ClusterOptions {
  /** The JavaScript or TypeScript file that exports the system: a URL, or a path. */
  readonly module: URL | string;
  /** The number of threads that the families share. Default: half the cores, and at most 8. */
  readonly threads?: number;
  /** Runs the named actors on those threads too. By default, each has a thread of its own. */
  readonly shareThreads?: boolean;
  /**
   * Starts without the members whose stored states do not fit the code, and without the state of
   * actors and families that the module lacks. It keeps both. By default, they refuse the start.
   */
  readonly skipIncompatible?: boolean;
  /** Called with every new snapshot of every actor and member, from the first one on. */
  readonly onSnapshot?: (actor: string, snapshot: AnyMachineSnapshot) => void;
  /** Called with each event of an `emit` action. */
  readonly onEmit?: (actor: string, event: AnyEventObject) => void;
  /** Called with each step of every actor and member, once that step is stored. */
  readonly onStep?: (step: CommittedActorStep) => void;
  /**
   * Runs before the actors start, so that an observer sees their first steps.
   *
   * @internal
   */
  readonly beforeStart?: (system: ActorSystem) => unknown;
  /**
   * With this listener, `onSnapshot` gets only a sample of the snapshots of a busy actor or family,
   * which then keeps its speed.
   *
   * @internal
   */
  readonly onSummary?: (name: string, summary: FeedSummary) => void;
  /** @internal The actors' threads print to standard error instead of standard output. */
  readonly redirectsOutput?: boolean;
  /** @internal The caller deletes the `dataDir` at the end, so `persist` may be left out. */
  readonly isDataTemporary?: boolean;
  /** @internal Like `onEvent`, without the warnings of a cluster's store. */
  readonly onActorEvent?: ActorSystemOptions['onEvent'];
  /** @internal Called at the end of the start. */
  readonly onOperator?: (operator: Operator) => void;
}

export interface CallOptions extends Abortable {
  /** Rejects with `TIMEOUT` after this time. Default 5,000, but `waitFor` has no default limit. */
  readonly timeoutMs?: number;
}

export interface EventOptions<M extends AnyStateMachine = AnyStateMachine> extends CallOptions {
  /** Rejects with `EVENT_IGNORED` if the event takes no transition. */
  readonly strict?: boolean;
  /**
   * With false, the call rejects with `NOT_FOUND` instead of creating a member. With `{ input }`, a
   * new member gets that input instead of the family's. Default true.
   */
  readonly create?: CreateOption<M>;
  /**
   * A later call with the same key and event applies nothing, and gives this call's result. The key
   * belongs to one persistent actor or member, and lasts for its `idempotencyKeyTtlMs`.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * A W3C trace context for `onStep` and `traceparentOf`. It follows the messages and invokes that
   * the call causes, and is no part of the event.
   */
  readonly traceparent?: string | undefined;
}

/**
 * The options of a family's `list`.
 *
 * @example
 * const options: MemberListOptions = { state: 'paying', limit: 50 };
 */
export interface MemberListOptions<State = StateValue> extends CallOptions, TimeFilters {
  /**
   * Lists only the members whose snapshot `matches` this state. It omits failed members, unless
   * `status` is `failed`.
   */
  readonly state?: State | undefined;
  readonly status?: MemberStatus['status'] | undefined;
  /** The most members to list; default: no limit. */
  readonly limit?: number | undefined;
  /** Continues after the member that had this `cursor`. */
  readonly cursor?: string | undefined;
}

/**
 * An item of a `list` that has `state`, `status`, `limit`, `cursor` or a filter by time.
 *
 * @example
 * const cursorOf = (page: ListedMember[]) => page.at(-1)?.cursor;
 */
export interface ListedMember extends MemberTimes {
  readonly key: string;
  readonly status: MemberStatus['status'];
  /** The `value` of the member's snapshot. A failed member has its last one. */
  readonly state: StateValue;
  /** Pass it to `list` to continue after this member. It does not expire. */
  readonly cursor: string;
}

/**
 * The result of `RunningSystem.backup`.
 *
 * @example
 * const describe = ({ path, sizeBytes }: SystemBackup) => `${path} has ${sizeBytes} bytes`;
 */
export interface SystemBackup {
  /** The absolute path of the directory. */
  readonly path: string;
  /** The time of the state in the backup, as ISO 8601. */
  readonly createdAt: string;
  readonly sizeBytes: number;
  /** How long the actors have held back their messages and answers. */
  readonly pausedMs: number;
}

/**
 * A message between two persistent actors that its receiver could not handle.
 *
 * @example
 * const describe = ({ receiver, error }: DeadLetter) => `${receiver}: ${error.message}`;
 */
export interface DeadLetter {
  readonly id: string;
  /** The name of an actor, or the address of a member. */
  readonly sender: string;
  readonly receiver: string;
  readonly event: AnyEventObject;
  /** The `input` with which the message creates its member, if the sender gave one. */
  readonly input?: unknown;
  /** Why the message became a dead letter. If its step threw, `cause` is the exception. */
  readonly error: Error;
  readonly createdAt: Date;
  /** Pass it in a filter to continue after this letter, even if the letter is gone by then. */
  readonly cursor: string;
}

/**
 * Selects dead letters, oldest first.
 *
 * @example
 * const filter: DeadLetterFilter = { receiver: 'order', limit: 50 };
 */
export interface DeadLetterFilter {
  /** The name of an actor, the address of a member, or the name of a family for all its members. */
  readonly receiver?: string | undefined;
  /** The most letters to select; default: no limit. */
  readonly limit?: number | undefined;
  /** Continues after the letter that had this `cursor`. */
  readonly cursor?: string | undefined;
}

/**
 * The result of a `retry` or a `discard` with a filter.
 *
 * @example
 * const isComplete = ({ failed }: DeadLetterRepairs) => failed.length === 0;
 */
export interface DeadLetterRepairs {
  /** The number of letters that were retried or discarded, and so deleted. */
  readonly succeeded: number;
  /** The other letters, each with the error that a call with its id would have rejected with. */
  readonly failed: readonly { readonly id: string; readonly error: Error }[];
}

/**
 * The dead letters of a system. They are stored until the application retries or discards them.
 *
 * @example
 * const discardAll = async (letters: DeadLetterCalls) => {
 *   for (const { id } of await letters.list()) await letters.discard(id);
 * };
 */
export interface DeadLetterCalls {
  /** Lists the letters, oldest first. */
  list(options?: DeadLetterFilter & CallOptions): Promise<DeadLetter[]>;
  /** Retries the letters that `list` would give now. Refuses an empty filter or undefined field. */
  retry(filter: DeadLetterFilter, options?: CallOptions): Promise<DeadLetterRepairs>;
  /**
   * Passes the event to its receiver again, out of order, and deletes the letter. Rejects, and
   * keeps the letter, if the step throws again, or the receiver has finished or is gone.
   */
  retry(id: string, options?: CallOptions): Promise<void>;
  /** Deletes the letters that `list` would give now. Refuses an empty filter or undefined field. */
  discard(filter: DeadLetterFilter, options?: CallOptions): Promise<DeadLetterRepairs>;
  /** Deletes the letter. Rejects with `NOT_FOUND` if it does not exist. */
  discard(id: string, options?: CallOptions): Promise<void>;
}

export interface CloseOptions {
  /** The longest wait for the actors. Default 2,000, or up to 10,000 while promises run. */
  readonly drainMs?: number;
  /** By default, running promises may finish. False aborts them at once. */
  readonly finishPromises?: boolean;
}

/**
 * Sends events to an actor, which may be on another server. A call rejects with `FINISHED` if the
 * machine is in a final state. The error's `reason` says whether the event may have been handled.
 *
 * @example
 * const add = (counter: RemoteRef) => counter.send({ type: 'add', amount: 2 });
 */
export interface RemoteRef<M extends AnyStateMachine = AnyStateMachine> {
  readonly name: string;
  /** Resolves when the actor has handled the event and, with `persist`, has stored the step. */
  send(event: EventFromLogic<M>, options?: EventOptions<M>): Promise<void>;
  /**
   * Resolves with the first event that an actor sends to this event's sender. The caller may give
   * the type of that event as `Reply`, which is not checked at run time.
   */
  ask<Reply = AnyEventObject>(event: EventFromLogic<M>, options?: EventOptions<M>): Promise<Reply>;
}

/**
 * An actor of this process. The reference stays valid across restarts.
 *
 * @example
 * const finished = (actor: MachineRef) => actor.waitFor(({ status }) => status === 'done');
 */
export interface MachineRef<M extends AnyStateMachine = AnyStateMachine> extends RemoteRef<M> {
  /** Reads the current snapshot. If the actor is down, this waits for its restart. */
  getSnapshot(options?: CallOptions): Promise<SnapshotFrom<M>>;
  /**
   * Reads the state with its timers and invokes. If the actor has failed or is down, this gives its
   * last stored state and the exception.
   */
  inspect(options?: CallOptions): Promise<ActorInspection<M>>;
  /** Reads the pending timers, earliest first. */
  timers(options?: CallOptions): Promise<readonly ActorTimer[]>;
  /**
   * Reads the steps that the option `history` has recorded, oldest first, even if the actor is
   * down. With `limit`, it returns only that many of the newest steps.
   */
  history(options?: CallOptions & { readonly limit?: number }): Promise<readonly ActorStep[]>;
  /**
   * Calls the listener with each later snapshot. An observer's `complete` follows a final state or
   * `close`, and its `error` follows `ACTOR_FAILED`. Either ends the subscription.
   */
  subscribe(listener: ((snapshot: SnapshotFrom<M>) => void) | Observer<SnapshotFrom<M>>): {
    unsubscribe(): void;
  };
  /**
   * Resolves with the first snapshot from now on that passes the test. Rejects with `FINISHED` if
   * the machine finishes first, and with `ACTOR_FAILED` if the supervisor gives up on the actor.
   */
  waitFor(
    test: (snapshot: SnapshotFrom<M>) => boolean,
    options?: CallOptions,
  ): Promise<SnapshotFrom<M>>;
}

/**
 * The member of a family with one key. It need not exist: `create`, `send` and `ask` create it.
 *
 * @example
 * const exists = async (order: MemberRef) => (await order.getSnapshot()) !== undefined;
 */
export interface MemberRef<M extends AnyStateMachine = AnyStateMachine>
  extends Omit<MachineRef<M>, 'getSnapshot' | 'inspect'> {
  readonly key: string;
  /**
   * Creates the member with this `input`, or else with the family's. If the key already has a
   * member, that member stays unchanged, and `created` is false.
   */
  create(
    options?: Omit<EventOptions, 'strict' | 'create'> & { readonly input?: InputFrom<M> },
  ): Promise<{ readonly created: boolean }>;
  /** Reads the current snapshot, or undefined if the key has no member. */
  getSnapshot(options?: CallOptions): Promise<SnapshotFrom<M> | undefined>;
  /** Like the `inspect` of a named actor. Resolves with undefined if the key has no member. */
  inspect(options?: CallOptions): Promise<ActorInspection<M> | undefined>;
  /** Reads the times of creation and of the last update, or undefined if the key has no member. */
  times(options?: CallOptions): Promise<MemberTimes | undefined>;
  /**
   * Restarts a failed or crashed member from its stored state. A promise whose rejection is still
   * unhandled runs again. Any other member stays as it is. Rejects with `NOT_FOUND` if the key has
   * no member.
   */
  retry(options?: CallOptions): Promise<SnapshotFrom<M>>;
}

/**
 * A family of this process.
 *
 * @example
 * const pay = (orders: FamilyRef) => orders.get('A-17').send({ type: 'pay' });
 */
export interface FamilyRef<M extends AnyStateMachine = AnyStateMachine> {
  readonly name: string;
  /** Returns a reference, and creates nothing. Throws `USAGE` if the key is too long. */
  get(key: string): MemberRef<M>;
  /** Lists the members that the options select, sorted by key, with their states. */
  list<const State extends StateValue = never>(
    options: MemberListOptions<StateIn<M, State>> & ListSelection,
  ): Promise<ListedMember[]>;
  /** Lists all members, sorted by key. A `failed` member has crashed too often. */
  // These options include `state`, so that the compiler reports a wrong state for each signature.
  list<const State extends StateValue = never>(
    options?: MemberListOptions<StateIn<M, State>>,
  ): Promise<{ key: string; status: MemberStatus['status'] }[]>;
  /** Counts the members in each state. A failed member counts only in `total` and `failed`. */
  count(options?: CallOptions): Promise<MemberCounts>;
  /**
   * Stops the member with its timers and invokes, and deletes its state. Resolves when that is
   * stored, also if the key had no member. A later message creates the member afresh.
   */
  remove(key: string, options?: CallOptions): Promise<void>;
}

/**
 * The result of `startSystem`.
 *
 * @example
 * const isolate = (system: RunningSystem) => system.network.disconnect('a');
 */
export interface RunningSystem<S extends SystemDefinition = SystemDefinition>
  extends Pick<ActorSystem, 'network' | 'servers' | typeof Symbol.asyncDispose> {
  readonly actors: {
    readonly [Name in keyof S['actors']]: MachineRef<S['actors'][Name]['machine']>;
  };
  readonly families: {
    readonly [Name in keyof FamiliesOf<S>]: FamilyRef<MachineOf<FamiliesOf<S>[Name]>>;
  };
  readonly deadLetters: DeadLetterCalls;
  /** The lower level, for `pause`, `stats` and `visualize`. */
  readonly actorSystem: ActorSystem;
  /** Returns a reference to the actor `NAME@SERVER`, or with a key, to a member of that family. */
  remote<M extends AnyStateMachine = AnyStateMachine>(
    address: string,
    key: string,
  ): RemoteRef<M> & Pick<MemberRef<M>, 'create'>;
  remote<M extends AnyStateMachine = AnyStateMachine>(address: string, key?: string): RemoteRef<M>;
  /** Reports on each actor and family at once, even while an actor is blocked or down. */
  health(): SystemHealth<keyof S['actors'] & string, keyof FamiliesOf<S> & string>;
  /**
   * Writes the state of all persistent actors and members to a new directory, which `startSystem`
   * opens as its `dataDir`. The backup is a state that a crash could have left, and has every step
   * that was acknowledged before the call. `timeoutMs` limits each wait for an actor.
   */
  backup(destination: string | URL, options?: CallOptions): Promise<SystemBackup>;
  /** Changes the servers of a cluster. Its data is group 1. Throws `USAGE` without `join`. */
  admin(options?: AdminOptions): Omit<ShardAdmin, 'join' | 'leave' | 'move'>;
  /** Ends an actor or a whole family at once, as a crash would. It stays down until `restart`. */
  kill(name: NameIn<S>, options?: Abortable): Promise<void>;
  /**
   * Kills the actor or the family if it is running, and starts it again. For a named actor, that is
   * also a `retry`.
   */
  restart(name: NameIn<S>, options?: Abortable): Promise<void>;
  /**
   * Refuses new calls, lets the actors finish their messages and promises, and stops them.
   */
  close(options: CloseOptions): Promise<void>;
  // This signature comes last, so that `close` still fits wherever a callback is expected.
  close(): Promise<void>;
}

/** The members of `RunningSystem` that `testSystem` lacks. */
export type ThreadsOnly = 'actorSystem' | 'network' | 'servers' | 'remote' | 'backup' | 'admin';

type ListSelection =
  | Record<'state', unknown>
  | Record<'status', unknown>
  | Record<'limit', unknown>
  | Record<'cursor', unknown>
  | { [Name in keyof TimeFilters]-?: Record<Name, unknown> }[keyof TimeFilters];
/** A state of the machine. A `string` that is not a literal is checked only at run time. */
type StateIn<M extends AnyStateMachine, Given> = string extends Given
  ? StateValue | Given
  : StateValueFrom<M> | StatePath<M>;
/** The machines of all actors and families, as a union. */
export type MachinesIn<S extends SystemDefinition> = MachineOf<
  S['actors'][keyof S['actors']] | FamiliesOf<S>[keyof FamiliesOf<S>]
>;
type FamiliesOf<S extends SystemDefinition> = NonNullable<S['families']>;
type MachineOf<T> = T extends { readonly machine: infer M extends AnyStateMachine } ? M : never;
type NameIn<S extends SystemDefinition> = (keyof S['actors'] | keyof FamiliesOf<S>) & string;
