/**
 * Errors caused by the environment: disks, files, user code and the command line. Each one reaches
 * the caller as a `ConclaveError` with a stable `code`. Programming errors are plain errors and are
 * fatal. Outcomes that a protocol expects (`notLeader`, `timeout`) are values, never exceptions.
 */

/**
 * Every error code, with a description. This generates the table in `docs/reference/errors.md`.
 *
 * @example
 * console.log(ERROR_CODES[error.code]);
 */
export const ERROR_CODES = {
  USAGE: 'The arguments are invalid. The message says how to correct them.',
  INPUT: 'An input is missing, unreadable or malformed, or a write is too large.',
  OUTPUT: 'The output directory cannot be used.',
  APP: 'User code failed or cannot be loaded. The operation may still have been applied.',
  JOB_FAILED: 'A MapReduce job failed and will not be retried.',
  ACTOR_FAILED: 'An actor failed to start, or died and its policy does not restart it.',
  NO_SUCH_ACTOR: 'No actor or endpoint has this name.',
  NAME_IN_USE: 'A running actor or endpoint already has this name.',
  NAMES_EXHAUSTED: 'The actor system has reached its limit on names. Raise namesMax.',
  TIMEOUT: 'No reply arrived in time. The operation may have taken effect.',
  CLOSED: 'The system or handle has been closed.',
  GROUP_EXISTS: 'A group with this number has already joined the store.',
  UNKNOWN_GROUP: 'The store has no group with this number.',
  LAST_GROUP: 'The last group cannot leave, because its shards would have no owner.',
  UNKNOWN_SHARD: 'The store has no shard with this number.',
  BUSY: 'The change conflicts with one in progress, or a later command cancelled it.',
  DATA_LOCKED: 'Another process is using the data directory.',
  DATA_CORRUPT: 'A file is corrupt, and not just by a torn last write. Nothing was changed.',
  DATA_MISSING: 'The data directory or one of its files was deleted or replaced.',
  DATA_VERSION: 'The data directory or one of its files has an unsupported format.',
  LISTEN: 'Cannot listen: the port is in use or not permitted, or the address is not local.',
  UNREACHABLE: 'No server responds at the address.',
  REFUSED: 'The server refused the request. The message says why.',
  DISK_FULL: 'The disk is nearly full, so writes that add data are refused.',
  MEMORY_FULL: 'The data has reached the memory limit, so writes that add data are refused.',
  STORAGE: 'A file cannot be read, written or synced. Unacknowledged writes may be lost.',
  INTERRUPTED: 'A process signal or an AbortSignal stopped the operation.',
  NOT_FOUND: 'The durable instance, or the member of a family, does not exist.',
  STEP_FAILED: 'A machine threw, looped or made a state that cannot be stored. See `cause`.',
  EVENT_IGNORED: 'A strict call takes no transition.',
  INSTANCE_FAILED: 'A durable instance ended with an error that no state handles. See `cause`.',
  SUSPENDED: 'The work of a durable instance keeps failing. Call `retry()` or `skip()`.',
  INCOMPATIBLE: 'A stored instance or member does not fit the machine, or a later deploy keeps it.',
  FINISHED: 'The machine finished before the awaited state, or before an event arrived.',
  LIMIT: 'A limit was reached. The call had no effect, unless only its reply was too large.',
  CURSOR_EXPIRED: 'A watch cannot continue without a gap. Watch again without a cursor.',
  INVARIANT: 'An internal consistency check failed. This is a bug.',
  INTERNAL: 'The command line hit an unexpected error. This is a bug.',
} as const;

export type ErrorCode = keyof typeof ERROR_CODES;

/**
 * Why a `send` or an `ask` to an actor of a system was rejected.
 *
 * @example
 * const hadNoEffect = (reason: RejectionReason) => ['ignored', 'absent', 'full'].includes(reason);
 */
export type RejectionReason = 'threw' | 'full' | 'ignored' | 'absent' | 'unanswered';

/**
 * The base class of the library's errors. Match on `code`, because messages may change.
 *
 * @example
 * if (error instanceof ConclaveError && error.code === 'TIMEOUT') console.log('outcome unknown');
 */
export class ConclaveError extends Error {
  readonly code: ErrorCode;
  /** The machine and the id of the durable instance that the error concerns, if any. */
  declare readonly machine?: string;
  declare readonly id?: string;
  /** Only for a `send` or an `ask` to an actor of a system. */
  declare readonly reason?: RejectionReason;

