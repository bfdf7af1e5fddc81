/**
 * Follows each note from the stored step that sends it to the stored step that handles it. A step
 * counts once the last record of its write is durable, so the checker needs neither the packets nor
 * the positions of the links.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { decodeMessage } from '../../../services/system/messaging/messages.js';
import {
  decodeKept,
  type Letter,
  ROW,
  rowsOf,
} from '../../../services/system/storage/link-rows.js';
import type { Row, RowKey } from '../../../services/system/storage/rows.js';
import type { Simulation } from '../../sim/simulation.js';
import { isFatal, type Note, TRANSIENT_MEMBERS } from './notes.js';

/** The poison guard needs up to five deaths. Duplicates of a first packet can add a few more. */
const FATAL_STEPS_MAX = 12;
/** The links must delete these rows once their messages have arrived. */
const PENDING_KINDS = [ROW.packet, ROW.held, ROW.letter, ROW.attempt];

/** `instance` is the name of an actor, or the address of a member. */
export type Fact =
  | {
      readonly type: 'sent' | 'handled' | 'ignored';
      readonly instance: Address;
      readonly note: Note;
    }
  /** `before` is the count with which a step began. It is undefined for a start. */
  | {
      readonly type: 'counted';
      readonly instance: Address;
      readonly before: number | undefined;
      readonly after: number;
    };

interface Message {
  readonly note: Note;
  readonly from: Address;
  /** The waiting messages of its sender to its receiver, in order. */
  readonly queue: Set<Message>;
  /** The incarnation of the receiver's driver when the message was sent. */
  readonly incarnation: number;
  stage: 'sent' | 'held' | 'letter' | 'discardable' | 'done';
}

export class LinkChecker {
  readonly #sim: Simulation;
  readonly #driverOf: (instance: Address) => Address;
  readonly #messages = new Map<number, Message>();
  readonly #queues = new Map<string, Set<Message>>();
  /** The delayed notes whose timers are stored. */
  readonly #delayed = new Set<number>();
  readonly #counts = new Map<Address, number>();
  /** By their drivers and keys. A row of a dead letter has its message. */
  readonly #pendingRows = new Map<string, Message | undefined>();
  readonly #fatalSteps = new Map<number, number>();

  constructor(sim: Simulation, driverOf: (instance: Address) => Address) {
    this.#sim = sim;
    this.#driverOf = driverOf;
  }

  get messageCount(): number {
    return this.#messages.size;
  }

  /** Describes something that has yet to happen, or returns undefined. */
  unfinished(): string | undefined {
    for (const [first] of this.#queues.values())
      if (first) return `${textOf(first)} has not arrived`;
    for (const id of this.#delayed) return `the delayed note ${id} was not sent`;
    for (const [key, letter] of this.#pendingRows) {
      return letter ? `${textOf(letter)} remains a dead letter` : `the row '${key}' remains`;
    }
    return undefined;
  }

  /** Called when a write of the driver is durable. `facts` are those of its steps, in order. */
  onStored(driver: Address, rows: readonly Row[], facts: readonly Fact[]): void {
    const rowId = (key: RowKey): string => driver + key;
    const removed: Message[] = [];
    for (const row of rows) {
      const [key, value] = row;
      const kind = PENDING_KINDS.find((it) => rowsOf(it, [row]).length > 0);
      if (kind === undefined) continue;
      const letter = this.#pendingRows.get(rowId(key));
      if (value.length === 0) {
        this.#pendingRows.delete(rowId(key));
        if (letter !== undefined) removed.push(letter);
      } else if (!this.#pendingRows.has(rowId(key))) {
        if (kind === ROW.held) this.#onHeld(value);
        this.#pendingRows.set(rowId(key), kind === ROW.letter ? this.#onLetter(value) : undefined);
      }
    }
    for (const fact of facts) {
      if (fact.type === 'counted') this.#onCount(fact);
      else if (fact.type === 'sent') this.#onSent(fact.instance, fact.note);
      else if (fact.type === 'handled') this.#onHandled(fact.instance, fact.note, removed);
      else this.#onIgnored(fact.note);
    }
    for (const message of removed) {
      if (message.stage === 'letter')
        this.#sim.violate('links.letters', `${textOf(message)} was a dead letter, and is gone`);
      if (message.stage === 'discardable')
        this.#sim.sometimes('links: a dead letter was discarded');
      message.stage = 'done';
    }
  }

  /** Called before the operator discards a dead letter. */
  allowDiscard({ id }: Note): void {
    const message = this.#messages.get(id);
    if (message?.stage === 'letter') message.stage = 'discardable';
  }

  onFatalStep({ id }: Note): void {
    const steps = (this.#fatalSteps.get(id) ?? 0) + 1;
    this.#fatalSteps.set(id, steps);
    if (steps <= FATAL_STEPS_MAX) return;
    this.#sim.violate('links.poison', `the note ${id} has ended its receiver ${steps} times`);
  }

  #onCount({ instance, before, after }: Extract<Fact, { type: 'counted' }>): void {
    const stored = this.#counts.get(instance) ?? 0;
    const isNew = before === undefined && after === 0 && TRANSIENT_MEMBERS.includes(instance);
    this.#counts.set(instance, after);
    if (isNew || (before ?? after) === stored) return;
    const problem = `continues after ${before ?? after} notes, but has stored ${stored}`;
    this.#sim.violate('links.once', `'${instance}' ${problem}`);
  }

  #onSent(from: Address, note: Note): void {
    if (this.#messages.has(note.id))
      this.#sim.violate('links.once', `'${from}' has sent the note ${note.id} twice`);
    const queue = getOrAdd(this.#queues, `${from} ${note.to}`, () => new Set<Message>());
    const incarnation = this.#incarnationOf(note.to);
    const message: Message = { note, from, queue, incarnation, stage: 'sent' };
    this.#messages.set(note.id, message);
    queue.add(message);
    if (this.#delayed.delete(note.id)) this.#sim.sometimes('links: a delayed message was sent');
  }

  #onHandled(instance: Address, note: Note, removedLetters: readonly Message[]): void {
    if (!TRANSIENT_MEMBERS.includes(instance)) {
      for (const { id, delayMs } of note.next) if (delayMs > 0) this.#delayed.add(id);
    }
    // The operator's calls have no id.
    const message = note.id === 0 ? undefined : this.#find(note);
    if (message === undefined) return;
    if (message.stage === 'held') this.#sim.sometimes('links: a held message was handled');
    if (message.queue.has(message)) this.#finishInOrder(message);
    else if (message.stage !== 'done' && removedLetters.includes(message)) {
      this.#sim.sometimes('links: a dead letter was retried');
      message.stage = 'done';
    } else this.#sim.violate('links.once', `${textOf(message)} was handled, but is not waiting`);
  }

  /** A finished member ignores a message. If that message was held, it must be a dead letter. */
  #onIgnored({ id }: Note): void {
    const message = this.#messages.get(id);
    if (message?.stage === 'sent') this.#finishInOrder(message);
  }

  #finishInOrder(message: Message): void {
    const [first = message] = message.queue;
    if (first !== message)
      this.#sim.violate(
        'links.order',
        `${textOf(message)} has overtaken the note ${first.note.id}`,
      );
    message.queue.delete(message);
    message.stage = 'done';
  }

