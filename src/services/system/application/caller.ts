/**
 * The application's end of numbered calls (`calls/calls.ts`). It numbers the calls to each driver
 * that may be persistent, and repeats the pending ones, in order, after that driver's restart.
 */
import { createHash, randomInt } from 'node:crypto';
import type { AnyEventObject } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import { abortable } from '../../../runtime/support/aborted.js';
import { eventDigestOf } from '../../../runtime/support/event-digest.js';
import { setTimeout } from '../../../runtime/support/timers.js';
import { withoutServer } from '../messaging/addresses.js';
import {
  CALLERS_PER_SLOT,
  type CallKey,
  TOKEN_LENGTH,
  writeCallHeader,
} from '../messaging/call-header.js';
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
  readonly #endpoint: Endpoint;
  readonly #id: number;
  readonly #links = new Map<Address, CallLink>();

  /** Only a server of a cluster has a slot. */
  constructor(endpoint: Endpoint, slot = 0) {
    this.#id = slot * CALLERS_PER_SLOT + randomInt(CALLERS_PER_SLOT);
    this.#endpoint = endpoint;
  }

  async request(call: NumberedCall): Promise<Envelope> {
    const { driver, to, payload, key, timeoutMs, signal } = call;
    const link = getOrAdd(this.#links, driver, newLink);
    const number = link.next++;
    writeCallHeader(payload, { caller: this.#id, number, floor: link.floor }, key);
    if (!link.isProbing && driver.includes('@')) this.#probeSoon(driver, link);
    const request = { to, kind: 'custom', payload, timeoutMs } as const;
    try {
      return await abortable('the request', signal, () => {
        return new Promise<Envelope>((resolve, reject) => {
          const correlation = this.#endpoint.callRepeatably(request, { resolve, reject });
          link.pending.set(number, { call, correlation });
        });
      });
    } finally {
      link.pending.delete(number);
      while (link.floor < link.next && !link.pending.has(link.floor)) link.floor++;
    }
  }

  /** Sends the pending calls to a driver again. A call that has ended is never among them. */
  repeat(driver: Address): void {
    const link = this.#links.get(driver);
    let floor: number | undefined;
    for (const [number, { call, correlation }] of link?.pending ?? []) {
      if (!this.#endpoint.isPending(correlation)) continue;
      floor ??= number;
      const payload = call.payload.slice();
      writeCallHeader(payload, { caller: this.#id, number, floor });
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

/** Stored keys depend on this function, so its results must never change. */
export function callKeyOf(
  receiver: Address,
  key: string,
  call: { readonly method: string; readonly event: AnyEventObject },
): CallKey {
  const hash = createHash('sha256').update(`${withoutServer(receiver)}\n${key}`);
  const token = hash.digest('base64url').slice(0, TOKEN_LENGTH);
  return { token, digest: eventDigestOf([call.method, call.event]) };
}
