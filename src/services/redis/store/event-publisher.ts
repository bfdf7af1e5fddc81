/**
 * Sends key events to the Redis servers while this replica is the leader. Each server registers
 * with all replicas once a second, so the next leader already knows the servers and nothing is
 * stored.
 *
 * Delivery is at most once. Batches are numbered, so that a server can detect a lost batch and
 * flush its clients' caches. The leader answers each registration with an empty batch, so a server
 * also detects the loss of the most recent batch.
 */
import { concatenate } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import { decode } from '../../../../actors/codec/schema.js';
import type { Address, Input, Micros, RouterPort } from '../../../../actors/ports.js';
import {
  EVENT,
  encodeEvents,
  type KeyEvent,
  type KeyEvents,
  numberingEvent,
  REGISTRATION,
} from './key-events.js';

/** A server that has not registered again for this long is forgotten. */
const SILENT_MICROS: Micros = 5_000_000;

const MISSED: KeyEvent = { type: EVENT.missed, name: 'missed', key: new Uint8Array(), database: 0 };

interface Listener {
  /** The event classes that the server wants. */
  wanted: number;
  registeredAt: Micros;
  /** The `BatchNumber` of the next batch. */
  readonly stream: number;
  sequence: number;
}

export class EventPublisher implements KeyEvents {
  readonly #listeners = new Map<Address, Listener>();
  readonly #firstStream: number;
  #router: RouterPort | undefined;
  #isPublishing = false;
  #wanted = 0;
  #events: KeyEvent[] = [];

  /**
   * `firstStream` should be random. The clock starts at 0 in every process, so it alone could give
   * two streams the same id.
   */
  constructor(firstStream = 0) {
    this.#firstStream = firstStream;
  }

  get wanted(): number {
    return this.#wanted;
  }

  emit(event: KeyEvent): void {
    this.#events.push({ ...event, key: event.key.slice() });
  }

  begin(router: RouterPort): void {
    this.#router = router;
  }

  /** Starts sending events. Called once a new leader has applied all entries of earlier terms. */
  startPublishing(): void {
    this.#isPublishing = true;
    this.#recount();
    for (const [port, listener] of this.#listeners) this.#sendStatus(port, listener, true);
  }

  stopPublishing(): void {
    this.#isPublishing = false;
    this.#events = [];
    this.#recount();
  }

  /** Calls `run` with events suppressed, for changes that were already reported elsewhere. */
  quietly(run: () => void): void {
    const wanted = this.#wanted;
    this.#wanted = 0;
    run();
    this.#wanted = wanted;
  }

  /** Handles a server's registration. Returns true if it consumed the input. */
  take(input: Input, now: Micros): boolean {
    if (input.type !== 'message' || input.envelope.kind !== 'keyWatch') return false;
    const { from, payload } = input.envelope;
    try {
      const { wanted, isNew } = decode(REGISTRATION, payload);
      const listener = this.#listeners.get(from) ?? {
        wanted: 0,
        registeredAt: now,
        stream: this.#firstStream + now,
        sequence: 0,
      };
      const hasMissed = !isNew && (listener.wanted & EVENT.missed) === 0;
      listener.wanted = wanted;
      listener.registeredAt = now;
      this.#listeners.set(from, listener);
      if (this.#isPublishing) this.#sendStatus(from, listener, hasMissed);
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
    }
    for (const [port, { wanted, registeredAt }] of this.#listeners) {
      if (wanted === 0 || now - registeredAt > SILENT_MICROS) this.#listeners.delete(port);
    }
    this.#recount();
    return true;
  }

  /** Sends the buffered events. Called after the replies to the commands that caused them. */
  flush(): void {
    if (this.#events.length === 0) return;
    const events = encodeEvents(this.#events);
    this.#events = [];
    for (const [to, listener] of this.#listeners) this.#send(to, listener, events);
  }

  /**
   * Sends a heartbeat to a server that tracks keys. If `hasMissed` is true, the server's clients
   * flush their caches.
   */
  #sendStatus(to: Address, listener: Listener, hasMissed: boolean): void {
    if ((listener.wanted & EVENT.missed) === 0) return;
    this.#send(to, listener, encodeEvents(hasMissed ? [MISSED] : []));
  }

  #send(to: Address, listener: Listener, events: Uint8Array): void {
    const head = encodeEvents([numberingEvent(listener)]);
    listener.sequence++;
    const payload = concatenate([head, events]);
    this.#router?.send({ to, kind: 'keyEvents', payload });
  }

  #recount(): void {
    this.#wanted = 0;
    if (!this.#isPublishing) return;
    for (const { wanted } of this.#listeners.values()) this.#wanted |= wanted;
  }
}
