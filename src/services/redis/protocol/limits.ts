/** Size limits of the Redis server: on requests, on buffers and on batches. */

import { limit } from '../../../../machines/limits.js';
import { BATCH_BYTES_MAX, LIMITS, WIDE_LIMITS } from '../store/errors.js';

/** The maximum size of an argument or value. */
export const VALUE_BYTES_MAX = WIDE_LIMITS.valueBytes;
/** The maximum total size of a command's arguments, including large ones. */
export const COMMAND_BYTES_MAX = 2 * VALUE_BYTES_MAX;
export const ARGUMENTS_MAX = 1024 * 1024;
/** Larger arguments are uploaded to the store in chunks, ahead of their command. */
export const LONG_WORD_BYTES = limit('redis.uploadedWordBytes', LIMITS.valueBytes, [150, 199]);
export const PART_BYTES = limit('redis.uploadPartBytes', 256 * 1024, [32, 128]);

/** An oversized argument is skipped up to this size. Beyond it the connection is closed. */
export const SKIPPED_BYTES_MAX = 512 * 1024 * 1024;

/** Stricter limits for clients that have not authenticated yet. */
export const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
export const UNAUTHENTICATED_ARGUMENT_BYTES_MAX = 16 * 1024;

/** The maximum length of a RESP line that holds an argument count or a byte count. */
export const LENGTH_LINE_BYTES_MAX = 64;
export const INLINE_BYTES_MAX = 64 * 1024;

/** The server stops reading a socket while its unparsed input exceeds this. */
export const INPUT_BYTES_HIGH = limit('redis.inputBytes', 64 * 1024, [16, 1024]);
/**
 * The server stops executing a client's commands while its unread replies exceed this. It must be
 * at least the socket's high-water mark, because only the event `drain` resumes the client.
 */
export const OUTPUT_BYTES_HIGH = limit('redis.outputBytes', 1024 * 1024, [16_384, 32_768]);
/** The maximum number and total size of the commands in one run. */
export const RUN_COMMANDS_MAX = limit('redis.runCommands', 128, [1, 8]);
export const RUN_BYTES_MAX = limit('redis.runBytes', 1024 * 1024, [16, 512]);
/** The maximum number of shards in one run. Each shard may reply with megabytes. */
export const RUN_SHARDS_MAX = limit('redis.runShards', 32, [1, 2]);
/** The number of local commands that one connection executes before it yields to others. */
export const TURN_COMMANDS_MAX = limit('redis.turnCommands', 64, [1, 4]);
/** The maximum size of all requests in flight to the store. Beyond it, connections wait. */
export const STORE_BYTES_MAX = limit('redis.storeBytes', 64 * 1024 * 1024, [512, 4096]);
/** The maximum total size of a transaction's commands. */
export const TRANSACTION_BYTES_MAX = BATCH_BYTES_MAX;
/** Larger transactions are uploaded to the store in chunks. */
export const LONG_TRANSACTION_BYTES = LIMITS.commandBytes;

/** After this many wrong passwords, the connection is closed with a delay. */
export const PASSWORD_FAILURES_MAX = 5;
export const PASSWORD_DELAY_MS = 1_000;
