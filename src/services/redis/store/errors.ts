/**
 * Size limits and error replies. Errors that Redis also has must match its text exactly. The others
 * must not change either: a script can store an error text, so it affects log replay.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { ErrorReply } from './reply.js';
import type { Argv } from './request.js';

export const KEY_BYTES_MAX = 64 * 1024;
const MIB = 1024 * 1024;

/** The maximum size of a value, and of all arguments of a command together. */
export interface SizeLimits {
  readonly valueBytes: number;
  readonly commandBytes: number;
}

/** The limits for requests not marked as wide: small commands, and entries of older logs. */
export const LIMITS: SizeLimits = { valueBytes: MIB, commandBytes: 4 * MIB };
/** The limits for requests marked as wide. Values above `LIMITS` are uploaded in chunks. */
export const WIDE_LIMITS: SizeLimits = { valueBytes: 32 * MIB, commandBytes: 12 * MIB };
/**
 * The maximum size of a transaction, and of the values in a reply. It is large enough for a value
 * of the maximum size.
 */
export const BATCH_BYTES_MAX = 40 * MIB;
/** The maximum size of a script's reply, and of the messages that it publishes. */
export const REPLY_BYTES_MAX = 16 * MIB;

const error = (words: string): ErrorReply => ({ error: words });

export const SYNTAX_ERROR = error('ERR syntax error');
export const NOT_AN_INTEGER = error('ERR value is not an integer or out of range');
export const INT32_OUT_OF_RANGE = error(
  `ERR value is out of range, value must between ${-(2 ** 31)} and ${2 ** 31 - 1}`,
);
export const NOT_A_FLOAT = error('ERR value is not a valid float');
export const OFFSET_OUT_OF_RANGE = error('ERR offset is out of range');
export const OVERFLOW = error('ERR increment or decrement would overflow');
export const UNDERFLOW = error('ERR decrement would overflow');
export const NOT_FINITE = error('ERR increment would produce NaN or Infinity');
export const NO_SUCH_KEY = error('ERR no such key');
export const SAME_OBJECT = error('ERR source and destination objects are the same');
export const NO_SUCH_DATABASE = error('ERR DB index is out of range');
export const NO_FIRST_DATABASE = error('ERR invalid first DB index');
export const NO_SECOND_DATABASE = error('ERR invalid second DB index');
export const INVALID_CURSOR = error('ERR invalid cursor');
export const INVALID_SLOT = error('ERR Invalid slot');
export const INVALID_SLOT_OR_COUNT = error('ERR Invalid slot or number of keys');
export const NX_AND_OTHERS = error(
  'ERR NX and XX, GT or LT options at the same time are not compatible',
);
export const GT_AND_LT = error('ERR GT and LT options at the same time are not compatible');
export const EXEC_ABORTED = error('EXECABORT Transaction discarded because of previous errors.');
export const KEY_TOO_LONG = error(`ERR key is too long, at most ${KEY_BYTES_MAX} bytes (64 KiB)`);
export function valueTooLong({ valueBytes }: SizeLimits): ErrorReply {
  return error(`ERR value is too long, at most ${valueBytes} bytes (${valueBytes / MIB} MiB)`);
}

export function commandTooLong({ commandBytes }: Pick<SizeLimits, 'commandBytes'>): ErrorReply {
  return error(
    `ERR command is too long, at most ${commandBytes} bytes (${commandBytes / MIB} MiB)`,
  );
}

/** For `APPEND` and `SETRANGE`, when the result would exceed the limit. */
export function stringTooLong({ valueBytes }: SizeLimits): ErrorReply {
  return error(`ERR string exceeds maximum allowed size (${valueBytes} bytes)`);
}

export const TOO_MANY_PARTS = error(
  'TRYAGAIN Too many long values are on their way; the command has had no effect',
);
/** The uploaded chunks of a value expired before their command arrived. */
export const PARTS_GONE = error(
  'TRYAGAIN The parts of a long value are not there any more; the command has had no effect',
);

function replyTooLong(sizeBytes: number): ErrorReply {
  return error(`ERR reply is too long, at most ${sizeBytes} bytes (${sizeBytes / MIB} MiB)`);
}

