/**
 * The messages between the main thread and an actor thread. They bypass the network and use one
 * control port per thread. The thread is dead once that port has closed.
 */
import type { MessagePort } from 'node:worker_threads';
import type { Address, LogLevel, Micros } from '../../../actors/ports.js';
import type { LogStats } from '../storage/log/actor-log.js';
import type { EventBatch, Interest } from '../trace/event-ring.js';
import type { SharedClock } from './clock.js';
import type { Failure } from './failure.js';
import type { Notice } from './notices.js';

/** The plain data that a thread needs to create one actor. */
export interface ActorSetup {
  readonly name: Address;
  readonly id: number;
  readonly incarnation: number;
  /** URL of the module, and the name of the `ActorBinding` that it exports. */
  readonly module: string;
  readonly exportName: string;
  readonly input: unknown;
  /** If set, `input` has the bytes of `encodeStructured`; see `actor-input.ts`. */
  readonly isInputEncoded?: boolean;
  /** The directory of the actor's log. If undefined, the log is in memory and lost on restart. */
  readonly storageDir: string | undefined;
  /** See `ActorSpec.isReplica`. */
  readonly isReplica?: boolean;
  /** See `ActorSpec.isVerified`. */
  readonly isVerified?: boolean;
  /** The `lostJournalError` of the actor's directory, which only the main thread knows. */
  readonly journalError?: Failure | undefined;
}

/** The startup parameters of a thread, passed as the argument of its Piscina task. */
export interface ThreadBoot {
  readonly thread: number;
  readonly control: MessagePort;
  readonly directory: SharedArrayBuffer;
  /** See `Directory.versionCell`. */
  readonly versionCell: Int32Array;
  readonly links: SharedArrayBuffer;
  readonly flags: SharedArrayBuffer;
  readonly clock: SharedClock;
  readonly epochMicros: Micros;
  readonly seed: string;
  /** See `RequestNumbers`. */
  readonly processOffset: number;
  /** False: writes are not synced; a power failure may lose them. */
  readonly fsync: boolean;
  /** An actor without a directory may write to a log in memory. */
  readonly memory: boolean;
  readonly recording: boolean;
  /** The events that observers want, or undefined if there are no observers. */
  readonly observed: Interest | undefined;
  /** The actors of a dedicated thread. A shared thread starts with none, and gets tenants. */
  readonly setups: readonly ActorSetup[];
}

/** A port to another thread. The receiver takes ownership of it. */
export interface Peer {
  readonly thread: number;
  readonly port: MessagePort;
}

/** The statistics of an actor thread. */
export interface ThreadStats {
  /** Share of the time since the thread's start in which its event loop was busy, 0 … 1. */
  readonly utilization: number;
  readonly heapUsedBytes: number;
  /** The number of messages that its actors sent to unknown names. */
  readonly unknownCount: number;
  readonly actors: readonly ActorStats[];
}

export interface ActorStats {
  readonly name: Address;
  /** The number of turns, and the total number of inputs in them. */
  readonly turnCount: number;
  readonly inputCount: number;
  /** Messages dropped because the mailbox was full. */
  readonly droppedCount: number;
  readonly storage: LogStats;
}

/** The answer of one actor to `drain`; see `system/drain.ts`. */
export interface Activity {
  readonly name: Address;
  /** The number of inputs that the actor has handled. */
  readonly inputCount: number;
  /** The actor is booting, has inputs left, or waits for its disk or for a delayed message. */
  readonly isBusy: boolean;
}

/** A notice on its way to the main thread, or from there to every thread. */
interface NoticeMessage {
  readonly type: 'notice';
  readonly notice: Notice;
  readonly isLocal: boolean;
}

/** The commands for one tenant of a shared thread (`shared-threads.ts`). */
export type ToTenant =
  /** `flags` holds the tenant's own `PAUSE_FLAG`. `index` is that of the shared thread. */
  | {
      readonly type: 'addTenant';
      readonly setup: ActorSetup;
      readonly flags: Int32Array;
      readonly index: number;
    }
  | { readonly type: 'resumeTenant'; readonly actor: Address }
  /** A clean end flushes the log first. Both kinds are answered with `tenantEnded`. */
  | { readonly type: 'endTenant'; readonly actor: Address; readonly isClean: boolean };

export type FromTenant =
  | { readonly type: 'tenantReady'; readonly actor: Address }
  /** The tenant runs no more code, and has closed its files. */
  | { readonly type: 'tenantEnded'; readonly actor: Address; readonly error: Failure | undefined };

