/**
 * The channel between an incarnation of a driver and the thread that runs its server: the messages,
 * and the driver's end. The driver has loaded the module, and waits here for its rows.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import type { Address } from '../../../../actors/ports.js';
import { processClock } from '../../../runtime/host/clock.js';
import { eventDigestOf } from '../../../runtime/support/event-digest.js';
import { type EventLoop, THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import type { Changes } from '../families/summaries.js';
import { recordsIn } from '../storage/rows.js';
import { sharedCounters } from '../threads/feed.js';
import type { DriverLink } from './driver-host.js';
import { replicaPort } from './epoch-rows.js';
import { TableMemory } from './table/table-memory.js';

/** All threads of the process have this clock, so they can compare times in shared memory. */
export const PROCESS_LOOP: EventLoop = {
  ...THREAD_LOOP,
  elapsedMs: () => processClock.now() / 1000,
  // A program may seed or replace `Math.random`, and the id of a caller must never repeat.
  random: () => randomInt(2 ** 32),
};

export const VERDICTS = { waiting: 0, run: 1, fatal: 2 } as const;

/** The first message to a driver. Each later one is the token of a committed write. */
export interface DriverStart extends Pick<DriverLink, 'cells' | 'promises'> {
  readonly driver: Address;
  /** See `StartRows`. */
  readonly rows: readonly Uint8Array[];
  readonly memory: ArrayBufferLike | undefined;
  /**
   * Set if the members were checked against this version, so that each can wait for its first use.
   * Their conversion then changes at most this much.
   */
  readonly changes: Changes | undefined;
}

export type FromDriver =
  | { readonly type: 'loaded' | 'leaseEnd' | 'stepped' }
  | { readonly type: 'write'; readonly rows: Uint8Array; readonly token: number }
  /** The thread is blocked until `verdict` has one of the `VERDICTS`. */
  | { readonly type: 'step'; readonly name: string; readonly verdict: Int32Array };

export interface JoinedDriver {
  readonly records: Iterable<Uint8Array>;
  readonly changes: DriverStart['changes'];
  readonly link: Omit<DriverLink, 'onStop'>;
}

/** Resolves when this server becomes active, or at once for a restart. */
export async function joinServer(port: MessagePort): Promise<JoinedDriver> {
  const post = (message: FromDriver): void => port.postMessage(message);
  post({ type: 'loaded' });
  const [start] = (await once(port, 'message')) as [DriverStart];
  const { driver, rows, memory, changes, cells, promises } = start;
  const link: JoinedDriver['link'] = {
    loop: PROCESS_LOOP,
    cells,
    promises,
    replica: memory && replicaPort(TableMemory.open(memory), driver, cells),
    write: (bytes, token) => post({ type: 'write', rows: bytes, token }),
    onCommit: (listener) => port.on('message', listener),
    onLeaseEnd: () => post({ type: 'leaseEnd' }),
    supervise: (name, event, step) => {
      const verdict = sharedCounters();
      post({ type: 'step', name: `${name} ${eventDigestOf(event)}`, verdict });
      Atomics.wait(verdict, 0, VERDICTS.waiting);
      try {
        return Atomics.load(verdict, 0) === VERDICTS.fatal ? undefined : step();
      } finally {
        post({ type: 'stepped' });
      }
    },
  };
  return { records: recordsIn(rows), changes, link };
}