export const REPLY_TOO_LONG = replyTooLong(REPLY_BYTES_MAX);
export const VALUES_TOO_LONG = replyTooLong(BATCH_BYTES_MAX);

/** For `RESTORE`. */
export const BUSY_KEY = error('BUSYKEY Target key name already exists.');
export const DAMAGED_DUMP = error('ERR DUMP payload version or checksum are wrong');
export const BAD_DUMP = error('ERR Bad data format');

export function invalidValue(name: string, what: string): ErrorReply {
  return error(`ERR Invalid ${name} value, ${what}`);
}

/** For CONCLAVE.SESSION. */
export const SESSION_ID_BYTES_MAX = 256;
export const SESSION_ID_TOO_LONG = error(
  `ERR session id is too long, at most ${SESSION_ID_BYTES_MAX} bytes`,
);
export const TOO_MANY_SESSIONS = error('BUSY too many sessions are kept, try again later');
export const NOT_IN_A_SESSION = error('ERR a session executes commands on keys only');

export function staleSequence(last: number): ErrorReply {
  return error(`STALE the last sequence number of this session is ${last}`);
}

/** For requests that a correct Redis server never sends. */
export const WRITES = error('ERR this command writes and cannot be a query');
export const NOT_OF_KEYS = error('ERR this command is not one on keys');
export const NOT_A_REQUEST = error('ERR not a request of this version');

/** For CONCLAVE.PUT. */
export const NO_KEY = error('NOKEY');

export function wrongVersion(version: number): ErrorReply {
  return error(`VERSION ${version}`);
}

export function wrongArity(name: string): ErrorReply {
  return error(`ERR wrong number of arguments for '${name}' command`);
}

export function invalidExpireTime(name: string): ErrorReply {
  return error(`ERR invalid expire time in '${name}' command`);
}

/** The maximum length of the name, and of the arguments, that an error quotes. */
const QUOTED_BYTES_MAX = 128;

/** Redis's error for an unknown command. */
export function unknownCommand(argv: Argv): ErrorReply {
  let quoted = '';
  for (const word of argv.slice(1)) {
    if (quoted.length >= QUOTED_BYTES_MAX) break;
    quoted += `'${textOf(word, QUOTED_BYTES_MAX - quoted.length)}' `;
  }
  const name = textOf(argv[0] ?? new Uint8Array(), QUOTED_BYTES_MAX);
  return error(`ERR unknown command '${name}', with args beginning with: ${quoted}`);
}

/** Redis's error for an unknown subcommand of a container such as `CONFIG`. */
export function unknownSubcommand(container: Uint8Array, given: Uint8Array): ErrorReply {
  const quoted = textOf(given, QUOTED_BYTES_MAX);
  return error(`ERR unknown subcommand '${quoted}'. Try ${textOf(container).toUpperCase()} HELP.`);
}

export function unknownOption(option: Uint8Array): ErrorReply {
  return error(`ERR Unsupported option ${textOf(option)}`);
}

/** Formats an argument for an error: cut at the first NUL as in C, with line breaks replaced. */
function textOf(word: Uint8Array, lengthMax = word.length): string {
  const zero = word.indexOf(0);
  const end = Math.min(zero < 0 ? word.length : zero, lengthMax);
  return stringOf(word.subarray(0, end)).replaceAll(/[\r\n]/g, ' ');
}

export const NO_FUNCTION: ErrorReply = { error: 'ERR Function not found' };
export const NOT_BUSY: ErrorReply = { error: 'NOTBUSY No scripts in execution right now.' };

/** The error for each exhausted resource. `OOM` would be misleading for a full disk. */
export const NO_ROOM = {
  memory: { error: "OOM command not allowed when used memory > 'maxmemory'." },
  disk: {
    error: 'DISKFULL The disk of the server is nearly full: free space on it, or delete keys',
  },
} as const;

/** The reply to an `EXEC` that has executed nothing. */
export function discardedBecause({ error }: ErrorReply): ErrorReply {
  return { error: `EXECABORT Transaction discarded because of: ${error.replace(/^ERR /, '')}` };
}

export function reusedSequence(sequence: number): ErrorReply {
  const remedy = 'use the next number, or a new session id after a restart';
  return error(
    `REUSED this session has used the number ${sequence} for another command: ${remedy}`,
  );
}
