/** Decides how much event data a server sends to the visualizer. */
import type { Interest } from '../../runtime/trace/event-ring.js';

export interface AccessOptions {
  readonly password: string | undefined;
  readonly allowFaults?: boolean;
  readonly hasHistory?: boolean;
}

/**
 * Under heavy load a small sample of events is enough, because a user cannot follow individual
 * messages anyway.
 */
const INTEREST: Interest = { perSlot: 8, payloadBytes: 4_096 };
/** A history is replayed slowly, so it needs all messages of a short burst. */
const HISTORY_INTEREST: Interest = { perSlot: 32, payloadBytes: 32_768 };

/** With a password set, payloads are shown only if the visualizer may also send commands. */
export function interestIn({ password, allowFaults = false, hasHistory }: AccessOptions): Interest {
  const interest = hasHistory ? HISTORY_INTEREST : INTEREST;
  return password === undefined || allowFaults ? interest : { ...interest, payloadBytes: 0 };
}
