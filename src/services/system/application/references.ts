/** The application's references to actors, families and members, and the calls that they make. */

import { createHash, randomInt } from 'node:crypto';
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import { failureError } from '../../../runtime/host/failure.js';
import { abortable, signalOf } from '../../../runtime/support/aborted.js';
import { ConclaveError, type RejectionReason, usage } from '../../../runtime/support/errors.js';
import { eventDigestOf } from '../../../runtime/support/event-digest.js';
import { checkCallOptions } from '../../../runtime/support/misspelt.js';
import {
  checkedLimit,
  familyCounts,
  filterOf,
  firstMembers,
  LIST_FILTERS,
} from '../families/member-search.js';
import { datesOf, decodeStep } from '../history/steps.js';
import { checkTraceparent } from '../history/trace-context.js';
import {
  APPLICATION,
  driverOf,
  KEY_LENGTH_MAX,
  memberAddress,
  memberOf,
  outgoing,
  partitionsOf,
  type SystemNames,
  senderAddress,
  serverOf,
  withoutServer,
} from '../messaging/addresses.js';
import {
  CALLERS_PER_SLOT,
  type CallKey,
  headerBytesOf,
  keyWithoutPersist,
  TOKEN_LENGTH,
} from '../messaging/call-header.js';
import { CREATE_EVENT, creationOf } from '../messaging/creation.js';
import { controlOf, encodeControl } from '../messaging/frames.js';
import {
  assertEvent,
  CALL_KINDS,
  decodeMessage,
  encodeMessage,
  type MessageOptions,
  oversizedError,
  type Refusal,
  routeOf,
  STORED_MESSAGE_BYTES_MAX,
  type SystemMessage,
  withTraceparent,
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
  RunningSystem,
} from '../options.js';
import { Caller, type NumberedCall } from './caller.js';
import { deadLetterCalls } from './dead-letter-calls.js';
import type { ActorInspection } from './inspection.js';
import type { SnapshotReader } from './snapshot-reader.js';

const DEFAULT_TIMEOUT_MS = 5_000;
const IGNORED_ASK =
  '. The machine may have ignored the event, for example because the call has created a removed ' +
  "member afresh. Pass 'strict: true' or 'create: false' to make such a call reject at once";
export const CALL_OPTIONS = { timeoutMs: 0, signal: 0 };
const EVENT_OPTIONS = { ...CALL_OPTIONS, strict: 0, create: 0, idempotencyKey: 0, traceparent: 0 };
const LIST_OPTIONS = { ...CALL_OPTIONS, ...LIST_FILTERS };
const HISTORY_OPTIONS = { ...CALL_OPTIONS, limit: 0 };
const OPTIONS = {
  send: EVENT_OPTIONS,
  ask: EVENT_OPTIONS,
  remove: CALL_OPTIONS,
  create: { ...CALL_OPTIONS, input: 0, idempotencyKey: 0, traceparent: 0 },
};

/** The options of any call that sends a message. */
type SendingOptions = EventOptions & { readonly input?: unknown };

/** A named actor or a partition, on this server or on the active one of a cluster. */
export interface CalledDriver {
  readonly reader: SnapshotReader;
  readonly persists: boolean;
  readonly supervisor?: { readonly hasGivenUp: boolean };
}

export interface ReferenceOptions {
  /** Whether the system has the address of this other server. */
  readonly isPeer?: (server: string) => boolean;
  /** A server of a cluster has its own, which also repeats calls after a failover. */
  readonly caller?: Caller;
  /** Throws while a cluster is short of memory or disk space. */
  readonly assertCapacity?: () => void;
  /** Decides which values an event may hold. A single server has none. */
  readonly cluster?: ClusterVersionSource;
}

export class References {
  /** Set when `close` is called. New calls then reject with it. */
  closed: ConclaveError | undefined;
  /** Set for the metrics. Its result replaces the reply. */
  observeCall: (<T>(name: Address, reply: Promise<T>) => Promise<T>) | undefined;
  readonly caller: Caller;
  readonly #endpoint: Endpoint;
  readonly #names: SystemNames;
  readonly #placements: ReadonlyMap<Address, CalledDriver>;
  readonly #assertCapacity: ReferenceOptions['assertCapacity'];
  readonly #cluster: ReferenceOptions['cluster'];

