/** Measures how long a watch has had no contact with the store, for `contactTimeoutMs`. */
import { HEARTBEAT_MS } from '../../../../actors/kv/watch-publisher.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import type { WatchHub } from './watch-hub.js';

/** The key of an internal option of `watch`, with which `conclave kv watch` warns of an outage. */
export const ON_SILENCE = Symbol('onSilence');

export interface ContactOptions {
  /**
   * The watch rejects with `UNREACHABLE` after this many milliseconds without contact with the
   * leader of one of its shards. At least 1,000; default: the watch waits indefinitely.
   */
  readonly contactTimeoutMs?: number | undefined;
}

export interface MonitorOptions extends ContactOptions {
  /** Called regularly with the time without contact, which is 0 while all is well. */
  readonly [ON_SILENCE]?: ((silentMs: number) => void) | undefined;
}

/**
 * Returns a function that stops the monitor. The monitor counts timer ticks instead of reading a
 * clock, so that a pause of this process does not look like a lost store.
 */
export function monitorContact(
  hub: WatchHub,
  shards: readonly number[],
  { contactTimeoutMs: timeoutMs = Infinity, [ON_SILENCE]: onSilence }: MonitorOptions,
  onLost: (error: ConclaveError) => void,
): () => void {
  if (!(timeoutMs >= 2 * HEARTBEAT_MS)) {
    throw usage(`contactTimeoutMs must be at least ${2 * HEARTBEAT_MS}, not ${timeoutMs}`);
  }
  if (timeoutMs === Infinity && onSilence === undefined) return () => {};
  let ageMs = 0;
  const timer = hub.loop.every(HEARTBEAT_MS, () => {
    ageMs += HEARTBEAT_MS;
    const silentMs = Math.min(ageMs, Math.max(...shards.map((shard) => hub.silentMs(shard))));
    onSilence?.(silentMs);
    if (silentMs < timeoutMs) return;
    const message =
      `the watch has had no contact with the store for ${timeoutMs} ms: check the servers, and ` +
      'resume from the last cursor';
    onLost(new ConclaveError('UNREACHABLE', message));
  });
  return () => hub.loop.cancel(timer);
}
