/** The metrics that Conclave exports, and the samples of one scrape. */

type Definition = readonly [type: 'counter' | 'gauge' | 'histogram', labels: string, help: string];

/** The names lack the prefix `conclave_`. The operations guide shows this table. */
export const METRICS = {
  build_info: ['gauge', 'version', 'Always 1.'],
  cluster_info: ['gauge', 'cluster_id', 'Always 1. All members of a cluster have the same id.'],
  serving: ['gauge', '', '1 after startup and before shutdown, except during a cluster conflict.'],
  events_total: ['counter', 'event level', 'Log events, including those not logged.'],
  has_leader: ['gauge', 'group', '1 if this server knows a leader.'],
  leader_changes_total: ['counter', 'group', 'New leaders that this server has seen.'],
  election_duration_seconds: ['histogram', 'group', 'Time without a known leader, per election.'],
  replica_up: ['gauge', 'group replica', '1 if the replica runs and answers within 1 s.'],
  replica_is_leader: ['gauge', 'group replica', '1 if the replica is the leader.'],
  replica_term: ['gauge', 'group replica', 'The current Raft term.'],
  replica_commit_index: ['gauge', 'group replica', 'The last entry known to be committed.'],
  replica_applied_index: ['gauge', 'group replica', 'The last entry applied.'],
  replica_lag_entries: ['gauge', 'group replica', 'Entries that the group committed, not applied.'],
  replica_log_bytes: ['gauge', 'group replica', 'The size of the uncompacted log.'],
  commit_duration_seconds: ['histogram', 'group replica', 'From append to commit, on a leader.'],
  fsync_duration_seconds: ['histogram', 'group replica', 'Syncs of the write-ahead log.'],
  unfinished_shard_moves: ['gauge', '', 'Running and waiting shard moves, in the whole store.'],
  commands_total: ['counter', 'command', "Redis commands, or the library's reads and writes."],
  command_errors_total: ['counter', 'code', 'Error replies, or failed requests of the library.'],
  connected_clients: ['gauge', '', 'Open Redis connections.'],
  keys: ['gauge', 'group', 'The keys of a key/value store, as a local replica has them.'],
  watchers: ['gauge', 'group', 'Open watches that a local leader serves. Each counts once.'],
  memory_used_bytes: ['gauge', '', 'The data in all local replicas.'],
  memory_limit_bytes: ['gauge', '', 'The size at which writes that add data are refused.'],
  heap_used_bytes: ['gauge', '', "The fullest replica's live JavaScript heap."],
  heap_limit_bytes: ['gauge', '', 'The heap size at which writes that add data are refused.'],
  disk_free_bytes: ['gauge', '', 'Free space for the data directory.'],
  disk_reserve_bytes: ['gauge', '', 'With less free space, writes that add data are refused.'],
  process_resident_memory_bytes: ['gauge', '', 'The resident set size of the process.'],
  process_cpu_seconds_total: ['counter', '', 'User and system CPU time of all threads.'],
  peer_up: ['gauge', 'peer', '1 if the other server is connected.'],
  peer_round_trip_seconds: ['gauge', 'peer', 'The round-trip time to the other server.'],
  peer_clock_offset_seconds: ['gauge', 'peer', "How far the other server's clock is ahead."],
  certificate_expiry_timestamp_seconds: ['gauge', 'port kind file serial', 'Unix time.'],
  remote_clients: ['gauge', '', 'Connected or attached clients, including spare connections.'],
  system_active: ['gauge', 'version', "1 if this server runs a system's actors."],
  system_calls_total: ['counter', 'actor outcome', 'The calls of this process to its system.'],
  system_call_duration_seconds: ['histogram', 'actor', 'The latency of those calls.'],
  system_actor_up: ['gauge', 'actor', '1 if the actor, or each partition of the family, runs.'],
  system_members: ['gauge', 'actor', 'The members of a family.'],
  system_state_members: ['gauge', 'actor state', 'The members in a state, without failed ones.'],
  system_failed_members: ['gauge', 'actor', 'Members that stay down until a retry or a restart.'],
  system_dead_letters: ['gauge', 'actor', 'Stored dead letters.'],
  system_waiting_messages: ['gauge', 'actor', 'Messages and calls whose steps are not stored yet.'],
  system_backlog_bytes: ['gauge', '', 'The size of all waiting messages and dead letters.'],
  system_backlog_limit_bytes: ['gauge', '', 'The size of the backlog at which calls are refused.'],
  system_overdue_seconds: ['gauge', 'actor', 'How long the earliest timer has been overdue.'],
  system_retrying_promises: ['gauge', 'actor', 'Promises that have failed, and are retried.'],
  system_waiting_promises: ['gauge', 'actor', 'Promises that wait for `concurrency` or backlog.'],
  durable_instances: ['gauge', 'machine', 'Stored instances, in the whole cluster.'],
  durable_failed_instances: ['gauge', 'machine', 'Failed instances, in the whole cluster.'],
  durable_retrying_instances: [
    'gauge',
    'machine',
    'Instances that retry a failed step, in the whole cluster.',
  ],
  durable_retrying_promise_instances: [
    'gauge',
    'machine',
    'Instances that retry a failed promise, in the whole cluster.',
  ],
  durable_suspended_instances: ['gauge', 'machine', 'Suspended instances, in the whole cluster.'],
  durable_set_aside_instances: ['gauge', 'machine', 'Instances that have set an event aside.'],
  durable_waiting_instances: ['gauge', 'machine', 'Missing instances that have messages waiting.'],
  durable_queued_instances: ['gauge', 'machine', 'Instances whose promises wait for a free slot.'],
  durable_queued_seconds: ['gauge', 'machine', 'The longest wait of a promise for a free slot.'],
  durable_overdue_seconds: ['gauge', 'machine', 'The longest wait of due work for a worker.'],
  durable_active_instances: ['gauge', '', 'Instances with calls, jobs or subscribers here.'],
  durable_pending_calls: ['gauge', '', 'Calls from this process that have not finished.'],
} as const satisfies Record<string, Definition>;

export type MetricName = keyof typeof METRICS;
type Labels = Readonly<Record<string, string | number>>;

export interface Sample {
  readonly name: MetricName;
  /** For a histogram, an array as described in `buckets.ts`. */
  readonly value: number | Float64Array;
  readonly labels: Labels;
}

/** Adds one sample to a scrape. An undefined value is left out. */
export type AddSample = (
  name: MetricName,
  value: number | boolean | Float64Array | null | undefined,
  labels?: Labels,
) => void;

/** One source of samples. */
export interface Collector {
  /**
   * Fetches values from other threads or servers, and caches them. A scrape waits only briefly for
   * this, and then uses the values that are in the cache.
   */
  refresh?(): Promise<unknown>;
  collect(add: AddSample): void;
}
