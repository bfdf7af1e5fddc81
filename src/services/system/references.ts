/** The application's references to actors, families and members, and the calls that they make. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Address, Envelope } from '../../../actors/ports.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import { failureError } from '../../runtime/host/failure.js';
import { signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { warnOfUnknownOptions } from '../../runtime/support/misspelt.js';
import {
  APPLICATION,
  memberAddress,
  outgoing,
  partitionsOf,
  type SystemNames,
  senderAddress,
  serverOf,
  withoutServer,
} from './addresses.js';
import {
  decodeMessage,
  encodeMessage,
  type Refusal,
  routeOf,
  type SystemMessage,
} from './messages.js';
import type { CallOptions, FamilyRef, MachineRef, MemberRef, RemoteRef } from './options.js';
import { withSender } from './peers.js';
import type { Placement } from './placement.js';

const DEFAULT_TIMEOUT_MS = 5_000;
const KINDS = { send: 'awaited', ask: 'event', remove: 'remove' } as const;

export class References {
  /** Set when `close` is called. New calls then reject with it. */
  closed: ConclaveError | undefined;
  readonly #endpoint: Endpoint;
  readonly #names: SystemNames;
  readonly #placements: ReadonlyMap<Address, Placement>;

  constructor(endpoint: Endpoint, names: SystemNames, placements: ReadonlyMap<Address, Placement>) {
    this.#endpoint = endpoint;
    this.#names = names;
    this.#placements = placements;
    endpoint.onMessage = (envelope) => {
      const message = decodeMessage(envelope.payload);
      if (message?.kind !== 'refused') return;
      const { correlation } = message.event as Refusal;
      endpoint.deliver({ ...envelope, rpc: 'reply', correlation });
    };
  }

  remote(name: Address): RemoteRef {
    return {
      name,
      send: async (event, options) => {
        await this.#call('send', name, event, options);
      },
      ask: (event, options) => this.#call('ask', name, event, options) as Promise<never>,
    };
  }

  /** `placed` is the router's name of the actor, or of the member's partition. */
  actor(name: Address, placed = name): MachineRef {
    const { reader } = this.#placements.get(placed) as Placement;
    const read = (test: (it?: AnyMachineSnapshot) => boolean, options: Required<CallOptions>) => {
      return reader.waitFor(name, test, options) as Promise<AnyMachineSnapshot>;
    };
    // An application may get a reference for each call, and a spread here is slow in V8.
    const { send, ask } = this.remote(name);
    return {
      name,
      send,
      ask,
      getSnapshot: async (options) => read(() => true, this.#checked('getSnapshot', options)),
      subscribe: (listener) => reader.subscribe(name, listener),
      waitFor: async (test, options) => {
        const checked = this.#checked('waitFor', options, Infinity);
        return read((snapshot) => snapshot !== undefined && test(snapshot), checked);
      },
    };
  }

  family(name: string): FamilyRef {
    const partitions = partitionsOf(name).map((it) => this.#placements.get(it) as Placement);
    return {
      name,
      get: (key): MemberRef => {
        const address = memberAddress(name, key);
        const placed = this.#names.partitionOf(name, key);
        const { send, ask, getSnapshot, subscribe, waitFor } = this.actor(address, placed);
        return { name: address, send, ask, getSnapshot, subscribe, waitFor, key };
      },
      list: async (options) => {
        const checked = this.#checked('list', options);
        const lists = await Promise.all(partitions.map(({ reader }) => reader.list(name, checked)));
        return lists.flat().sort((a, b) => (a.key < b.key ? -1 : 1));
      },
      remove: async (key, options) => {
        await this.#call('remove', memberAddress(name, key), { type: 'remove' }, options);
      },
    };
  }

  async #call(
    method: keyof typeof KINDS,
    name: Address,
    event: AnyEventObject,
    options: CallOptions | undefined,
  ): Promise<AnyEventObject> {
    const body = encodeMessage(KINDS[method], event);
    const { timeoutMs, signal } = this.#checked(method, options);
    const { to, kind, payload } = outgoing(this.#names, { from: APPLICATION, to: name }, body);
    const suffix = serverOf(to) === this.#names.server ? this.#names.server : '';
    this.#assertAlive(suffix === '' ? to : withoutServer(to));
    let envelope: Envelope;
    try {
      envelope = await this.#endpoint.request({ to, kind, payload, timeoutMs, signal });
    } catch (error) {
      const { code, message, cause } = error as ConclaveError;
      // The endpoint knows only the router's kind of the message, and the name of a partition.
      const named = message
        .replace("'custom'", () => `'${event.type}'`)
        .replace(`'${to}'`, () => `'${name}'`);
      throw new ConclaveError(code, named, cause ? { cause } : {});
    }
    const reply = checkedReply(decodeMessage(envelope.payload), name, event);
    const from = senderAddress(envelope, routeOf(envelope.payload));
    return withSender(reply, serverOf(from) === '' ? from + suffix : from);
  }

  /** The thread may know before the main thread that the supervisor has given up. */
  #assertAlive(placed: Address): void {
    const { supervisor, reader } = this.#placements.get(placed) ?? {};
    if (!supervisor?.hasGivenUp) return;
    const message = `the actor '${placed}' crashed, and will not restart`;
    throw reader?.endReason ?? new ConclaveError('ACTOR_FAILED', message);
  }

  #checked(
    method: string,
    options: CallOptions = {},
    defaultMs = DEFAULT_TIMEOUT_MS,
  ): Required<CallOptions> {
    warnOfUnknownOptions(method, options, { timeoutMs: 0, signal: 0 });
    const { timeoutMs = defaultMs } = options;
    if (typeof timeoutMs !== 'number' || !(timeoutMs >= 0)) {
      throw usage(`timeoutMs of ${method} must be a number of milliseconds, not ${timeoutMs}`);
    }
    if (this.closed !== undefined) throw this.closed;
    return { timeoutMs, signal: signalOf(options) };
  }
}

function checkedReply(
  reply: SystemMessage | undefined,
  name: Address,
  { type }: AnyEventObject,
): AnyEventObject {
  if (reply === undefined) throw new ConclaveError('APP', `the reply of '${name}' is not an event`);
  if (reply.kind === 'refused') throw failureError((reply.event as Refusal).error);
  if (reply.kind !== 'finished') return reply.event;
  throw new ConclaveError('FINISHED', `'${type}' reached '${name}' in its final state`);
}
