/**
 * A driver's end of the application's calls. For a persistent driver, a call takes effect once:
 *
 * - The caller numbers its calls, and repeats the pending ones after the driver's restart. The
 *   numbers and the replies are stored with the steps (`call-log.ts`).
 * - A caller that has lost its own process repeats a call with the same idempotency key. The sender
 *   of such an `ask` is a _key address_, so that its reply passes through here, and is stored.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Envelope, Micros, Outgoing } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import { ConclaveError, type RejectionReason, usage } from '../../../runtime/support/errors.js';
import { type FatalWork, fatalError, type Work } from '../fatal-work.js';
import { hashOf, keyAddress, outgoing, type SystemNames } from '../messaging/addresses.js';
import {
  type CallerKey,
  type CallHeader,
  type CallKey,
  type CallNumbers,
  callerKeyOf,
  keyWithoutPersist,
  readCallHeader,
} from '../messaging/call-header.js';
import type { CallerTable } from '../messaging/caller-table.js';
import type { Delivery } from '../messaging/delivery.js';
import { encodeControl } from '../messaging/frames.js';
import {
  assertEvent,
  encodeMessage,
  type Rejection,
  refusalOf,
  STORED_MESSAGE_BYTES_MAX,
  withRoute,
} from '../messaging/messages.js';
import type { Outbox } from '../outbox.js';
import type { RowLog } from '../storage/row-log.js';
import type { Row, RowKey } from '../storage/rows.js';
import { CallLog } from './call-log.js';
import { IdempotencyKeys, KEYS_BYTES_MAX, type UsedKey } from './idempotency-keys.js';
import { isForRemoteCaller, type ReplyReceipts } from './unconfirmed-replies.js';

const ANSWERS = {
  handled: encodeMessage('handled', { type: 'handled' }),
  finished: encodeMessage('finished', { type: 'finished' }),
  exists: encodeMessage('exists', { type: 'exists' }),
};
/** Stands for a reply that is too large to be stored. */
const LOST_REPLY = Uint8Array.of(0);

/** Deletes expired keys and delivered replies. A full cluster has no calls that could do that. */
export const CLEANUP_TIMER = 'calls';
/**
 * A cleanup waits for `batch` more, so that one write deletes the keys of that time. If it leaves
 * expired keys, the next one follows after `again`. No timer is longer than `longest`.
 */
const CLEANUP_MS = { batch: 1_000, again: 10, longest: 24 * 3_600_000 };

export interface CallDriver {
  readonly names: SystemNames;
  readonly outbox: Outbox;
  readonly log: RowLog;
  readonly spec: { readonly persist?: boolean; readonly idempotencyKeyTtlMs?: number };
  /** A user's simulation has none, and its calls have no numbers. */
  readonly fatalWork: FatalWork | undefined;
  /** Whether this incarnation follows another one in the same process. */
  readonly isRestart: boolean;
  /** Set if the driver's rows are on Raft. Its callers may then be on any of its servers. */
  readonly receipts: ReplyReceipts | undefined;
  /** Undefined if the host takes no remote callers. */
  readonly callers: CallerTable | undefined;
  setTimer(name: string, micros: Micros): void;
  setRow(key: RowKey, value: Uint8Array | undefined): void;
  unixMs(): number;
  /** Sends at once, without waiting for the disk. */
  send(message: Outgoing): void;
  deliver(delivery: Delivery): Rejection | undefined;
  /** Returns an error while the system has no capacity for a call to this receiver. */
  capacityError(receiver: Address): Error | undefined;
}

/** A call that has arrived. */
interface Call {
  readonly envelope: Pick<Envelope, 'from' | 'correlation'>;
  readonly delivery: Delivery;
}

/** A call with a key, which waits for the reply to the first `ask` with that key. */
interface Waiter extends CallNumbers {
  readonly from: Address;
  readonly address: Address;
}

export class Calls {
  readonly #driver: CallDriver;
  /** Undefined if the driver stores no calls. */
  readonly #log: CallLog | undefined;
  readonly #keys: IdempotencyKeys;
  /** The floor at which each caller was last asked to repeat its calls. */
  readonly #askedAt = new Map<CallerKey, number>();
  /** By the tag of their key address. A waiter gets its reply even if the key has expired. */
  readonly #waiters = new Map<string, Waiter[]>();
  #sweepAtSize = 1024;
  /** The key of the running step, which may reply at once. */
  #draft: UsedKey | undefined;
  /** The delay with which `CLEANUP_TIMER` was set, or Infinity if it is not set. */
  #cleanupMs = Infinity;

  /** `rows` are those of the driver's log. */
  constructor(driver: CallDriver, rows: readonly Row[]) {
    const { spec, fatalWork, receipts, callers } = driver;
    this.#driver = driver;
    this.#log = spec.persist && fatalWork ? new CallLog(rows, receipts, callers) : undefined;
    this.#keys = new IdempotencyKeys(driver, spec.idempotencyKeyTtlMs);
    for (const reply of this.#log?.loadedReplies ?? []) {
      const isElsewhere = receipts || reply.to.includes('@') || isForRemoteCaller(reply);
      if (driver.isRestart || isElsewhere) driver.send(reply);
    }
    this.#scheduleCleanup();
  }

