/**
 * Checks that the shards keep accepted work: a message to a missing instance waits for that
 * instance, and a send applies once while its idempotency key must be remembered.
 */
import { isPinned, isTruncated } from '../../../actors/durable/messages.js';
import {
  type COMMIT,
  IDEMPOTENCY_KEYS_MAX,
  lacksState,
  PLACEHOLDER,
  type RequestOf,
  type Transfer,
  type View,
} from '../../../actors/durable/protocol.js';
import { getOrAdd } from '../../../actors/get-or-add.js';

/** The time for which the manual promises that an instance remembers each key. */
export const KEY_PROMISE_MICROS = 3_600_000_000;

export interface RetentionReports {
  fail(invariant: string, detail: string): void;
  sometimes(name: string): void;
}

/** The last use of a key. `number` counts the keys of its instance. */
interface KeyUse {
  readonly atMicros: number;
  readonly number: number;
}

export class RetentionChecker {
  /** By missing instance, the number of messages that it has received. */
  readonly #waiting = new Map<string, number>();
  /** By instance and by idempotency key. */
  readonly #uses = new Map<string, Map<string, KeyUse>>();
  /** By lane, the sequence number of the next message. */
  readonly #next = new Map<string, number>();
  readonly #read: (key: string) => View;
  readonly #reports: RetentionReports;

  constructor(read: (key: string) => View, reports: RetentionReports) {
    this.#read = read;
    this.#reports = reports;
  }

  /** The destination has accepted the messages before the sequence number `next`. */
  delivered({ from, to, first, messages }: Transfer, next: number): void {
    const lane = `${from} ${to}`;
    const before = this.#next.get(lane) ?? 0;
    if (next <= before) return;
    this.#next.set(lane, next);
    for (const { key, body } of messages.slice(before - first, next - first)) {
      const { record } = this.#read(key);
      if (!lacksState(record) || isPinned(body)) continue;
      if (record === PLACEHOLDER) this.#uses.delete(key);
      this.#waiting.set(key, (this.#waiting.get(key) ?? 0) + 1);
      this.#checkInbox(key);
    }
  }

  claimed({ key, record, inbox }: View): void {
    if (record !== PLACEHOLDER || inbox.length > 0) return;
    this.#reports.fail(
      'durable.waitingMessage',
      `a worker was offered the missing instance ${key}`,
    );
  }

  committed(commit: RequestOf<typeof COMMIT>, nowMicros: number): void {
    const { key, record, consumed, isFinished } = commit;
    this.#checkKeys(commit, nowMicros);
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) return;
    this.#waiting.set(key, waiting - consumed);
    if (!isFinished) this.#checkInbox(key);
    if (lacksState(record)) return;
    this.#waiting.delete(key);
    this.#reports.sometimes('durable.messagesAwaitedCreation');
  }

  #checkInbox(key: string): void {
    const { inbox } = this.#read(key);
    const expected = this.#waiting.get(key) ?? 0;
    if (inbox.length >= expected || isTruncated(inbox)) return;
    const detail = `${expected} messages must wait for ${key}, but its inbox has ${inbox.length}`;
    this.#reports.fail('durable.waitingMessage', detail);
  }

  #checkKeys(commit: RequestOf<typeof COMMIT>, nowMicros: number): void {
    // The keys of a deleted or expired instance are gone.
    if (commit.expected === 0) this.#uses.delete(commit.key);
    const uses = getOrAdd(this.#uses, commit.key, () => new Map<string, KeyUse>());
    for (const key of commit.idempotencyKeys) {
      const use = uses.get(key);
      const isListed = use !== undefined && uses.size - use.number <= IDEMPOTENCY_KEYS_MAX();
      if (use !== undefined && (isListed || nowMicros - use.atMicros <= KEY_PROMISE_MICROS)) {
        const detail = `${commit.key} has applied the send with the key '${key}' twice`;
        this.#reports.fail('durable.sendOnce', detail);
      }
      if (uses.size >= IDEMPOTENCY_KEYS_MAX()) this.#reports.sometimes('durable.olderKeys');
      uses.set(key, { atMicros: nowMicros, number: uses.size });
    }
  }
}
