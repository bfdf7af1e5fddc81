/** Validates a user's replica options and converts them to the replicas' units. */

import { DEFAULT_RSM_OPTIONS, type RsmOptions } from '../../actors/rsm/rsm.js';
import type { ActorSystem } from '../host/actor-system.js';
import { usage } from '../support/errors.js';
import { unixMs } from '../support/timers.js';

export interface GivenRsmOptions {
  /** The log size in bytes that forces a snapshot; default 64 MiB. -1 disables snapshots. */
  readonly maxRaftState?: number;
  /** A client session expires after being idle for this long; default: one hour. */
  readonly sessionTtlMs?: number;
}

/** Throws `USAGE`. */
export function rsmOptions(given: GivenRsmOptions, system: Pick<ActorSystem, 'now'>): RsmOptions {
  const { maxRaftState = DEFAULT_RSM_OPTIONS.maxRaftState, sessionTtlMs } = given;
  if (!(maxRaftState >= 0 || maxRaftState === -1)) {
    throw usage(`maxRaftState must be a number of bytes, or -1, not ${maxRaftState}`);
  }
  const sessionTtlMicros =
    sessionTtlMs === undefined
      ? DEFAULT_RSM_OPTIONS.sessionTtlMicros
      : Math.round(sessionTtlMs * 1000);
  if (!(Number.isSafeInteger(sessionTtlMicros) && sessionTtlMicros > 0)) {
    throw usage(`sessionTtlMs must be a number of milliseconds above 0, not ${sessionTtlMs}`);
  }
  return { maxRaftState, sessionTtlMicros, epochMicros: unixMs() * 1000 - system.now() };
}