  receive(envelope: Envelope, delivery: Delivery): void {
    const { from, payload } = envelope;
    assert(delivery.caller !== undefined, 'a call has an address for its reply');
    const header = readCallHeader(payload);
    const wasInOrder = this.#log?.isInOrder(from);
    const arrival = header && this.#log?.take(from, header);
    if (header && !wasInOrder && arrival !== 'early' && from.includes('@'))
      this.#repeatReplies(from);
    // The call may cause no write, and its caller must be forgotten anyway.
    if (header && header.caller < 0) this.#scheduleCleanup();
    const call = { envelope, delivery };
    const used = header?.key && this.#keys.find(header.key.token);
    if (arrival === 'early') this.#askToRepeat(from, header);
    else if (header && used) this.#repeatResult(call, header, used);
    else if (arrival === 'repeated') return;
    else if (this.#driver.fatalWork?.isFatal(workOf(call))) {
      const step = `the step of '${delivery.event.type}' in '${delivery.to}'`;
      this.#refuse(call, fatalError(step, 'thread'));
    } else {
      const full = delivery.kind === 'remove' ? undefined : this.#driver.capacityError(delivery.to);
      if (full !== undefined) this.#refuse(call, full, 'full');
      else if (header?.key !== undefined) this.#runWithKey(call, header, header.key);
      else this.#answer(call, this.#run(call));
    }
  }

