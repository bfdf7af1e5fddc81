/** The ports of remote clients and relays in a real process. */
import { createHash, randomBytes, randomInt, randomUUID } from 'node:crypto';
import { elapsedMs } from '../../runtime/host/clock.js';
import { descriptorShortage } from '../../runtime/platform/descriptors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { sleep } from '../../runtime/support/timers.js';
import type { RemotePorts } from './remote-ports.js';
import { backoffMs } from './server-connector.js';

export const NODE_PORTS: RemotePorts = {
  // Sessions also age while the machine is suspended, and only the process clock counts that time.
  // A program may seed `Math.random`, and two callers must not get the same session number.
  loop: { ...THREAD_LOOP, elapsedMs, random: () => randomInt(2 ** 32) },
  newSecret: () => randomUUID(),
  hashSecret: (secret) => createHash('sha256').update(secret).digest('base64url').slice(0, 22),
  randomSessionId: () => Number(randomBytes(8).readBigUInt64LE() >> 12n),
  descriptorShortage,
  warn: (code, message) => {
    process.emitWarning(message, { type: 'ConclaveWarning', code: `CONCLAVE_${code}` });
  },
};

/** Waits between two rounds of attempts at the first connection. */
export function backOff(round: number, signal: AbortSignal | undefined): Promise<void> {
  return sleep(backoffMs(round, THREAD_LOOP), { signal });
}
