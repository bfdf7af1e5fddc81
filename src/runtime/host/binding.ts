/**
 * How a host loads an actor. A module exports a binding, which holds the actor's definition and
 * creates its custom ports. Worker threads import the module by URL. The simulator receives the
 * binding directly.
 */

import type { MessagePort } from 'node:worker_threads';
import type { Observation } from '../../../actors/actor.js';
import type { AnyActorDefinition } from '../../../actors/define-actor.js';
import type {
  Address,
  Envelope,
  LogLevel,
  Micros,
  Outgoing,
  RecordArchive,
} from '../../../actors/ports.js';
import type { SnapshotFiles } from '../../../actors/raft/snapshot-store.js';
import type { OverflowListener } from '../router/overflow.js';
import type { ClusterClock } from '../router/thread-directory.js';
import type { LogOwner } from '../storage/disk/actor-log-files.js';
import type { SegmentSizes } from '../storage/log/segmented-log.js';
import type { StepDetails } from '../trace/record.js';
import type { Endpoint } from './endpoint.js';
import type { NoticeBoard } from './notices.js';

type LogFields = Readonly<Record<string, unknown>>;

/** The host facilities that an actor's custom ports can use. */
export interface PortContext {
  readonly name: Address;
  readonly incarnation: number;
  /** The plain data passed to `spawn`. */
  readonly input: unknown;
  /** Puts `{ type: 'completed', port, event }` in the actor's mailbox and schedules a turn. */
  complete(port: string, event: unknown): void;
  /** Registers a cleanup that runs when the actor stops cleanly, but not when it is killed. */
  onStop(cleanup: () => void | Promise<void>): void;
  /** Present on worker threads, and absent in the simulator. */
  readonly thread?: ThreadContext;
}

/** The thread facilities that an actor's custom ports can use, also during their construction. */
export interface ThreadContext {
  /**
   * Calls the listener after each turn, with the machine's snapshot and the times at which the turn
   * ended and started. An exception is a crash.
   */
  onTurn(listener: (state: unknown, now: Micros, startedAt: Micros) => void): void;
  /**
   * Calls the listener with the duration of each fsync of the log. For `cpuMicros` of that time,
   * the thread was waiting for a CPU or was busy with other work.
   */
  onSync(listener: (micros: Micros, cpuMicros: Micros) => void): void;
  /** Logs a structured event. Unlike the `logger` port, this also works between turns. */
  report(level: LogLevel, event: string, message: string, fields: LogFields): void;
  /**
   * Calls the listener with each port that `ActorSystem.channel` opens. Such a port lets another
   * thread reach the actor without the network. The listener must close the port.
   */
  onChannel(listener: (port: MessagePort) => void): void;
  /** Registers a function that gives observers a small summary of the ports, as plain data. */
  onShow(show: () => unknown): void;
  /**
   * Notifies observers that the summary of `onShow` has changed between the actor's steps. The
   * cause may be the step of a machine that the actor runs under another name.
   *
   * @internal
   */
  shownChanged(name?: Address, step?: Omit<Observation, 'now'>): void;
  /**
   * Registers a function that adds details to the traced steps of all actors on this thread.
   *
   * @internal
   */
  describeSteps(detailsOf: (step: Omit<Observation, 'now'>) => StepDetails): void;
  /**
   * Whether the system has an observer now.
   *
   * @internal
   */
  isObserved(): boolean;
  /**
   * Shows observers a message that travels inside untraced ones, such as the packets of a link.
   *
   * @internal
   */
  traceMessage(type: 'send' | 'deliver', message: CarriedMessage): void;
  /**
   * Registers a function that returns the messages to send while a long task blocks this shared
   * thread. It may be called in the middle of a turn, so it may only queue inputs.
   *
   * @internal
   */
  onBlocked(keepalives: (state: unknown) => readonly Outgoing[]): void;
  /**
   * Makes `ActorSystem.drain` wait for this actor. It calls the listener repeatedly, between turns,
   * and the listener returns true while its ports hold work that is not in the mailbox.
   *
   * @internal
   */
  onDrain(isBusy: () => boolean): void;
  /** @internal */
  watchMailbox(watcher: MailboxWatcher): void;
  /**
   * Runs a port's work immediately, between turns. As in a turn, an exception crashes the actor.
   * Does nothing once the actor has ended.
   */
  guard(work: () => void): void;
  /**
   * Makes the writes of all earlier turns durable, even with `fsync: false`. Use it for data that
   * must survive a power failure because other nodes rely on it. Throws `STORAGE`.
   */
  secureLog(): void;
  /** The highest recent fsync latency, or 0 if there has been no fsync. */
  syncMicros(): Micros;
  /** The actor's clock. */
  now(): Micros;
  /** Unix time in milliseconds: the time of a majority of servers if known, else the local time. */
  unixMs(): number;
  /** The time on which a majority of servers agree. */
  clusterClock(): ClusterClock;
  /** The version of the formats that the actor may write and send. It never decreases. */
  clusterVersion(): number;
  /** Reports of dead actors and new leaders, from all threads and servers. */
  readonly notices: NoticeBoard;
  /** Reads back the actor's records. Undefined if the log does not support that. */
  readonly archive: RecordArchive | undefined;
  /**
   * Opens the store for large snapshots. Returns undefined if snapshots are stored in the log
   * instead. Throws `STORAGE`.
   */
  openSnapshots(): SnapshotFiles | undefined;
}