  constructor(code: ErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'ConclaveError';
    this.code = code;
  }
}

/** For an error in a report. `JSON.stringify` omits the `message` of an ordinary error. */
export function withEnumerableMessage(error: ConclaveError): ConclaveError {
  return Object.defineProperty(error, 'message', { enumerable: true });
}

export function usage(message: string): ConclaveError {
  return new ConclaveError('USAGE', message);
}

/**
 * Codes that occur only in the cause of a `ConclaveError`: Node.js's code for a thread that could
 * not be created, and the two of `storage/corruption.ts`.
 */
type CauseCode = 'ERR_WORKER_INIT_FAILED' | 'ERR_UNREADABLE' | 'ERR_REPAIRED';

/** Returns true if the error or one of its causes has this code. */
export function hasCode(thrown: unknown, code: ErrorCode | CauseCode): boolean {
  if (!(thrown instanceof Error)) return false;
  return (thrown as { code?: unknown }).code === code || hasCode(thrown.cause, code);
}

/** Disk full, quota exceeded and file too large. Deleting data can resolve all three. */
const DISK_FULL_CODES = ['ENOSPC', 'EDQUOT', 'EFBIG'];
/** The errno for an exceeded quota on Linux and on macOS. Node.js reports it as unknown. */
const QUOTA_ERRNOS = [-122, -69];
const UNKNOWN = /^(UNKNOWN: unknown error|Unknown system error -\d+: Unknown system error -\d+)/;

/** Returns an error's `code`, if any. An exceeded quota is reported as `EDQUOT`. */
export function codeOf(thrown: unknown): string | undefined {
  const { code, errno } = (thrown ?? {}) as { code?: unknown; errno?: unknown };
  if (typeof code !== 'string') return undefined;
  const isQuota = /^unknown/i.test(code) && QUOTA_ERRNOS.includes(errno as number);
  return isQuota ? 'EDQUOT' : code;
}

/** Returns true if the error or one of its causes is a lack of disk space. */
export function isDiskFull(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false;
  return DISK_FULL_CODES.includes(codeOf(thrown) ?? '') || isDiskFull(thrown.cause);
}

const OWNER =
  "check the file's owner and mode, for example with chown -R after a command run as root";
const OPEN_FILES = 'raise the limit on open files (ulimit -n, or LimitNOFILE in systemd)';
const FREE_SPACE = 'the disk is full: free space on it';

/** The operator's remedy for each system error that says nothing about the data in a file. */
const REMEDIES: Readonly<Record<string, string>> = {
  EACCES: OWNER,
  EPERM: OWNER,
  EROFS: 'mount the file system for writing',
  EMFILE: OPEN_FILES,
  ENFILE: OPEN_FILES,
  ENOMEM: 'free memory on the machine',
  ENOSPC: FREE_SPACE,
  EDQUOT: FREE_SPACE,
  EFBIG: FREE_SPACE,
  EIO: "check the disk and the kernel's log",
};

/** Returns the code of the error or of one of its causes, if it is one that has a remedy. */
export function environmentCodeOf(thrown: unknown): string | undefined {
  if (!(thrown instanceof Error)) return undefined;
  const code = codeOf(thrown) ?? '';
  return Object.hasOwn(REMEDIES, code) ? code : environmentCodeOf(thrown.cause);
}

/** Like `messageOf`, followed by the remedy for a system error that has one. */
export function messageWithRemedy(error: unknown): string {
  const remedy = REMEDIES[codeOf(error) ?? ''];
  return remedy === undefined ? messageOf(error) : `${messageOf(error)}; ${remedy}`;
}

/** Returns a `ConclaveError` unchanged, and wraps a system error. `what` says what has failed. */
export function storageError(what: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) return cause;
  return new ConclaveError('STORAGE', `${what}: ${messageWithRemedy(cause)}`, { cause });
}

/** Returns a message for any thrown value. */
export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return textOf(error);
  if (codeOf(error) !== 'EDQUOT') return error.message;
  return error.message.replace(UNKNOWN, 'EDQUOT: disk quota exceeded');
}

/** User code may throw a value that `String` rejects, such as an object without a prototype. */
function textOf(thrown: unknown): string {
  try {
    return String(thrown);
  } catch {
    return 'an error without a message';
  }
}
