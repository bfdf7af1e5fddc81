/** Decides how much event data a server sends to the visualizer. */
import type { Interest } from '../trace/event-ring.js';

export interface AccessOptions {
  readonly password: string | undefined;
  readonly allowFaults?: boolean;
}

/** A small sample is enough under heavy load, when single messages cannot be followed anyway. */
const INTEREST: Interest = { perSlot: 8, payloadBytes: 4_096 };

/** With a password set, payloads are shown only if the visualizer may also send commands. */
export function interestIn({ password, allowFaults = false }: AccessOptions): Interest {
  return password === undefined || allowFaults ? INTEREST : { ...INTEREST, payloadBytes: 0 };
}
