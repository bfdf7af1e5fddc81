/**
 * S30: a node sends exactly the messages that its machine emitted, field by field and in order.
 * Messages that need not wait for the disk go first. Checking a step therefore also checks its
 * messages.
 */
import type { PlainMessage, RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { RaftMessage } from '../../../../../../machines/raft/messages.js';

type Sending = Extract<RaftEffect, { type: 'send' | 'replicate' | 'sendSnapshot' }>;

const TYPE_OF = { replicate: 'appendEntries', sendSnapshot: 'installSnapshot' } as const;

/** Its places are used again: to shorten a list takes V8 longer than all else here. */
class Queue {
  readonly #items: Sending[] = [];
  #next = 0;
  #end = 0;

  get first(): Sending | undefined {
    return this.#next < this.#end ? this.#items[this.#next] : undefined;
  }

  push(effect: Sending): void {
    this.#items[this.#end++] = effect;
  }

  /** Whether that is the first, which then goes. */
  takes(to: string, message: RaftMessage): boolean {
    const { first } = this;
    if (first === undefined || !isSame(first, to, message)) return false;
    if (++this.#next === this.#end) this.#next = this.#end = 0;
    return true;
  }
}

/** One life's. */
export class Outbox {
  readonly #now = new Queue();
  readonly #durable = new Queue();

  expect(effect: RaftEffect): void {
    const { type } = effect;
    if (type === 'replicate' || type === 'sendSnapshot') this.#now.push(effect);
    else if (type === 'send') (effect.after === 'now' ? this.#now : this.#durable).push(effect);
  }

  /** A message leaves. What is wrong with it, or undefined. */
  left(to: string, message: RaftMessage): string | undefined {
    if (this.#now.takes(to, message) || this.#durable.takes(to, message)) return undefined;
    const wanted = JSON.stringify([this.#now.first, this.#durable.first]);
    return `${to} is sent ${message.type} of term ${message.term}, asked for was ${wanted}`;
  }
}

function isSame(effect: Sending, to: string, message: RaftMessage): boolean {
  if (effect.to !== to) return false;
  if (effect.type === 'send') return hasFields(effect.message, message);
  if (message.type !== TYPE_OF[effect.type] || message.term !== effect.term) return false;
  if (message.round !== effect.round) return false;
  if (effect.type === 'sendSnapshot') {
    const { lastIndex, offset } = message as Extract<RaftMessage, { type: 'installSnapshot' }>;
    return lastIndex === effect.lastIndex && offset === effect.offset;
  }
  const append = message as Extract<RaftMessage, { type: 'appendEntries' }>;
  return (
    append.prevIndex === effect.prevIndex &&
    append.prevTerm === effect.prevTerm &&
    append.commitIndex === effect.commitIndex &&
    append.count === Math.max(0, effect.last - effect.first + 1)
  );
}

type Answer = Extract<RaftMessage, { type: 'appendResult' }>;

/** Every other message is one: its fields are asked for by name, which is quicker. */
export function isSameAnswer(a: Omit<Answer, 'from' | 'now'>, b: Answer): boolean {
  return (
    a.term === b.term &&
    a.round === b.round &&
    a.isSuccess === b.isSuccess &&
    a.matchIndex === b.matchIndex &&
    a.rejectedIndex === b.rejectedIndex &&
    a.conflictIndex === b.conflictIndex &&
    a.conflictTerm === b.conflictTerm
  );
}

/** Fields that only a refusal has are 0 in a success. */
function hasFields(wanted: PlainMessage, message: RaftMessage): boolean {
  if (wanted.type === 'appendResult' && message.type === 'appendResult') {
    return isSameAnswer(wanted, message);
  }
  const got = message as unknown as Readonly<Record<string, unknown>>;
  for (const key in wanted) {
    if (wanted[key as keyof PlainMessage] !== got[key]) return false;
  }
  return true;
}
