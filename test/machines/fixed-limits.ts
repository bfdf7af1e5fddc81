/**
 * The numbers in simulated code that look like size limits, but are not declared with `limit()`.
 * They are grouped by the reason. Each line has a file and the names in it.
 */

/** Each is an option, which some scenario sets to a small value. The test checks that. */
export const SCENARIO_OPTIONS = `
  actors/rsm/rsm.ts maxRaftState
  machines/raft/state.ts appendBytesMax rewrittenBytesMax uncommittedBytesMax windowBytes
  machines/raft/state.ts windowEntries
`;

/** The simulator uses smaller values instead, through a parameter or a derived `limit()`. */
const DEFAULTS = `
  src/runtime/gateway/frames.ts UNSENT_BYTES_MAX
  src/runtime/router/overflow.ts MAILBOX_INPUTS_MAX
  src/runtime/storage/log/log-format.ts BATCH_BYTES_MAX BODY_BYTES_MAX
  src/runtime/storage/log/segmented-log.ts firstBytes maxBytes
  src/runtime/storage/log/snapshot-files.ts BLOCK_BYTES
  src/services/system/families/partition.ts MEMBERS_MAX firstBytes maxBytes persistent volatile
  src/store/remote/client-protocol.ts CALL_BYTES_MAX
`;

/** Stored entries of earlier releases must replay with exactly these values. */
const RELEASED_RULES = `
  machines/shards/load.ts MOVES_MAX
`;

/** Input beyond them is refused. A small value would only refuse the simulator's workload. */
const INPUT_LIMITS = `
  actors/history-limits.ts HISTORY_BYTES_MAX HISTORY_STEPS_MAX
  actors/kv/commands.ts VALUE_BYTES_MAX
  actors/kv/entry-commands.ts KEYS_MAX
  actors/kv/revision-counter.ts EPOCHS_MAX
  actors/rsm/replicated.ts SESSION_WINDOW
  actors/rsm/reply-limit.ts REPLY_BYTES_MAX
  actors/rsm/wire.ts COMMAND_BYTES_MAX RESULT_BYTES_MAX
  machines/mapreduce/job-spec.ts NAMED_COUNTERS_MAX
  machines/raft/configuration.ts MEMBERS_MAX
  machines/shards/configuration.ts GROUPS_MAX SHARDS_MAX WEIGHT_MAX
  src/runtime/gateway/frames.ts FRAME_BYTES_MAX HELLO_BYTES_MAX
  src/runtime/storage/log/actor-log.ts RECORD_BYTES_MAX
  src/services/durable/instance/draft.ts FREE_HANDLER_BYTES
  src/services/durable/options.ts ATTEMPTS_MAX NAME_LENGTH_MAX
  src/services/durable/record/errors.ts SHORT_ERROR_BYTES depthMax
  src/services/kv/operation-check.ts TICKET_BYTES_MAX
  src/services/redis/protocol/limits.ts ARGUMENTS_MAX INLINE_BYTES_MAX LENGTH_LINE_BYTES_MAX
  src/services/redis/protocol/limits.ts PASSWORD_FAILURES_MAX SKIPPED_BYTES_MAX
  src/services/redis/protocol/limits.ts UNAUTHENTICATED_ARGUMENTS_MAX
  src/services/redis/protocol/limits.ts UNAUTHENTICATED_ARGUMENT_BYTES_MAX
  src/services/redis/protocol/limits.ts COMMAND_BYTES_MAX TRANSACTION_BYTES_MAX VALUE_BYTES_MAX
  src/services/redis/protocol/request-parser.ts DIGITS_MAX
  src/services/redis/store/errors.ts BATCH_BYTES_MAX KEY_BYTES_MAX REPLY_BYTES_MAX
  src/services/redis/store/errors.ts SESSION_ID_BYTES_MAX commandBytes valueBytes
  src/services/redis/store/keys/dump-format.ts REDIS_BYTES_MAX
  src/services/redis/store/keyspace/session-table.ts REPLY_BYTES_MAX SESSIONS_MAX
  src/services/redis/store/parts.ts PARTS_BYTES_MAX WHOLE_BYTES_MAX
  src/services/redis/store/reply.ts DEPTH_MAX
  src/services/system/calls/idempotency-keys.ts KEYS_BYTES_MAX
  src/services/system/cluster/calls/caller-registry.ts CALLERS_MAX
  src/services/system/messaging/addresses.ts KEY_LENGTH_MAX
  src/services/system/messaging/messages.ts STORED_MESSAGE_BYTES_MAX depthMax errorBytesMax
  src/services/system/promise-options.ts CONCURRENCY_MAX
  src/services/system/stepping/child-registry.ts CHILDREN_MAX DEPTH_MAX
  src/services/system/storage/records.ts errorBytesMax
  src/services/system/storage/rows.ts LABEL_LENGTH_MAX
  src/runtime/structured/structured.ts LIST_LENGTH_MAX SET_SIZE_MAX
  src/store/remote/client-protocol.ts REQUEST_BYTES_MAX
`;

