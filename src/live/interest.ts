/** How much a server tells a page. */
import type { Interest } from '../trace/event-ring.js';

export interface Openness {
  readonly password: string | undefined;
  readonly allowFaults?: boolean;
}

/** What is shown of a flood, in which nobody follows every message. */
const INTEREST: Interest = { perSlot: 8, payloadBytes: 4_096 };

/** Behind a password, what messages say is for those who may send commands. */
export function interestIn({ password, allowFaults = false }: Openness): Interest {
  return password === undefined || allowFaults ? INTEREST : { ...INTEREST, payloadBytes: 0 };
}