/** @internal */
export interface CarriedMessage {
  /** Connects the send with the delivery. It must differ from the router's numbers. */
  readonly number: number;
  readonly from: Address;
  readonly to: Address;
  readonly payload: Uint8Array;
}

/** @internal */
export interface MailboxWatcher {
  /** Receives the number of waiting inputs after each turn, and from time to time as it grows. */
  onLength(length: number): void;
  /** Returns the answer to a message that the full mailbox drops, if it has one. */
  answerOverflow(envelope: Envelope): Outgoing | undefined;
}

/** The default export name of a module's `ActorBinding`. */
export const ACTOR = 'actor';

/**
 * The export of an actor's module: the actor's definition and its custom ports.
 *
 * @example
 * export const actor: ActorBinding = { definition: defineActor(machine, behaviour) };
 */
export interface ActorBinding {
  readonly definition: AnyActorDefinition;
  /** Creates the ports that the actor needs in addition to `ActorPorts`, by name. */
  readonly ports?: (context: PortContext) => Readonly<Record<string, unknown>>;
  /**
   * Lets the only other actor of a shared thread block that thread while it syncs, which is faster.
   *
   * @internal
   */
  readonly isMostlyIdle?: boolean;
  /**
   * The actor keeps running after its machine has reached a final state.
   *
   * @internal
   */
  readonly outlivesMachine?: boolean;
  /** @internal Lowers the number of inputs that a thread handles in one turn. */
  readonly turnInputsMax?: number;
  /** @internal The actor writes no records, so it needs no files, even with a data directory. */
  readonly storesNothing?: boolean;
  /** @internal The actor does not start if its log has lost files. */
  readonly logOwner?: LogOwner;
  /** @internal Replaces the default sizes of the log's files. */
  readonly segmentSizes?: SegmentSizes;
  /**
   * Runs on a thread after the log has opened. The actor boots when the promise resolves, and gets
   * the records in the result. A rejection fails the start. Other tenants may boot meanwhile.
   * `takeChannel` resolves with the actor's first channel, which `onChannel` then does not get.
   *
   * @internal
   */
  readonly beforeBoot?: (
    records: Iterable<Uint8Array>,
    takeChannel: () => Promise<MessagePort>,
  ) => Promise<Iterable<Uint8Array>>;
}

/**
 * On worker threads, a module may export this function instead of a binding, for asynchronous setup
 * such as an import. It receives the `input` passed to `spawn`.
 */
export type BindingFactory = (
  input: unknown,
) => ActorBinding | EndpointBinding | Promise<ActorBinding | EndpointBinding>;

/**
 * Runs code that is not an actor, such as a server or a load generator, in its own thread. The code
 * gets a network endpoint instead of a state machine.
 *
 * @example
 * export const actor: EndpointBinding = {
 *   serve: (endpoint) => {
 *     endpoint.onMessage = (request) => endpoint.reply(request, request); // echo
 *   },
 * };
 */
export interface EndpointBinding {
  /** Called once. It must set `endpoint.onMessage` before it returns. */
  readonly serve: (endpoint: Endpoint, context: EndpointContext) => void;
}

/** The thread facilities that an `EndpointBinding` can use. */
export interface EndpointContext extends PortContext {
  /** See `ThreadContext.onChannel`. */
  onChannel(listener: (port: MessagePort) => void): void;
  /** Microseconds since the start of the system. */
  now(): Micros;
  /** The other servers, each written as `@b`. The actor `counter` on that server is `counter@b`. */
  servers(): readonly Address[];
  /** See `ThreadContext.clusterVersion`. */
  clusterVersion(): number;
  /** See `ThreadContext.notices`. */
  readonly notices: NoticeBoard;
  /** See `ThreadContext.guard`. */
  guard(work: () => void): void;
  /** For a gateway: `deliver` receives outbound messages, and the relay injects inbound ones. */
  openRelay(deliver: (envelope: Envelope) => void, blocking?: RelayBlocking): Relay;
}

/** What a gateway does when an actor on the same thread blocks that thread. */
interface RelayBlocking {
  /** Writes the outbound messages now, because a sync may follow. */
  flush(): void;
  /** Keeps the connections open during a long task. */
  keepAlive(): void;
}

/** How a gateway reaches the actors and endpoints of its server. */
export interface Relay {
  /**
   * Delivers a message from the server whose directory name is `server`. The message's `from` and
   * `to` are local names on their respective servers.
   */
  forward(server: Address, message: Envelope): void;
  /** Sends the forwarded messages. */
  flush(): void;
  /**
   * Reports an outbound message that the gateway has dropped at a limit.
   *
   * @internal
   */
  readonly onOverflow: OverflowListener;
}