  constructor(
    endpoint: Endpoint,
    names: SystemNames,
    placements: ReadonlyMap<Address, CalledDriver>,
    { isPeer = () => false, caller, assertCapacity, cluster }: ReferenceOptions,
  ) {
    this.caller = caller ?? new Caller(endpoint, randomInt(CALLERS_PER_SLOT));
    this.#assertCapacity = assertCapacity;
    this.#cluster = cluster;
    this.#endpoint = endpoint;
    this.#names = names;
    this.#placements = placements;
    endpoint.onMessage = (envelope) => {
      const control = controlOf(envelope.payload);
      if (control?.kind === 'resend') this.caller.repeat(envelope.from);
      // An actor has waiting messages, and asks whether their receiver or its server exists.
      const server = serverOf(control?.name ?? '').slice(1);
      if (control?.name && !(server === '' ? placements.has(control.name) : isPeer(server))) {
        const payload = encodeControl({ ...control, kind: 'unknown' });
        endpoint.send({ to: envelope.from, kind: 'custom', payload });
      }
      const message = decodeMessage(envelope.payload);
      if (message?.kind !== 'refused' || envelope.rpc === 'reply') return;
      const { correlation } = message.event as Refusal;
      endpoint.deliver({ ...envelope, rpc: 'reply', correlation });
    };
  }

  /** The references and the dead letters of a `RunningSystem`. */
  all(): Pick<RunningSystem, 'actors' | 'families' | 'deadLetters'> {
    const { actors, families } = this.#names;
    return {
      actors: Object.fromEntries([...actors].map((it) => [it, this.actor(it)])),
      families: Object.fromEntries([...families].map((it) => [it, this.family(it)])),
      deadLetters: deadLetterCalls(this.#placements, (...given) => this.checked(...given)),
    };
  }

  remote(name: Address): RemoteRef & Pick<MemberRef, 'create'> {
    return {
      name,
      send: async (event, options) => {
        await this.#call('send', name, event, options);
      },
      ask: (event, options) => this.#call('ask', name, event, options) as Promise<never>,
      create: async (options) => {
        const { type } = await this.#call('create', name, CREATE_EVENT, options);
        return { created: type !== 'exists' };
      },
    };
  }

  /** `placed` is the router's name of the actor, or of the member's partition. */
  actor(name: Address, placed = name): MachineRef {
    const { reader } = this.#placements.get(placed) as CalledDriver;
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
      history: async (options = {}) => {
        checkCallOptions('history', options, HISTORY_OPTIONS);
        const checked = this.#limitsOf('history', options);
        this.#requireVersion8('history()');
        const { steps } = await reader.history(name, checkedLimit(options.limit), checked);
        return steps.map(decodeStep);
      },
      subscribe: (listener) => reader.subscribe(name, listener),
      waitFor: async (test, options) => {
        const checked = this.checked('waitFor', options, Infinity);
        return read((snapshot) => snapshot !== undefined && test(snapshot), checked);
      },
    };
  }

