/** The structured events from which both log lines and event counters are made. */
import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';
import type { LogLevel } from '../../../actors/ports.js';
import { ConclaveError, codeOf, messageOf } from '../../runtime/support/errors.js';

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
  replica_corrupt: 'A replica has corrupt or missing files, and stays down until it is rebuilt.',
  replica_rebuilt: 'A replica with corrupt or missing files was rebuilt from its group.',
  files_repaired:
    "A running replica's or journal's files went bad, and were replaced without loss.",
  file_rebuilt: 'A corrupt or missing JSON file was rebuilt with the help of the other servers.',
  slow_disk: 'An fsync took 250 ms or more.',
  cpu_starved: 'A write waited 250 ms or more, mostly because its thread was busy or got no CPU.',
  capacity: 'Memory or disk space has run low, or there is enough again.',
  peer_connected: 'Another server is connected.',
  peer_unreachable: 'Another server cannot be reached.',
  peer_moved: 'Another server was found at a new address.',
  cluster_conflict: 'A conflict with another cluster has stopped this server, or is over.',
  backup_started: 'This server has begun to take a backup.',
  backup_finished: 'This server has sent a complete backup.',
  backup_failed: 'A backup has failed or was cancelled.',
  restore_started: 'The first start after `restore` or `recover` creates the replicas.',
  cluster_upgraded: 'The cluster version was raised.',
  certificate_reloaded: 'The certificate files have changed, and new connections use them.',
  certificate_invalid: 'The changed certificate files are unusable. The previous ones stay in use.',
  tls_refused: "A Redis client's TLS handshake failed, or its certificate was refused.",
  thread_started: 'A thread has started or restarted.',
  thread_stopped: 'A thread was stopped or killed.',
  thread_failed: 'A thread has crashed.',
  statechart_failed: 'A durable statechart has reported an error to `onError`.',
  system_activated: "This server has begun to run a replicated system's actors.",
  system_deactivated: 'This server has stopped them, after a handover or the loss of its lease.',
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

/** Formats a size for a message: `12 KiB` or `1.4 MiB`. */
export function sizeText(bytes: number): string {
  if (bytes < 2 ** 20) return `${Math.ceil(bytes / 1024)} KiB`;
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/** V8's messages about exhausted resources. They contain no data. */
const RESOURCE_ERRORS: ReadonlySet<string> = new Set([
  'Array buffer allocation failed',
  'Invalid array length',
  'Invalid string length',
  'Map maximum size exceeded',
  'Maximum call stack size exceeded',
  'Set maximum size exceeded',
]);
const FRAMES_MAX = 4;
const CAUSES_MAX = 3;

/**
 * Describes an exception for the log. An arbitrary exception may quote the data that caused it, as
 * those of `JSON.parse` and of a user's code do. Such an exception is described only by its class,
 * the top of its stack, and its causes.
 */
export function describeForLog(error: unknown, causesLeft = CAUSES_MAX): string {
  if (!(error instanceof Error)) return 'an exception';
  const { name, message, cause } = error;
  const code = codeOf(error) ?? '';
  const describeCause = () => (causesLeft > 0 ? describeForLog(cause, causesLeft - 1) : '…');
  // A user's error with a code such as `TIMEOUT` arrives from its thread as a `ConclaveError` too,
  // but keeps its own name.
  if (error instanceof ConclaveError && name === 'ConclaveError') {
    if (code !== 'APP' && code !== 'ACTOR_FAILED') return message;
    // These two codes wrap another exception, and quote its message.
    if (cause === undefined && code === 'ACTOR_FAILED') return message;
    const quoted = cause === undefined ? '' : messageOf(cause);
    if (quoted !== '') return message.replaceAll(quoted, describeCause);
  } else if (isSystemCode(code)) return messageOf(error);
  const kind = /^\w*Error$/.test(name) ? name : 'Error';
  const nodeCode = /^ERR_[A-Z0-9_]+$/.test(code) ? ` [${code}]` : '';
  const reason = RESOURCE_ERRORS.has(message) ? `: ${message}` : '';
  const frames = framesOf(error).slice(0, FRAMES_MAX);
  const place = frames.length === 0 ? '' : ` at ${frames.join(', called by ')}`;
  const causes = cause instanceof Error ? `; caused by ${describeCause()}` : '';
  return `${kind}${nodeCode}${reason}${place}${causes}`;
}

/** The stack frames that have a file and a line. The message is skipped, as it may imitate one. */
export function framesOf({ message, stack = '' }: Error): readonly string[] {
  const start = stack.indexOf(message);
  const frames = start < 0 ? '' : stack.slice(start + message.length);
  return [...frames.matchAll(/^ +at (.*:\d+:\d+\)?)$/gm)].map(([, frame = '']) => frame);
}

/** Whether a code is one of the operating system's, such as `ENOSPC`, or a worker thread's. */
function isSystemCode(code: string): boolean {
  if (code.startsWith('ERR_WORKER_') || Object.hasOwn(constants.errno, code)) return true;
  return [...getSystemErrorMap().values()].some(([name]) => name === code);
}
