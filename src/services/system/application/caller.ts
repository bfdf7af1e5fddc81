/**
 * The application's end of numbered calls (`calls/calls.ts`). It numbers the calls to each driver
 * that may be persistent, and repeats the pending ones, in order, after that driver's restart.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import type { Endpoint, Waiter } from '../../../runtime/host/endpoint.js';
import { setTimeout } from '../../../runtime/support/timers.js';
import { type CallKey, writeCallHeader } from '../messaging/call-header.js';
import { encodeControl } from '../messaging/frames.js';
import type { CallOptions } from '../options.js';

/** Nothing announces a restart on another server, so pending calls cause a probe this often. */
const PROBE_MS = 250;
const PROBE = encodeControl({ kind: 'callProbe', position: 0, received: 0 });

export interface NumberedCall extends Required<CallOptions> {
  /** The router's name of the driver, without the name of this server. */
  readonly driver: Address;
  readonly to: Address;
  /** A message with space for its header. */
  readonly payload: Uint8Array;
  readonly key: CallKey | undefined;
  /** Set if the call was sent more than once. */
  isRepeated?: true;
}

interface PendingCall {
  readonly call: NumberedCall;
  readonly correlation: number;
}

interface CallLink {
  /** By their numbers, oldest first. */
  readonly pending: Map<number, PendingCall>;
  next: number;
  floor: number;
  isProbing: boolean;
}

export class Caller {
  /** The number of calls that were sent again, by their driver. */
  readonly repeats = new Map<Address, number>();
  /** See `CallNumbers.caller`. A remote caller changes it before it repeats its calls. */
  id: number;
  readonly #endpoint: Endpoint;
  readonly #links = new Map<Address, CallLink>();

  constructor(endpoint: Endpoint, id: number) {
    this.id = id;
    this.#endpoint = endpoint;
  }

  /** Sends a call, and returns its number. Pass that to `end` once the wait for it is over. */
  start(call: NumberedCall, waiter: Waiter): number {
    const { driver, to, payload, key, timeoutMs } = call;
    const link = getOrAdd(this.#links, driver, newLink);
    const number = link.next++;
    writeCallHeader(payload, { caller: this.id, number, floor: link.floor }, key);
    if (!link.isProbing && driver.includes('@')) this.#probeSoon(driver, link);
    const request = { to, kind: 'custom', payload, timeoutMs } as const;
    link.pending.set(number, { call, correlation: this.#endpoint.callRepeatably(request, waiter) });
    return number;
  }

  end(driver: Address, number: number): void {
    const link = this.#links.get(driver) as CallLink;
    link.pending.delete(number);
    while (link.floor < link.next && !link.pending.has(link.floor)) link.floor++;
  }

  /** Sends the pending calls to a driver again. A call that has ended is never among them. */
  repeat(driver: Address): void {
    const link = this.#links.get(driver);
    let floor: number | undefined;
    for (const [number, { call, correlation }] of link?.pending ?? []) {
      if (!this.#endpoint.isPending(correlation)) continue;
      floor ??= number;
      const payload = call.payload.slice();
      writeCallHeader(payload, { caller: this.id, number, floor });
      call.isRepeated = true;
      this.#endpoint.repeat({ to: call.to, kind: 'custom', payload, correlation });
      this.repeats.set(driver, (this.repeats.get(driver) ?? 0) + 1);
    }
  }

  #probeSoon(driver: Address, link: CallLink): void {
    link.isProbing = true;
    const probe = (): void => {
      link.isProbing = false;
      if (link.pending.size === 0 || this.#endpoint.isClosed) return;
      this.#endpoint.send({ to: driver, kind: 'custom', payload: PROBE });
      this.#probeSoon(driver, link);
    };
    setTimeout(probe, PROBE_MS).unref();
  }
}

function newLink(): CallLink {
  return { pending: new Map(), next: 1, floor: 1, isProbing: false };
}
