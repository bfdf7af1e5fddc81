/** What all clients of the port together may keep in memory, and who has to go for it. */
import type { ClientState } from './client-state.js';
import type { ConnectedClient } from './port-services.js';

interface Keeping extends Pick<ConnectedClient, 'inputBytes' | 'outputBytes'> {
  readonly state: Pick<
    ClientState,
    'collected' | 'watched' | 'subscribed' | 'uploadBytes' | 'textBytes'
  >;
}

/** As a share of what the data may take. */
const SHARE = 1 / 4;
/** Room for the largest reply to one client, and for others beside it. */
const CLIENT_BYTES_MIN = 64 * 1024 * 1024;

/** What a watched key takes beside its bytes. */
const WATCH_BYTES = 200;

export function clientBytesMax(maxMemoryBytes: number): number {
  return Math.max(CLIENT_BYTES_MIN, Math.floor(SHARE * maxMemoryBytes));
}

/** Those that keep the most, as few as will do: each alone is within its own bounds. */
export function heaviest<C extends Keeping>(clients: Iterable<C>, maxBytes: number): readonly C[] {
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

/** Also what it has collected for a transaction, what it watches and has subscribed to. */
function keptBy({ inputBytes, outputBytes, state }: Keeping): number {
  const { collected, subscribed } = state;
  let sizeBytes = inputBytes + outputBytes + state.uploadBytes + state.textBytes;
  sizeBytes += (collected?.sizeBytes ?? 0) + (subscribed?.sizeBytes ?? 0);
  for (const [key] of state.watched) sizeBytes += WATCH_BYTES + key.byteLength;
  return sizeBytes;
}
