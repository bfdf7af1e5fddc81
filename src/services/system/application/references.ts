/** The application's references to actors, families and members, and the calls that they make. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import { failureError } from '../../../runtime/host/failure.js';
import { signalOf } from '../../../runtime/support/aborted.js';
import { ConclaveError, type RejectionReason, usage } from '../../../runtime/support/errors.js';
import { checkCallOptions } from '../../../runtime/support/misspelt.js';
import { familyCounts, filterOf, firstMembers } from '../families/member-search.js';
import {
  APPLICATION,
  memberAddress,
  outgoing,
  partitionsOf,
  type SystemNames,
  senderAddress,
  serverOf,
  withoutServer,
} from '../messaging/addresses.js';
import { controlOf, encodeControl } from '../messaging/frames.js';
import {
  decodeMessage,
  encodeMessage,
  type MessageOptions,
  type Refusal,
  routeOf,
  type SystemMessage,
} from '../messaging/messages.js';
import { withSender } from '../messaging/peers.js';
import type {
  CallOptions,
  EventOptions,
  FamilyRef,
  MachineRef,
  MemberListOptions,
  MemberRef,
  RemoteRef,
} from '../options.js';
import type { ActorInspection } from './inspection.js';
import type { Placement } from './placement.js';

const DEFAULT_TIMEOUT_MS = 5_000;
export const CALL_OPTIONS = { timeoutMs: 0, signal: 0 };
const EVENT_OPTIONS = { ...CALL_OPTIONS, strict: 0, create: 0 };
const LIST_OPTIONS = { ...CALL_OPTIONS, state: 0, status: 0, limit: 0, cursor: 0 };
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
      // Another server has messages for an actor, and asks whether it exists.
      const probe = controlOf(envelope.payload);
      if (probe?.name && !placements.has(probe.name)) {
        const payload = encodeControl({ ...probe, kind: 'unknown' });
        endpoint.send({ to: envelope.from, kind: 'custom', payload });
      }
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
    const inspect = async (method: string, options?: CallOptions) => {
      return reader.inspect('inspect', name, this.checked(method, options));
    };
    // An application may get a reference for each call, and a spread here is slow in V8.
    const { send, ask } = this.remote(name);
    return {
      name,
      send,
      ask,
      getSnapshot: async (options) => read(() => true, this.checked('getSnapshot', options)),
      inspect: (options) => inspect('inspect', options) as Promise<ActorInspection>,
      timers: async (options) => (await inspect('timers', options))?.timers ?? [],
      subscribe: (listener) => reader.subscribe(name, listener),
      waitFor: async (test, options) => {
        const checked = this.checked('waitFor', options, Infinity);
        return read((snapshot) => snapshot !== undefined && test(snapshot), checked);
      },
    };
  }

  family(name: string): FamilyRef {
    const partitions = partitionsOf(name).map((it) => this.#placements.get(it) as Placement);
    const { machine } = (partitions[0] as Placement).reader;
    const list = async (options: MemberListOptions = {}) => {
      checkCallOptions('list', options, LIST_OPTIONS);
      const checked = this.#limitsOf('list', options);
      const filter = filterOf(name, machine, options);
      const lists = partitions.map(({ reader }) => reader.list(name, checked, filter));
      const members = firstMembers((await Promise.all(lists)).flat(), filter?.limit);
      if (filter === undefined) return members;
      return members.map(({ key, status, state }) => ({
        key,
        status,
        state,
        cursor: memberAddress(name, key),
      }));
    };
    return {
      name,
      get: (key): MemberRef => {
        const address = memberAddress(name, key);
        const placed = this.#names.partitionOf(name, key);
        const { send, ask, getSnapshot, inspect, timers, subscribe, waitFor } = this.actor(
          address,
          placed,
        );
        const retry: MemberRef['retry'] = (options) => this.#retry(address, placed, options);
        return {
          name: address,
          send,
          ask,
          getSnapshot,
          inspect,
          timers,
          subscribe,
          waitFor,
          retry,
          key,
        };
      },
      list: list as FamilyRef['list'],
      count: async (options) => {
        const checked = this.checked('count', options);
        const counts = partitions.map(({ reader }) => reader.count(name, checked));
        return familyCounts(machine, await Promise.all(counts));
      },
      remove: async (key, options) => {
        await this.#call('remove', memberAddress(name, key), { type: 'remove' }, options);
      },
    };
  }

  async #retry(name: Address, placed: Address, options?: CallOptions): Promise<AnyMachineSnapshot> {
    const { reader } = this.#placements.get(placed) as Placement;
    const result = await reader.inspect('retry', name, this.checked('retry', options));
    if (result === undefined) throw new ConclaveError('NOT_FOUND', `'${name}' does not exist`);
    const { snapshot, error: cause } = result;
    if (cause === undefined) return snapshot as AnyMachineSnapshot;
    const message = `the member '${name}' crashed again at its restart: ${cause.message}`;
    throw new ConclaveError('ACTOR_FAILED', `${message}. Fix the cause, or remove it`, { cause });
  }

  async #call(
    method: keyof typeof KINDS,
    name: Address,
    event: AnyEventObject,
    options: EventOptions | undefined,
  ): Promise<AnyEventObject> {
    const wanted = checkedCall(method, options);
    const { timeoutMs, signal } = wanted;
    const body = encodeMessage(KINDS[method], event, wanted);
    const { to, kind, payload } = outgoing(this.#names, { from: APPLICATION, to: name }, body);
    const suffix = serverOf(to) === this.#names.server ? this.#names.server : '';
    let envelope: Envelope;
    try {
      this.#assertReachable(suffix === '' ? to : withoutServer(to));
      envelope = await this.#endpoint.request({ to, kind, payload, timeoutMs, signal });
    } catch (error) {
      const { code, message, cause } = error as ConclaveError;
      // The endpoint knows only the router's kind of the message, and the name of a partition.
      const named = message
        .replace("'custom'", () => `'${event.type}'`)
        .replace(`'${to}'`, () => `'${name}'`);
      throw withReason(new ConclaveError(code, named, cause ? { cause } : {}), 'unanswered');
    }
    const reply = checkedReply(decodeMessage(envelope.payload), name, event);
    const from = senderAddress(envelope, routeOf(envelope.payload));
    return withSender(reply, serverOf(from) === '' ? from + suffix : from);
  }

  /** The thread may know before the main thread that the supervisor has given up. */
  #assertReachable(placed: Address): void {
    if (this.closed !== undefined) throw this.closed;
    const { supervisor, reader } = this.#placements.get(placed) ?? {};
    if (!supervisor?.hasGivenUp) return;
    const message = `the actor '${placed}' crashed, and will not restart`;
    throw reader?.endReason ?? new ConclaveError('ACTOR_FAILED', message);
  }

  /** Throws `USAGE` for a bad option, and `CLOSED` after `close`. */
  checked(method: string, options: CallOptions = {}, defaultMs?: number): Required<CallOptions> {
    checkCallOptions(method, options, CALL_OPTIONS);
    return this.#limitsOf(method, options, defaultMs);
  }

  #limitsOf(method: string, options: CallOptions, defaultMs?: number): Required<CallOptions> {
    const timeoutMs = timeoutOf(method, options, defaultMs);
    if (this.closed !== undefined) throw this.closed;
    return { timeoutMs, signal: signalOf(options) };
  }
}

