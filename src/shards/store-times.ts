/** The times of a store's replicas, where its user gives none. */
import type { RaftOptions } from '../../machines/raft/state.js';
import { raftOptions } from '../raft/cluster-options.js';

/** Where many threads share few cores some wait long; a leader is to survive that. */
export const ELECTION_MS = [300, 600] as const;
/** A network has worse moments than a machine; yet two rounds, after a split vote, fit into 3 s. */
export const ELECTION_BETWEEN_MS = [600, 1_200] as const;
const HEARTBEAT_BETWEEN_MS = 100;
/**
 * Under load an entry takes some milliseconds to commit. A reserve that waits no longer than that
 * is sent each entry by itself after all.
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
