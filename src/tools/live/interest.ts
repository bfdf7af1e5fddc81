/** Decides how much event data a server sends to the visualizer. */
import type { Interest } from '../../runtime/trace/event-ring.js';

export interface AccessOptions {
  readonly password: string | undefined;
  readonly allowFaults?: boolean;
}

/**
 * Under heavy load a small sample of events is enough, because a user cannot follow individual
 * messages anyway.
 */
const INTEREST: Interest = { perSlot: 8, payloadBytes: 4_096 };

/** With a password set, payloads are shown only if the visualizer may also send commands. */
export function interestIn({ password, allowFaults = false }: AccessOptions): Interest {
  return password === undefined || allowFaults ? INTEREST : { ...INTEREST, payloadBytes: 0 };
}
