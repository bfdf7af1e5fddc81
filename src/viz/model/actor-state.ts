/** What an actor is at one moment of a recording. */
import type { Micros } from '../../../actors/ports.js';
import type { StateValue } from '../../trace/record.js';

export interface ActorState {
  readonly status: 'up' | 'paused' | 'down';
  /** It is down because its work is done. */
  readonly hasStopped: boolean;
  readonly incarnation: number;
  readonly value: StateValue | null;
  /** The machine's, or on threads the last sample of it; undefined of what is dead. */
  readonly snapshot: unknown;
  /** The last snapshot of a life that is over: what it had on its disk is still there. */
  readonly remains: unknown;
  /** The step that led here. */
  readonly last: LastStep | undefined;
  /** What the actor's own clock is ahead of the system's. */
  readonly clockAheadMicros: Micros;
}

export interface LastStep {
  readonly event: string;
  readonly from: StateValue | null;
  readonly at: Micros;
}

export const NOT_BORN: ActorState = {
  status: 'down',
  hasStopped: false,
  incarnation: 0,
  value: null,
  snapshot: undefined,
  remains: undefined,
  last: undefined,
  clockAheadMicros: 0,
};
