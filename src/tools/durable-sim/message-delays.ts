/**
 * Bounds how long a message between instances waits when there are no faults. A message passes two
 * queues: its sender's outbox and its recipient's inbox. Each queue must keep moving.
 */
import { createsRecipient } from '../../../actors/durable/messages.js';
import {
  type COMMIT,
  isFailing,
  isLocked,
  lacksState,
  type RequestOf,
  type Transfer,
  type View,
} from '../../../actors/durable/protocol.js';
import { getOrAdd } from '../../../actors/get-or-add.js';

/** The messages from one shard to another. */
interface Lane {
  /** The recipient of every message so far, by sequence number. */
  readonly recipients: string[];
  delivered: number;
  /** When the lane last moved or was empty. */
  sinceMicros: number;
}

export class MessageDelays {
  readonly #lanes = new Map<string, Lane>();
  /** For each instance that may have messages in its inbox, when that inbox last moved. */
  readonly #inboxes = new Map<string, number>();
  /** The instances that cannot handle messages, because they are finished, locked or failing. */
  readonly #blocked = new Set<string>();
  readonly #read: (key: string) => View;

  constructor(read: (key: string) => View) {
    this.#read = read;
  }

  committed(shard: number, commit: RequestOf<typeof COMMIT>, nowMicros: number): void {
    const { key, record, isFinished, consumed, messages } = commit;
    const wasBlocked = this.#blocked.delete(key);
    if (isFinished || isLocked(record) || isFailing(record)) this.#blocked.add(key);
    if (consumed > 0 || wasBlocked) this.#inboxes.delete(key);
    this.#watchInbox(key, nowMicros);
    for (const message of messages) {
      const lane = this.#lane(shard, message.shard);
      if (lane.delivered === lane.recipients.length) lane.sinceMicros = nowMicros;
      lane.recipients.push(message.key);
    }
  }

  /** The destination has accepted the messages before the sequence number `next`. */
  delivered({ from, to, messages }: Transfer, next: number, nowMicros: number): void {
    const lane = this.#lane(from, to);
    if (next > lane.delivered) Object.assign(lane, { delivered: next, sinceMicros: nowMicros });
    for (const { key } of messages) this.#watchInbox(key, nowMicros);
  }

  /** The message that has been at the head of its queue for the longest time. */
  get oldest(): { readonly key: string; readonly sinceMicros: number } | undefined {
    const heads = [...this.#inboxes].map(([key, sinceMicros]) => ({ key, sinceMicros }));
    for (const { recipients, delivered, sinceMicros } of this.#lanes.values()) {
      const key = recipients[delivered];
      if (key !== undefined) heads.push({ key, sinceMicros });
    }
    return heads.sort((a, b) => a.sinceMicros - b.sinceMicros)[0];
  }

  #watchInbox(key: string, nowMicros: number): void {
    const { record, inbox } = this.#read(key);
    const isDue = lacksState(record) ? inbox.some(createsRecipient) : inbox.length > 0;
    if (this.#blocked.has(key) || !isDue) this.#inboxes.delete(key);
    else getOrAdd(this.#inboxes, key, () => nowMicros);
  }

  #lane(from: number, to: number): Lane {
    return getOrAdd(this.#lanes, `${from} ${to}`, () => ({
      recipients: [],
      delivered: 0,
      sinceMicros: 0,
    }));
  }
}
