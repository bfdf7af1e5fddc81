/** Limits the total memory held by clients, and selects the clients to disconnect. */

import type { ClientState, ConnectedClient } from './client-state.js';

interface MemoryHolder extends Pick<ConnectedClient, 'inputBytes' | 'outputBytes'> {
  readonly state: Pick<
    ClientState,
    'collected' | 'watched' | 'subscribed' | 'uploadBytes' | 'textBytes'
  >;
}

/** The client memory limit, as a fraction of the data memory limit. */
const SHARE = 1 / 4;
/** The lowest limit. It fits the largest possible reply, with some space for other clients. */
const CLIENT_BYTES_MIN = 64 * 1024 * 1024;

/** The approximate overhead of one watched key. */
const WATCH_BYTES = 200;

export function clientBytesMax(maxMemoryBytes: number): number {
  return Math.max(CLIENT_BYTES_MIN, Math.floor(SHARE * maxMemoryBytes));
}

/** Returns the fewest clients to disconnect to get within `maxBytes`, largest first. */
export function clientsToEvict<C extends MemoryHolder>(
  clients: Iterable<C>,
  maxBytes: number,
): readonly C[] {
  const keeping: C[] = [];
  let excessBytes = -maxBytes;
  for (const client of clients) {
    const keptBytes = keptBy(client);
    if (keptBytes > 0) keeping.push(client);
    excessBytes += keptBytes;
  }
  if (excessBytes <= 0) return [];
  keeping.sort((a, b) => keptBy(b) - keptBy(a));
  const last = keeping.findIndex((client) => {
    excessBytes -= keptBy(client);
    return excessBytes <= 0;
  });
  return keeping.slice(0, last + 1);
}

/** A client's memory: buffers, uploads, names, queued commands, watches and subscriptions. */
function keptBy({ inputBytes, outputBytes, state }: MemoryHolder): number {
  const { collected, subscribed } = state;
  let sizeBytes = inputBytes + outputBytes + state.uploadBytes + state.textBytes;
  sizeBytes += (collected?.sizeBytes ?? 0) + (subscribed?.sizeBytes ?? 0);
  for (const [key] of state.watched) sizeBytes += WATCH_BYTES + key.byteLength;
  return sizeBytes;
}