/** A guarantee ends at the limit, so a checker could assert nothing beyond it. */
const ENDS_OF_GUARANTEES = `
  actors/durable/deploy-order.ts DEPLOYS_MAX
  actors/durable/roll-call.ts HOSTS_MAX
  actors/kv/change-log.ts CHEAP_VALUE_BYTES
  machines/topology/group-size.ts PER_SERVER_MAX
  src/runtime/router/server-identity.ts MARKS_MAX
  src/services/durable/jobs/job-runner.ts WAITING_EVENTS_MAX
  src/services/durable/xstate/stored-delays.ts RETIRED_MAX
  src/services/system/backpressure.ts CALLBACK_BYTES_MAX DRIVER_BYTES_MAX
  src/services/system/calls/unconfirmed-replies.ts CALLER_BYTES_MAX
  src/services/system/cluster/calls/relay.ts PARKED_REPLIES_MAX
`;

/** They bound waits, retries or endless loops, and not a size. */
const LOOP_BOUNDS = `
  actors/client/distance.ts LONG_INTERVAL
  machines/mapreduce/mr-worker.ts TRIES_MAX
  machines/reducer.ts maxIterations
  src/runtime/host/supervision.ts REMEMBERED_CRASHES_MAX restartsMax
  src/runtime/storage/log/log-identity.ts BACKOFF_BATCHES_MAX
  src/services/durable/xstate/isolated-system.ts MICROSTEPS_MAX
  machines/durable/header.ts DOUBLINGS_MAX
  src/services/durable/xstate/invoke-usage.ts DEPTH_MAX
  src/services/durable/xstate/origins.ts CLOCK_READS_MAX
  src/services/redis/requests/long-read.ts TRIES_MAX
  src/services/system/fatal-work.ts DEATHS_MAX
  src/services/system/links/senders.ts PROBE_TICKS_MAX
  src/services/system/stepping/stepper.ts MICROSTEPS_MAX
  src/services/system/storage/arena.ts sleeps spins
  src/store/remote/client-connection.ts SILENT_TICKS_MAX
  src/store/remote/server-connection.ts SILENT_TICKS_MAX
`;

/** They decide how memory is allocated or copied, and no message or record depends on them. */
const ALLOCATION = `
  actors/codec/byte-strings.ts PIECE
  actors/codec/bytes.ts BRIEF_BYTES_MAX SLAB_BYTES
  src/runtime/router/server-address.ts CACHED_MAX
  src/services/durable/xstate/handlers.ts CACHED_TYPES_MAX
  src/services/kv/lock-session.ts PRUNE_SIZE_MIN
  src/services/redis/protocol/fresh-bytes.ts SHORT_BYTES_MAX
  src/services/redis/protocol/reply-writer.ts SCRATCH_BYTES_MAX SCRATCH_BYTES_MIN
  src/services/redis/store/keyspace/key-index.ts SLOTS_MIN USED_MAX
  src/services/redis/store/keyspace/slabs.ts UNITS_PER_SLAB
  src/services/redis/store/keyspace/warm-memory.ts PAGE_BYTES
  src/services/system/calls/calls.ts #sweepAtSize
  src/services/system/families/member-order.ts LEAF_MEMBERS_MAX
  src/services/system/messaging/flat-events.ts FIELDS_MAX FLAT_BYTES_MAX TEXT_LENGTH_MAX
  src/services/system/stepping/pending-timers.ts SCANNED_MAX
  src/services/system/stepping/state-plans.ts PLANS_MAX
  src/services/system/storage/arena.ts FIRST_BYTES factor fromBytes most
`;

/** They limit warnings, statistics, traces and the checkers themselves. */
const DIAGNOSTICS = `
  machines/mapreduce/job-spec.ts SKIPPED_EXAMPLES_MAX
  machines/mapreduce/job-state.ts NOTES_MAX
  machines/raft/invariants.ts ROUNDS_MAX RUNS_MAX SIZES_MAX
  src/runtime/chart-model/labels.ts PARAMS_LENGTH_MAX
  src/runtime/support/list-of.ts LISTED_MAX
  src/runtime/support/long-task.ts STEPS_PER_REPORT
  src/runtime/support/misspelt.ts LENGTH_MIN WARNINGS_MAX
  src/runtime/trace/record.ts limit
  src/runtime/history/history-step.ts maxBytes maxSteps
  src/runtime/history/step-recorder.ts ERROR_CHARS_MAX
  src/services/durable/record/header.ts ERROR_CHARS_MAX
  src/services/system/history/step-log.ts STEP_CHILDREN_MAX
  src/services/durable/record/values.ts WARNINGS_MAX
  src/services/durable/xstate/jobs.ts RETRY_ERROR_CHARS_MAX
  src/services/mapreduce/output-line.ts QUOTED_UNITS_MAX
  src/services/redis/protocol/error-counts.ts CODES_MAX CODE_BYTES_MAX
  src/services/redis/store/errors.ts QUOTED_BYTES_MAX
  src/services/system/links/dead-letters.ts ERROR_FIELDS_MAX ERROR_TEXT_LENGTH_MAX
  src/services/system/messaging/messages.ts LABEL_BYTES_MAX
  src/services/system/storage/stored-outcomes.ts LAST_ERROR_BYTES_MAX REASON_LENGTH_MAX
  src/runtime/structured/structured-writer.ts ERROR_TEXT_CHARS
`;