  family(name: string): FamilyRef {
    const partitions = partitionsOf(name).map((it) => this.#placements.get(it) as CalledDriver);
    const first = (partitions[0] as CalledDriver).reader;
    const list = async (options: MemberListOptions = {}) => {
      checkCallOptions('list', options, LIST_OPTIONS);
      const checked = this.#limitsOf('list', options);
      const filter = filterOf(name, first.machine, options);
      const bounds = [...(filter?.created ?? []), ...(filter?.updated ?? [])];
      if (bounds.some((it) => it !== undefined)) this.#requireVersion8('a filter by time');
      const lists = partitions.map(({ reader }) => reader.list(name, checked, filter));
      const members = firstMembers((await Promise.all(lists)).flat(), filter?.limit);
      if (filter === undefined) return members;
      return members.map(({ key, status, state, ...times }) => ({
        key,
        status,
        state,
        ...datesOf(times),
        cursor: memberAddress(name, key),
      }));
    };
    return {
      name,
      get: (key): MemberRef => {
        const address = memberAddress(name, key);
        const placed = this.#names.partitionOf(name, key);
        const { send, ask, getSnapshot, inspect, timers, history, subscribe, waitFor } = this.actor(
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
          history,
          times: (options) => this.#times(address, placed, options),
          subscribe,
          waitFor,
          retry,
          create: (options) => this.remote(address).create(options),
          key,
        };
      },
      list: list as FamilyRef['list'],
      count: async (options) => {
        const checked = this.checked('count', options);
        const counts = partitions.map(({ reader }) => reader.count(name, checked));
        return familyCounts(first.machine, await Promise.all(counts));
      },
      remove: async (key, options) => {
        await this.#call('remove', memberAddress(name, key), { type: 'remove' }, options);
      },
    };
  }

  async #times(
    name: Address,
    placed: Address,
    options?: CallOptions,
  ): ReturnType<MemberRef['times']> {
    const { reader } = this.#placements.get(placed) as CalledDriver;
    const checked = this.checked('times', options);
    this.#requireVersion8('times()');
    const { times } = await reader.history(name, 0, checked);
    return times && datesOf(times);
  }

  #requireVersion8(feature: string): void {
    if (hasClusterVersion8(this.#cluster)) return;
    throw usage(`${feature} needs cluster version 8; finish the upgrade of all servers first`);
  }

  async #retry(name: Address, placed: Address, options?: CallOptions): Promise<AnyMachineSnapshot> {
    const { reader } = this.#placements.get(placed) as CalledDriver;
    const result = await reader.inspect('retry', name, this.checked('retry', options));
    if (result === undefined) throw new ConclaveError('NOT_FOUND', `'${name}' does not exist`);
    const { snapshot, error: cause } = result;
    if (cause === undefined) return snapshot as AnyMachineSnapshot;
    const message = `the member '${name}' crashed again at its restart: ${cause.message}`;
    throw new ConclaveError('ACTOR_FAILED', `${message}. Fix the cause, or remove it`, { cause });
  }

