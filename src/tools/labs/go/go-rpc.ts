/**
 * Carries the calls of `shims/labrpc` over the simulated network. That network returns each call
 * once, and reports a lost one after the same delays as the course's.
 */
import type { MessageKind } from '../../../../actors/message-kinds.js';
import type { Address, Envelope, Input, Micros, Outgoing } from '../../../../actors/ports.js';
import type { Simulation } from '../../sim/index.js';
import { readGob } from './gob.js';

interface CallEvent {
  readonly type: 'call';
  readonly id: number;
  readonly peer: number;
  readonly method: string;
  readonly body: Uint8Array;
}

interface ReplyEvent {
  readonly type: 'reply';
  readonly id: number;
  readonly body: Uint8Array;
}

export type RpcEvent = CallEvent | ReplyEvent;

export const RPC_DECODERS = {
  call: (id: number, peer: number, method: string, body: Uint8Array): RpcEvent => {
    return { type: 'call', id, peer, method, body };
  },
  reply: (id: number, body: Uint8Array): RpcEvent => ({ type: 'reply', id, body }),
};

/** The input for the program: the name of a handler, and its values. */
type Delivery = readonly [name: string, ...values: unknown[]];

/** A payload has the name of the method, this byte, and the gob. JSON never has this byte. */
const SEPARATOR = 0;
const HANDLER_CHECK_MICROS = 100_000;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

export function isRpcPayload(payload: Uint8Array): boolean {
  return payload.includes(SEPARATOR);
}

/** Returns the part of a payload that the course's network carries and counts. */
export function bodyOf(payload: Uint8Array): Uint8Array {
  return payload.subarray(payload.indexOf(SEPARATOR) + 1);
}

function methodOf(payload: Uint8Array): string {
  return DECODER.decode(payload.subarray(0, payload.indexOf(SEPARATOR)));
}

/** Returns the fields of a message, and a `type` such as `RequestVote` or `RequestVoteReply`. */
export function decodeRpc(payload: Uint8Array): { readonly type: string } {
  const type = rpcName(methodOf(payload));
  const value = readGob(bodyOf(payload));
  const isStruct = typeof value === 'object' && !Array.isArray(value);
  return { type, ...(isStruct ? value : { value }) };
}

/** Turns `Raft.RequestVote` into `RequestVote`. */
function rpcName(method: string): string {
  return method.slice(method.lastIndexOf('.') + 1);
}

function payloadOf(method: string, body: Uint8Array): Uint8Array {
  const name = ENCODER.encode(method);
  const payload = new Uint8Array(name.length + 1 + body.length);
  payload.set(name);
  payload.set(body, name.length + 1);
  return payload;
}

/**
 * The course's network waits for a handler without a timeout. The call returns false only if a
 * periodic check finds that the handler's server has been killed or disconnected.
 */
export function watchHandlers(sim: Simulation): void {
  const running = new Map<string, { request: Envelope; incarnation: number }>();
  let isWatching = false;
  const check = (): void => {
    for (const [key, { request, incarnation }] of running) {
      const { from, to, correlation } = request;
      const server = sim.actor(to);
      if (server.isAlive && server.incarnation === incarnation && sim.network.isUp(from, to))
        continue;
      running.delete(key);
      sim.actor(from).lost(correlation);
    }
    isWatching = running.size > 0;
    if (isWatching) sim.after(HANDLER_CHECK_MICROS, check);
  };
  sim.watchArrivals((request) => {
    const { rpc, from, to, correlation } = request;
    if (rpc !== 'request') return;
    running.set(`${from} ${correlation}`, { request, incarnation: sim.actor(to).incarnation });
    if (!isWatching) sim.after(HANDLER_CHECK_MICROS, check);
    isWatching = true;
  });
  sim.watchSends(({ rpc, to, correlation }) => {
    if (rpc === 'reply') running.delete(`${to} ${correlation}`);
  });
}

export interface RpcOptions {
  readonly servers: readonly Address[];
  readonly kinds: { readonly request: MessageKind; readonly reply: MessageKind };
  /** Returns the time after which a call without a reply returns false, if there is one. */
  callTimeout(to: Address): Micros | undefined;
}

/** The calls and the requests of one incarnation of one server. */
export class RpcEndpoint {
  readonly #options: RpcOptions;
  /** The method of each call that has not returned. */
  readonly #calls = new Map<number, string>();
  /** The requests whose handlers have not returned. */
  readonly #requests = new Map<number, Envelope>();
  #lastRequest = 0;

  constructor(options: RpcOptions) {
    this.#options = options;
  }

  outgoing(event: RpcEvent): Outgoing & { readonly payload: Uint8Array } {
    const { id, body } = event;
    const { servers, kinds, callTimeout } = this.#options;
    if (event.type === 'call') {
      this.#calls.set(id, event.method);
      const to = servers[event.peer] as Address;
      const timeoutMicros = callTimeout(to);
      return {
        to,
        kind: kinds.request,
        rpc: 'request',
        correlation: id,
        ...(timeoutMicros !== undefined && { timeoutMicros }),
        payload: payloadOf(event.method, body),
      };
    }
    const { from, correlation, payload: request } = this.#requests.get(id) as Envelope;
    this.#requests.delete(id);
    const payload = payloadOf(`${methodOf(request)}Reply`, body);
    return { to: from, kind: kinds.reply, rpc: 'reply', correlation, payload };
  }

  received(envelope: Envelope): Delivery {
    const { rpc, correlation, payload } = envelope;
    if (rpc === 'reply') {
      this.#calls.delete(correlation);
      return ['reply', correlation, bodyOf(payload)];
    }
    this.#requests.set(++this.#lastRequest, envelope);
    return ['request', this.#lastRequest, methodOf(payload), bodyOf(payload)];
  }

  /** Also returns the name of the RPC. */
  lost({ correlation }: Extract<Input, { type: 'noReply' }>): [name: string, Delivery] {
    const method = this.#calls.get(correlation) ?? '';
    this.#calls.delete(correlation);
    return [rpcName(method), ['lost', correlation]];
  }
}