  #onHeld(value: Uint8Array): void {
    const message = this.#find(noteOf(value));
    if (message?.stage === 'sent') message.stage = 'held';
    else if (message)
      this.#sim.violate('links.once', `${textOf(message)} is held, but has arrived before`);
  }

  #onLetter(value: Uint8Array): Message | undefined {
    const message = this.#find(noteOf(value));
    if (message === undefined) return undefined;
    const { error } = decodeKept<Letter>(value);
    const cause = this.#causeOf(message, error);
    if (!message.queue.delete(message)) {
      this.#sim.violate('links.once', `${textOf(message)} is a dead letter, but is not waiting`);
    } else if (cause === undefined) {
      this.#sim.violate('links.letters', `${textOf(message)} is a dead letter: ${error.message}`);
    } else this.#sim.sometimes(`links: a dead letter of ${cause}`);
    message.stage = 'letter';
    return message;
  }

  /** Returns undefined if the message should not be a dead letter. */
  #causeOf({ note, incarnation }: Message, { code, cause }: Letter['error']): string | undefined {
    // One turn may hold a message and remove its member, so the message need not be stored as held.
    const isTransient = TRANSIENT_MEMBERS.includes(note.to);
    if (code === 'LIMIT') return 'a full family';
    if (code === 'NOT_FOUND') return isTransient ? 'a removed member' : undefined;
    if (code === 'FINISHED') return isTransient ? 'a finished member' : undefined;
    if (cause !== undefined) return note.type === 'throw' ? 'a step that threw' : undefined;
    if (isFatal(note))
      return `a step that ends the ${note.type === 'endThread' ? 'thread' : 'process'}`;
    // The poison guard cannot know why a driver has died.
    return this.#incarnationOf(note.to) >= incarnation + 2 ? 'unrelated crashes' : undefined;
  }

  #find({ id }: Note): Message | undefined {
    const message = this.#messages.get(id);
    if (message === undefined) {
      this.#sim.violate(
        'links.once',
        `the note ${id} has arrived, but its sender's step is not stored`,
      );
    }
    return message;
  }

  #incarnationOf(instance: Address): number {
    return this.#sim.actor(this.#driverOf(instance)).incarnation;
  }
}

/** Decodes the row of a held message or a dead letter. */
export function noteOf(value: Uint8Array): Note {
  return decodeMessage(decodeKept(value).payload)?.event as Note;
}

function textOf({ note, from }: Message): string {
  return `the note ${note.id} from '${from}' to '${note.to}'`;
}