  #call(
    method: keyof typeof CALL_KINDS,
    name: Address,
    event: AnyEventObject,
    options: SendingOptions | undefined,
  ): Promise<AnyEventObject> {
    const reply = this.#request(method, name, event, options);
    return this.observeCall === undefined ? reply : this.observeCall(name, reply);
  }

  async #request(
    method: keyof typeof CALL_KINDS,
    name: Address,
    event: AnyEventObject,
    options: SendingOptions | undefined,
  ): Promise<AnyEventObject> {
    const wanted = checkedCall(method, name, options);
    const { timeoutMs, signal, isStrict, mayCreate, input, idempotencyKey, traceparent } = wanted;
    const driver = driverOf(this.#names, name);
    const isNumbered = this.#placements.get(driver)?.persists ?? true;
    if (idempotencyKey !== undefined && !isNumbered) throw keyWithoutPersist(name);
    assertEvent(event);
    const headerBytes = isNumbered ? headerBytesOf(idempotencyKey) : undefined;
    let body = encodeMessage(
      CALL_KINDS[method],
      event,
      { isStrict, mayCreate, input, headerBytes },
      this.#cluster,
    );
    if (body.length > STORED_MESSAGE_BYTES_MAX) throw oversizedError(event, 'of a call');
    // A trace is no part of the event, so a call during an upgrade proceeds without its trace.
    if (traceparent !== undefined && hasClusterVersion8(this.#cluster)) {
      body = withTraceparent(body, traceparent);
    }
    const key =
      idempotencyKey === undefined
        ? undefined
        : callKeyOf(name, idempotencyKey, { method, event, input });
    const message = outgoing(this.#names, { from: APPLICATION, to: name }, body);
    const { to, kind } = message;
    const payload = message.payload as Uint8Array;
    const call: NumberedCall = { driver, to, payload, key, timeoutMs, signal };
    const suffix = serverOf(to) === this.#names.server ? this.#names.server : '';
    let envelope: Envelope;
    try {
      if (method !== 'remove' && this.closed === undefined) this.#assertCapacity?.();
    } catch (error) {
      throw withReason(error as Error, 'full');
    }
    let number = 0;
    const start = () =>
      new Promise<Envelope>((resolve, reject) => {
        number = this.caller.start(call, { resolve, reject });
      });
    try {
      this.#assertReachable(driver);
      envelope = await (isNumbered
        ? abortable('the request', signal, start)
        : this.#endpoint.request({ to, kind, payload, timeoutMs, signal }));
    } catch (error) {
      const { code, message, cause } = error as ConclaveError;
      // The endpoint knows only the router's kind of the message, and the name of a partition.
      const named = message
        .replace("'custom'", () => `'${event.type}'`)
        .replace(`'${to}'`, () => `'${name}'`);
      const why = code === 'TIMEOUT' && !cause ? this.#timeoutText(driver, method, wanted) : '';
      throw withReason(new ConclaveError(code, named + why, cause ? { cause } : {}), 'unanswered');
    } finally {
      if (number > 0) this.caller.end(driver, number);
    }
    const reply = checkedReply(decodeMessage(envelope.payload), name, event, call);
    const from = senderAddress(envelope, routeOf(envelope.payload));
    return withSender(reply, serverOf(from) === '' ? from + suffix : from);
  }

  #timeoutText(driver: Address, method: string, { isStrict }: MessageOptions): string {
    const outage = this.#placements.get(driver)?.reader.outageText();
    return outage || (method === 'ask' && !isStrict ? IGNORED_ASK : '');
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
  method: keyof typeof CALL_KINDS,
  name: Address,
  options: SendingOptions = {},
): Required<CallOptions> & MessageOptions & Pick<EventOptions, 'idempotencyKey' | 'traceparent'> {
  checkCallOptions<CallOptions>(method, options, OPTIONS[method]);
  const {
    strict = false,
    create,
    idempotencyKey,
    traceparent,
  } = method === 'remove' ? {} : options;
  if (typeof strict !== 'boolean') throw usage(`'strict' of ${method} must be true or false`);
  const { mayCreate, input } = creationOf(
    method,
    method === 'create' ? { input: options.input } : create,
  );
  if ((input !== undefined || method === 'create') && memberOf(name) === undefined) {
    throw usage(
      `a call cannot create '${name}', which is not a member; give it an 'input' in defineSystem`,
    );
  }
  if (idempotencyKey !== undefined && !isKey(idempotencyKey)) {
    throw usage(`idempotencyKey must be a Unicode string of 1 to ${KEY_LENGTH_MAX} characters`);
  }
  if (traceparent !== undefined) checkTraceparent(traceparent);
  const timeoutMs = timeoutOf(method, options);
  const signal = signalOf(options);
  return { timeoutMs, signal, isStrict: strict, mayCreate, input, idempotencyKey, traceparent };
}

/** Stored keys depend on this function, so its results must never change. */
function callKeyOf(
  receiver: Address,
  key: string,
  { method, event, input }: { method: string; event: AnyEventObject; input: unknown },
): CallKey {
  const hash = createHash('sha256').update(`${withoutServer(receiver)}\n${key}`);
  const token = hash.digest('base64url').slice(0, TOKEN_LENGTH);
  const call = input === undefined ? [method, event] : [method, event, input];
  return { token, digest: eventDigestOf(call) };
}

function isKey(key: unknown): boolean {
  return (
    typeof key === 'string' && key !== '' && key.length <= KEY_LENGTH_MAX && key.isWellFormed()
  );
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
  { isRepeated }: NumberedCall,
): AnyEventObject {
  if (reply === undefined) {
    const error = new ConclaveError('APP', `the reply of '${name}' is not an event`);
    throw withReason(error, 'unanswered');
  }
  if (reply.kind === 'refused') {
    const refusal = reply.event as Refusal;
    const error = failureError(refusal.error);
    if (refusal.error.code === 'USAGE') throw error;
    // A full mailbox may have dropped one copy of the call, and taken another.
    const isUnsure = isRepeated && refusal.reason === 'full';
    throw withReason(error, isUnsure ? 'unanswered' : (refusal.reason ?? reasonOf(refusal)));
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