function checkedCall(
  method: keyof typeof KINDS,
  options: EventOptions = {},
): Required<CallOptions> & MessageOptions {
  checkCallOptions<CallOptions>(
    method,
    options,
    method === 'remove' ? CALL_OPTIONS : EVENT_OPTIONS,
  );
  const { strict = false, create = true } = method === 'remove' ? {} : options;
  if (typeof strict !== 'boolean' || typeof create !== 'boolean') {
    throw usage(`'strict' and 'create' of ${method} must be true or false`);
  }
  const timeoutMs = timeoutOf(method, options);
  return { timeoutMs, signal: signalOf(options), isStrict: strict, mayCreate: create };
}

export function timeoutOf(
  method: string,
  options: CallOptions,
  defaultMs = DEFAULT_TIMEOUT_MS,
): number {
  const { timeoutMs = defaultMs } = options;
  if (typeof timeoutMs === 'number' && timeoutMs >= 0) return timeoutMs;
  throw usage(`timeoutMs of ${method} must be a number of milliseconds, not ${timeoutMs}`);
}

function checkedReply(
  reply: SystemMessage | undefined,
  name: Address,
  { type }: AnyEventObject,
): AnyEventObject {
  if (reply === undefined) {
    const error = new ConclaveError('APP', `the reply of '${name}' is not an event`);
    throw withReason(error, 'unanswered');
  }
  if (reply.kind === 'refused') {
    const refusal = reply.event as Refusal;
    throw withReason(failureError(refusal.error), refusal.reason ?? reasonOf(refusal));
  }
  if (reply.kind !== 'finished') return reply.event;
  const error = new ConclaveError('FINISHED', `'${type}' reached '${name}' in its final state`);
  throw withReason(error, 'ignored');
}

/** A full mailbox names its reason, because a full family has the same code. */
function reasonOf({ error: { code } }: Refusal): RejectionReason {
  if (code === 'EVENT_IGNORED' || code === 'INCOMPATIBLE') return 'ignored';
  if (code === 'NOT_FOUND' || code === 'LIMIT') return 'absent';
  return code === 'STEP_FAILED' ? 'threw' : 'unanswered';
}

function withReason(error: Error, reason: RejectionReason): Error {
  return Object.assign(error, { reason });
}