  /** A caller on another server has pending calls, and asks whether this driver has restarted. */
  onProbe(from: Address): void {
    if (this.#log?.isInOrder(from) === false) this.#askToRepeat(from, undefined);
  }

  /** Receives a message to a key address. Only the first one is the reply. */
  onKeyReply(tag: string, from: Address, body: Uint8Array): void {
    const [token = ''] = tag.split('.');
    const key = this.#draft?.token === token ? this.#draft : this.#keys.find(token);
    const reply = withRoute(body, { from, to: '' });
    if (key !== undefined && tagOf(key) === tag && this.#keys.replyOf(key) === undefined) {
      this.#keys.setReply(key, reply.length > STORED_MESSAGE_BYTES_MAX ? LOST_REPLY : reply);
    }
    for (const { address } of this.#waiters.get(tag) ?? []) this.#replyTo(address, reply);
    this.#waiters.delete(tag);
  }

  /** Sends a reply or a refusal once its step is stored. The step's write includes it. */
  reply(message: Outgoing): void {
    const { outbox, send, receipts } = this.#driver;
    // A reply to another process may be lost with this one, so it always needs a row.
    if (receipts || (this.#log && isForRemoteCaller(message))) outbox.holdBack();
    if (outbox.isEmpty) {
      send(message);
      return;
    }
    this.#log?.replyWaits(message);
    outbox.whenStored(() => {
      this.#log?.replySent();
      send(message);
    });
  }

  /** Call this last before a write. */
  seal(): void {
    const { outbox, setRow, receipts } = this.#driver;
    if (outbox.unwritten === undefined) return;
    const onStored = this.#log?.store(setRow);
    if (onStored && receipts) outbox.whenStored(onStored);
    this.#scheduleCleanup();
  }

  /** Call this for `CLEANUP_TIMER`. */
  cleanUp(): void {
    this.#cleanupMs = Infinity;
    this.#keys.expireSome();
    for (const id of this.#log?.forgetEndedCallers() ?? []) this.#askedAt.delete(id);
    if (this.#log?.prepareCleanup()) this.#driver.outbox.holdBack();
    this.#scheduleCleanup();
  }

  #scheduleCleanup(): void {
    const { batch, again, longest } = CLEANUP_MS;
    const hasReplies = this.#log?.needsCleanup === true;
    // A new key never needs an earlier timer than the older keys do.
    if (this.#cleanupMs <= (hasReplies ? batch : longest)) return;
    const expiryMs = this.#keys.msToExpiry();
    if (expiryMs === Infinity && !hasReplies) return;
    this.#cleanupMs =
      expiryMs < 0 ? again : Math.min(expiryMs + batch, hasReplies ? batch : longest);
    this.#driver.setTimer(CLEANUP_TIMER, Math.ceil(1000 * this.#cleanupMs));
  }

  #run(call: Call): Rejection | undefined {
    const { fatalWork } = this.#driver;
    const forbidden = forbiddenEventOf(call);
    if (forbidden !== undefined) return forbidden;
    const deliver = (): Rejection | undefined => this.#driver.deliver(call.delivery);
    return fatalWork === undefined ? deliver() : fatalWork.run(workOf(call), deliver);
  }

  /** A rejected call has had no effect, so it leaves its key unused. */
  #runWithKey(call: Call, numbers: CallNumbers, given: CallKey): void {
    const { spec, outbox, names } = this.#driver;
    const { envelope, delivery } = call;
    if (!spec.persist) {
      this.#refuse(call, keyWithoutPersist(delivery.to));
      return;
    }
    if (!this.#keys.hasSpace()) {
      const space = `the ${KEYS_BYTES_MAX / 2 ** 20} MiB for idempotency keys are used up`;
      const problem = `'${delivery.to}' takes no new key, because ${space}`;
      const remedy = 'try again when some have expired, or lower idempotencyKeyTtlMs';
      this.#refuse(call, new ConclaveError('LIMIT', `${problem}; ${remedy}`), 'full');
      return;
    }
    assert(this.#draft === undefined, 'the steps of two calls do not overlap');
    const key = this.#keys.draft(given);
    const caller = keyAddress(delivery.to, tagOf(key), names.server);
    if (delivery.kind === 'event') this.#wait(call, numbers, key);
    outbox.holdBack();
    this.#draft = key;
    const rejection = this.#run({ envelope, delivery: { ...delivery, caller } });
    this.#draft = undefined;
    const exists = rejection?.reason === 'exists';
    if (exists) this.#keys.setReply(key, ANSWERS.exists);
    if (rejection === undefined || exists) this.#keys.add(key);
    else this.#waiters.delete(tagOf(key));
    this.#answer(call, rejection);
  }

  #repeatResult(call: Call, header: CallHeader, key: UsedKey): void {
    const { kind, to, event, caller } = call.delivery;
    const reply = this.#keys.replyOf(key);
    if (header.key?.digest !== key.digest) {
      const problem = `the idempotency key of '${event.type}' was used for another call to '${to}'`;
      this.#refuse(call, usage(`${problem}; give each event its own key`));
    } else if (kind !== 'event') this.#replyTo(caller as Address, reply ?? ANSWERS.handled);
    else if (reply === undefined) this.#wait(call, header, key);
    else if (reply.length > LOST_REPLY.length) this.#replyTo(caller as Address, reply);
    else {
      const problem = `'${to}' has handled '${event.type}', but its reply was too large to keep`;
      this.#refuse(call, new ConclaveError('LIMIT', problem), 'unanswered');
    }
  }

  #wait({ envelope: { from }, delivery }: Call, numbers: CallNumbers, key: UsedKey): void {
    if (this.#waiters.size >= this.#sweepAtSize) this.#sweepWaiters();
    const waiter = { ...numbers, from, address: delivery.caller as Address };
    getOrAdd(this.#waiters, tagOf(key), () => []).push(waiter);
  }

  /** Some asks never get a reply. */
  #sweepWaiters(): void {
    for (const [tag, waiters] of this.#waiters) {
      if (waiters.every((it) => this.#log?.hasEnded(it.from, it))) this.#waiters.delete(tag);
    }
    this.#sweepAtSize = Math.max(this.#sweepAtSize, 2 * this.#waiters.size);
  }

  /** At the start, the caller's server may not have been connected yet. */
  #repeatReplies(to: Address): void {
    for (const reply of this.#log?.loadedReplies ?? [])
      if (reply.to === to) this.#driver.send(reply);
  }

  /** All early calls of one moment have the same floor, so the caller gets one request. */
  #askToRepeat(from: Address, early: CallNumbers | undefined): void {
    if (early !== undefined) {
      const caller = callerKeyOf(from, early);
      if (this.#askedAt.get(caller) === early.floor) return;
      this.#askedAt.set(caller, early.floor);
    }
    const position = Math.min(early?.caller ?? 0, 0);
    const payload = encodeControl({ kind: 'resend', position, received: 0 });
    this.#driver.send({ to: from, kind: 'custom', payload });
  }

  #answer(call: Call, rejection: Rejection | undefined): void {
    const { kind, caller } = call.delivery;
    const reason = rejection?.reason;
    if (reason === 'finished' || reason === 'exists')
      this.#replyTo(caller as Address, ANSWERS[reason]);
    else if (rejection !== undefined) this.#refuse(call, rejection.error);
    else if (kind !== 'event') this.#replyTo(caller as Address, ANSWERS.handled);
  }

  #replyTo(to: Address, payload: Uint8Array): void {
    this.reply(outgoing(this.#driver.names, { from: '', to }, payload));
  }

  #refuse({ envelope }: Call, error: Error, reason?: RejectionReason): void {
    this.reply(refusalOf(envelope, describeFailure(error), reason));
  }
}

/** A remote caller is another program, so the driver repeats the check that its references make. */
function forbiddenEventOf({ envelope, delivery }: Call): Rejection | undefined {
  try {
    if (envelope.correlation < 0) assertEvent(delivery.event);
    return undefined;
  } catch (error) {
    return { reason: 'ignored', error: error as Error };
  }
}

function workOf({ envelope }: Call): Work {
  return [hashOf(envelope.from), envelope.correlation];
}

/** The time tells apart two uses of a key, if the first one's reply comes after its expiry. */
function tagOf({ token, createdMs }: UsedKey): string {
  return `${token}.${createdMs.toString(36)}`;
}
