/** The structured events from which both log lines and event counters are made. */
import type { LogLevel } from '../../actors/ports.js';
import { ConclaveError, codeOf, messageOf } from '../support/errors.js';

/** The name of each event, with the description that the operations guide shows. */
export const EVENTS = {
  starting: 'The data directory is open, and the replicas are starting.',
  started: 'The store accepts requests.',
  stopping: 'A clean shutdown has begun.',
  stopped: 'All replicas have stopped.',
  fatal: '`conclave serve` exits because of an error.',
  election_started: 'A replica campaigns, because it lost its leader or was asked to take over.',
  leader_elected: 'A group has a new leader.',
  leader_restored: 'A replica that campaigned has found its leader again.',
  leader_stepped_down: 'A replica is no longer the leader.',
  membership_changed: "A group's voters or learners have changed.",
  group_changed: 'A group joins or leaves the store.',
  server_changed: 'A server was added, drained, readdressed or removed.',
  shard_move_started: 'A group has begun to copy a shard from another group.',
  shard_moved: 'A group serves a shard that it has copied.',
  snapshot_written: 'A replica has written a snapshot, and can compact its log.',
  snapshot_installed: 'A replica that was far behind has received a snapshot from its leader.',
  slow_disk: 'An fsync took 250 ms or more.',
  capacity: 'Memory or disk space has run low, or there is enough again.',
  peer_connected: 'Another server is connected.',
  peer_unreachable: 'Another server cannot be reached.',
  peer_moved: 'Another server was found at a new address.',
  thread_started: 'A thread has started or restarted.',
  thread_stopped: 'A thread was stopped or killed.',
  thread_failed: 'A thread has crashed.',
  statechart_failed: 'A durable statechart has reported an error to `onError`.',
  notice: 'Any other message, such as a wrong clock or an expiring certificate.',
} as const;

export type EventName = keyof typeof EVENTS;

/** Names, numbers and durations. A field never holds a key, a value or a secret. */
export type EventFields = Readonly<Record<string, string | number | readonly string[]>>;

export interface LogEvent {
  readonly event: EventName;
  readonly level: LogLevel;
  /** The replica, group, server or thread that the event is about. */
  readonly source: string;
  readonly message: string;
  readonly fields?: EventFields | undefined;
}

/** Formats a duration for a message: `12 ms` or `1.4 s`. */
export function durationText(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

const SYSTEM_CODE = /^(E[A-Z0-9]+|ERR_WORKER_\w+)$/;

/**
 * Describes an exception for the log. An arbitrary exception may quote the data that caused it, as
 * those of `JSON.parse` and of a user's code do. Such an exception is described only by its class
 * and by the place where it was thrown.
 */
export function describeForLog(error: unknown): string {
  if (!(error instanceof Error)) return 'an exception';
  if (error instanceof ConclaveError) {
    const { code, message, cause } = error;
    if (code !== 'APP' && code !== 'ACTOR_FAILED') return message;
    // These two codes wrap another exception, and quote its message.
    if (cause === undefined && code === 'ACTOR_FAILED') return message;
    const quoted = cause === undefined ? '' : messageOf(cause);
    if (quoted !== '') return message.replaceAll(quoted, () => describeForLog(cause));
  } else if (SYSTEM_CODE.test(codeOf(error) ?? '')) return messageOf(error);
  const { name, message, stack = '' } = error;
  const start = stack.indexOf(message);
  const frames = start < 0 ? '' : stack.slice(start + message.length);
  const place = /^ +at (.*:\d+:\d+\)?)$/m.exec(frames)?.[1];
  return `${/^\w*Error$/.test(name) ? name : 'Error'}${place === undefined ? '' : ` at ${place}`}`;
}
