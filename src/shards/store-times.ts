/** The default Raft timings of a sharded store. */
import type { RaftOptions } from '../../machines/raft/state.js';
import { raftOptions } from '../raft/cluster-options.js';

/** Long enough for a leader to survive scheduling delays when many threads share few cores. */
export const ELECTION_MS = [300, 600] as const;
/** For clusters, where latency varies more. Two rounds after a split vote still fit in 3 s. */
export const ELECTION_BETWEEN_MS = [600, 1_200] as const;
const HEARTBEAT_BETWEEN_MS = 100;
/**
 * How long a leader delays sending entries to a deferred follower. Under load a commit takes
 * several milliseconds. With a shorter delay, the follower would receive each entry separately
 * instead of in batches.
 */
const RESERVE_MICROS = 20_000;
const RESERVES_PER_HEARTBEAT = 5;

type GivenTimes = Parameters<typeof raftOptions>[0];

/** Throws `USAGE`. */
export function timedOptions(given: GivenTimes, isAmongServers: boolean): RaftOptions {
  const options = raftOptions(withTimeouts(given, isAmongServers));
  const share = Math.ceil(options.heartbeatMicros / RESERVES_PER_HEARTBEAT);
  const reserveMicros = given.options?.reserveMicros ?? Math.min(RESERVE_MICROS, share);
  return { ...options, reserveMicros };
}

function withTimeouts(given: GivenTimes, isAmongServers: boolean): GivenTimes {
  if (given.options?.electionMinMicros !== undefined) return given;
  const { electionMs = isAmongServers ? ELECTION_BETWEEN_MS : ELECTION_MS } = given;
  const isOurs = isAmongServers && given.options?.heartbeatMicros === undefined;
  const heartbeatMs = Math.min(HEARTBEAT_BETWEEN_MS, electionMs[0] / 3);
  return { ...(isOurs && { heartbeatMs }), ...given, electionMs };
}