export type ToThread =
  | NoticeMessage
  | ToTenant
  | { readonly type: 'connect'; readonly peer: Peer }
  | { readonly type: 'channel'; readonly actor: Address; readonly port: MessagePort }
  | { readonly type: 'stop' }
  /** Makes every replica check its files, even if it is idle. */
  | { readonly type: 'checkFiles' }
  /** Starts observing, or stops if `interest` is undefined. A stop is answered with `observed`. */
  | { readonly type: 'observe'; readonly interest: Interest | undefined }
  /** Asks for the buffered trace events immediately. It is answered with `observed`. */
  | { readonly type: 'shipEvents' }
  /** Calls each `ThreadContext.onDrain` listener. It is answered with `activity`. */
  | { readonly type: 'drain' }
  | { readonly type: 'takeStats' }
  | { readonly type: 'takeRecordings' };

export type FromThread =
  /** The thread is measuring its clock's offset, and waits for `processClock.publish()`. */
  | { readonly type: 'clockWanted' }
  /** All actors of the thread have booted. */
  | { readonly type: 'ready' }
  /** An actor threw an exception or failed to boot. The thread then exits. */
  | { readonly type: 'failed'; readonly actor: Address; readonly error: Failure }
  /** All actors have stopped cleanly, on request or because their machines are final. */
  | { readonly type: 'stopped'; readonly reason: 'stopped' | 'finished' }
  /** A file has gone bad. Its cause may have hit others, so all threads get `checkFiles`. */
  | { readonly type: 'repairStarted'; readonly directory: string }
  | { readonly type: 'stats'; readonly stats: ThreadStats }
  | { readonly type: 'activity'; readonly actors: readonly Activity[] }
  | {
      readonly type: 'recordings';
      readonly recordings: readonly (readonly [Address, Uint8Array])[];
    }
  | { readonly type: 'events'; readonly batch: EventBatch }
  /** All buffered trace events have been sent. */
  | { readonly type: 'observed' }
  | FromTenant
  | NoticeMessage
  | LogLine;

/** A line that an actor wrote for the operator. */
export interface LogLine {
  readonly type: 'log';
  /** Empty if the line is about the whole system. */
  readonly actor: Address;
  readonly at: Micros;
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>> | undefined;
  /** The name of a structured event (`ThreadContext.report`). Absent in an actor's own lines. */
  readonly event?: string;
}

/** The `LogLine.event` for messages that were dropped at a limit. */
export const OVERFLOW_EVENT = 'messages_dropped';
/** The `LogLine.event` for an actor that has used a port after its turn. */
export const LATE_CALL_EVENT = 'late_port_call';
/** The `LogLine.event` for an exception that a user's actor or its family has survived. */
export const STEP_FAILED_EVENT = 'step_failed';
/** The `LogLine.event` for an unhandled rejection on a thread of a user's system. */
export const UNHANDLED_REJECTION_EVENT = 'unhandled_rejection';
/** The `LogLine.event` for a `close` that has stopped actors which still had work. */
export const DRAIN_TIMEOUT_EVENT = 'drain_timed_out';
/** The `LogLine.event` for a restart that has read a user's module again, which may be edited. */
export const MODULE_LOADED_EVENT = 'module_loaded';
/** The `LogLine.event` for stored state that no actor of a user's module will load. */
export const UNUSED_STATE_EVENT = 'unused_state';
/** The `event` of the warning that stored states may have lost a renamed field. */
export const MISSING_FIELDS_EVENT = 'missing_fields';
/** The `event` of the warning that `skipIncompatible` has set members aside. */
export const SKIPPED_MEMBERS_EVENT = 'members_skipped';

/** The index of the word in `flags` that is 1 while the thread should pause between turns. */
export const PAUSE_FLAG = 0;
/**
 * The index of the word in `flags` that is 1 while a batch of events is on its way to the main
 * thread. A flag is used because acknowledgement messages would wake every thread of a busy system
 * ten times a second.
 */
export const UNTAKEN_FLAG = 1;
/** The index of the word in `flags` that increases while a replica is saving its state again. */
export const REPAIR_PROGRESS = 2;
export const FLAG_WORDS = 4;
/** The `event` of the warning that a message has become a dead letter. */
export const DEAD_LETTER_EVENT = 'dead_letter';

/** Whether a `step_failed` event needs no line of its own, because its dead letter gets one. */
export function isPrintedAsLetter(fields: Readonly<Record<string, unknown>> | undefined): boolean {
  return fields?.['isDeadLetter'] === true && fields['count'] === undefined;
}
/** The `event` of the warning that an actor or a member in a final state has ignored a message. */
export const IGNORED_MESSAGE_EVENT = 'message_ignored';
/** The `event` of the warning that a promise has rejected, and that `retries` runs it again. */
export const ATTEMPT_FAILED_EVENT = 'attempt_failed';
/** The `event` of the warning that one end of a reliable link has older data than before. */
export const LINK_GAP_EVENT = 'link_gap';