/**
 * `conclave sim` omits preallocation, Lua, tracking, slow subscribers and large lock owners. It
 * also omits a system's subscribers and keys, and the limit that a binding sets for a turn.
 */
const NOT_SIMULATED = `
  actors/kv/kv-machine.ts LOGGED_CLAIM_BYTES_MAX
  src/runtime/storage/log/segmented-log.ts PREPARE_BELOW_BYTES PREPARE_FROM_BYTES
  src/services/redis/clients/output-limit.ts hardBytes softBytes
  src/services/redis/dispatch/slow-scripts.ts STEPS_FIRST STEPS_LAST
  src/services/redis/lua/lua.ts MEMORY_BYTES NAMES_BYTES PAGE_BYTES PROGRESS_STEPS SCRATCH_BYTES
  src/services/redis/lua/lua.ts STATIC_START STEPS_UNBOUNDED TEXT_BYTES_MAX WORDS_MAX
  src/services/redis/pubsub/tracking.ts TABLE_BYTES_MAX
  src/services/redis/requests/script-texts.ts TEXT_BYTES_MAX
  src/services/redis/store/glob.ts UNCHARGED_MAX
  src/services/redis/store/scripts/evaluate.ts COPIED_BYTES_MIN
  src/services/redis/store/scripts/libraries.ts LIBRARY_BYTES_MAX
  src/services/redis/store/work.ts STEPS_OF_FLUSH STEPS_OF_PART
  src/services/system/calls/idempotency-keys.ts EXPIRIES_PER_WRITE
  src/services/system/driver.ts VOLATILE_TURN_INPUTS_MAX
  src/services/system/instance.ts BATCH_BYTES_MAX
`;

/** Units, ranges of identifiers, and constants of formats and of arithmetic. */
const NOT_LIMITS = `
  actors/cluster-version.ts RUNNING_VERSION_MIN
  actors/codec/small-lists.ts ITEMS_MAX
  actors/rsm/sessions.ts SECRET_SESSIONS
  actors/rsm/wire.ts HEADS_BYTES_MAX
  actors/shards/shard-slot.ts COPIES_PER_ENTRY
  actors/shards/slots.ts SLOTS
  machines/raft/persistence.ts SNAPSHOT_TOKENS
  machines/raft/reads.ts MILLION
  src/runtime/gateway/place.ts PEER_PORT
  src/runtime/host/endpoint.ts CALLS_FROM
  src/runtime/random/prng.ts LN_2 ONE_MILLION TWO_32
  src/runtime/router/address-id.ts SLOTS_MAX
  src/runtime/router/link-table.ts DELAY_MAX limit
  src/runtime/router/request-numbers.ts RANGE
  src/services/durable/options.ts MIB
  src/services/durable/xstate/earlier-shape.ts STABLE_NUMBER_MAX
  src/services/redis/clients/output-limit.ts MIB g gb k kb m mb
  src/services/redis/clients/settings.ts OWN_BYTES
  src/services/redis/dispatch/missing-types.ts NAME_BYTES_MAX
  src/services/redis/store/call.ts INT32_MAX INT32_MIN
  src/services/redis/store/commands.ts NAME_LENGTH_MAX SHORT_NAME_MAX
  src/services/redis/store/errors.ts MIB
  src/services/redis/store/integers.ts DIGITS_MAX INT64_MAX INT64_MIN
  src/services/redis/store/key-events.ts flushed missed numbered
  src/services/redis/store/keyspace/item.ts WORD
  src/services/redis/store/strings/long-double.ts DECIMAL_EXPONENT_MAX EXPONENT_MAX TEXT_LENGTH_MAX
  src/services/redis/store/strings/long-double.ts EXPONENT_MIN
  src/services/system/links/links.ts BACKLOG_UNIT_BYTES
  src/runtime/structured/structured.ts MARKED_BYTES_MAX
  src/services/system/messaging/caller-table.ts CORRELATIONS_PER_CALLER SLOTS
  src/services/system/messaging/call-header.ts CALLERS_PER_SLOT CORRELATIONS_PER_SLOT
`;

/** Returns one item for each name, with its file. */
export function entriesOf(table: string): string[] {
  return table.split('\n').flatMap((line) => {
    const [file, ...names] = line.trim().split(' ');
    return names.map((name) => `${file} ${name}`);
  });
}

export const FIXED_LIMITS = [
  SCENARIO_OPTIONS,
  DEFAULTS,
  RELEASED_RULES,
  INPUT_LIMITS,
  ENDS_OF_GUARANTEES,
  LOOP_BOUNDS,
  ALLOCATION,
  DIAGNOSTICS,
  NOT_SIMULATED,
  NOT_LIMITS,
].flatMap(entriesOf);
