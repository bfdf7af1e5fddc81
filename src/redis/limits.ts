/** What a client may send, and how much may wait for it: every bound of the Redis port. */
import { BATCH_BYTES_MAX, LIMITS, WIDE_LIMITS } from '../../actors/redis/errors.js';

/** The longest key; checked where a command's keys are known. */
export const KEY_BYTES_MAX = 64 * 1024;
/** The longest argument, and the longest value. */
export const VALUE_BYTES_MAX = WIDE_LIMITS.valueBytes;
/** All arguments of a command together, long ones too. */
export const COMMAND_BYTES_MAX = 2 * VALUE_BYTES_MAX;
export const ARGUMENTS_MAX = 1024 * 1024;
/** A longer argument goes to the store in parts, before its command. */
export const LONG_WORD_BYTES = LIMITS.valueBytes;
export const PART_BYTES = 256 * 1024;

/** A longer argument is no mistake but an attack, or noise: the connection ends. */
export const SKIPPED_BYTES_MAX = 512 * 1024 * 1024;

/** Before a client has said its password, where there is one. */
export const STRANGER_ARGUMENTS_MAX = 10;
export const STRANGER_ARGUMENT_BYTES_MAX = 16 * 1024;

/** A line that announces a number of arguments or of bytes. */
export const LENGTH_LINE_BYTES_MAX = 64;
export const INLINE_BYTES_MAX = 64 * 1024;

/** What a connection has sent and nobody has looked at; beyond that its socket is not read. */
export const INPUT_BYTES_HIGH = 64 * 1024;
/** Replies that wait for a client to read them; beyond that its requests wait. */
export const OUTPUT_BYTES_HIGH = 1024 * 1024;
/** Requests of one connection that are executed together, and their bytes. */
export const RUN_COMMANDS_MAX = 128;
export const RUN_BYTES_MAX = 1024 * 1024;
/** Shards that they are on: each may answer a reading run with megabytes. */
export const RUN_SHARDS_MAX = 32;
/** Commands of one connection that are executed before another's turn. */
export const TURN_COMMANDS_MAX = 64;
/** Commands of all connections that are on their way; beyond that connections wait. */
export const STORE_BYTES_MAX = 64 * 1024 * 1024;
/** All commands of a transaction together. */
export const TRANSACTION_BYTES_MAX = BATCH_BYTES_MAX;
/** A longer one goes to the store in parts. */
export const LONG_TRANSACTION_BYTES = LIMITS.commandBytes;

/** So many wrong passwords end a connection, after a moment. */
export const PASSWORD_FAILURES_MAX = 5;
export const PASSWORD_DELAY_MS = 1_000;
