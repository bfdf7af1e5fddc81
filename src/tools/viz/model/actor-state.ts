/** The state of an actor at one position in a recording. */

import type { Micros } from '../../../../actors/ports.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';

export interface ActorState {
  readonly status: 'up' | 'paused' | 'down';
  /** True if the actor is down because it finished its work, not because it crashed. */
  readonly hasStopped: boolean;
  /** Increases with each restart. 0 before the first start, or when it is unknown. */
  readonly incarnation: number;
  /** The active states of the statechart, or null while the actor is down. */
  readonly value: StateValue | null;
  /** The machine's snapshot (on threads, its latest sample). Undefined while the actor is down. */
  readonly snapshot: unknown;
  /** On threads, the time of that sample. */
  readonly sampledAt?: Micros;
  /** The last snapshot of the previous incarnation, used to show what is still on its disk. */
  readonly remains: unknown;
  /** How far the actor's clock is ahead of the system clock. */
  readonly clockAheadMicros: Micros;
  /** Set for a family. */
  readonly members?: MemberCounts;
  /** The last exception. It stays until the user restarts the actor, or retries a dead letter. */
  readonly exception?: string | undefined;
}

export const NOT_STARTED: ActorState = {
  status: 'down',
  hasStopped: false,
  incarnation: 0,
  value: null,
  snapshot: undefined,
  remains: undefined,
  clockAheadMicros: 0,
};

/** False for an actor that is down because it has finished, or has not started yet. */
export function hasCrashed(state: ActorState): boolean {
  return state.status === 'down' && !state.hasStopped && state !== NOT_STARTED;
}
