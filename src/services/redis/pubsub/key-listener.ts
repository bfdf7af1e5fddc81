/**
 * The server side of keyspace notifications. The listener registers with all replicas for the event
 * classes that it needs. Leaders send it key events, which it passes on to subscribers and to
 * client tracking.
 */
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import { decode, encode } from '../../../../actors/codec/schema.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../../../runtime/support/event-loop.js';
import type { Settings } from '../clients/settings.js';
import { bulk } from '../protocol/arguments.js';
import {
  batchNumberOf,
  CHANGES,
  decodeEvents,
  EVENT,
  type KeyEvent,
  REGISTRATION,
  TO_KEYEVENT,
  TO_KEYSPACE,
} from '../store/key-events.js';
import { EventGaps } from './event-gaps.js';
import type { Subscriptions } from './subscriptions.js';
import type { Tracking } from './tracking.js';

/** The registration is repeated, because it expires and because new replicas may appear. */
const AGAIN_MS = 1_000;

export interface KeyListenerOptions {
  readonly endpoint: Pick<Endpoint, 'send'>;
  readonly settings: Settings;
  readonly subscriptions: Pick<Subscriptions, 'publish'>;
  readonly tracking: Pick<Tracking, 'changed' | 'changedAll'>;
  /** `known` returns the cached configuration; `newest` fetches it from the controller. */
  readonly known: () => ShardConfiguration | undefined;
  readonly newest: () => Promise<ShardConfiguration | undefined>;
  /** The Redis endpoints of the other servers, which share the `notify-keyspace-events` setting. */
  readonly ports: () => readonly Address[];
  readonly loop?: EventLoop;
}

export class KeyListener {
  readonly #options: KeyListenerOptions;
  readonly #loop: EventLoop;
  readonly #gaps = new EventGaps();
  #timer: Timer | undefined;
  /** The Unix time at which the setting last changed. Between servers, the last write wins. */
  #madeAt = 0;
  /** At least one client has `CLIENT TRACKING` on. */
  #isTracking = false;

  constructor(options: KeyListenerOptions) {
    this.#options = options;
    this.#loop = options.loop ?? THREAD_LOOP;
  }

  /** Changes the setting. Leaders receive it before any later request from this server. */
  want(events: number): void {
    this.#set(events, Math.max(this.#loop.unixMs(), this.#madeAt + 1));
  }

  #set(events: number, madeAt: number): void {
    const { settings } = this.#options;
    settings.keyEvents = events;
    this.#madeAt = madeAt;
    this.#begin(false);
  }

  /** Turns change events for client tracking on or off. Affects only this server. */
  track(isTracking: boolean): void {
    this.#isTracking = isTracking;
    this.#begin(isTracking);
  }

  get #wanted(): number {
    return this.#options.settings.keyEvents | (this.#isTracking ? CHANGES : 0);
  }

  /** `isNew` is true if tracking has just begun, so no client can have missed an invalidation. */
  #begin(isNew: boolean): void {
    this.#loop.cancel(this.#timer);
    this.#timer = undefined;
    this.#register(this.#options.known(), isNew);
    if (this.#wanted === 0) return;
    this.#timer = this.#loop.every(AGAIN_MS, () => {
      this.#checkHeartbeats();
      this.repeat();
    });
    this.repeat();
  }

  /** Without heartbeats from a group this server cannot know whether its keys have changed. */
  #checkHeartbeats(): void {
    const configuration = this.#options.known();
    if (!this.#isTracking || configuration === undefined) return;
    if (this.#gaps.check(configuration)) this.#options.tracking.changedAll();
  }

  /** Repeats the registration with the latest configuration, which reaches new replicas too. */
  repeat(): void {
    if (this.#wanted === 0) return;
    void this.#options.newest().then((configuration) => {
      if (this.#timer !== undefined) this.#register(configuration, false);
    });
  }

  take({ kind, payload, from }: Envelope): void {
    try {
      if (kind === 'keyEvents')
        for (const event of decodeEvents(payload)) this.#handleEvent(event, from);
      if (kind !== 'keyWatch') return;
      const { wanted, madeAt } = decode(REGISTRATION, payload);
      if (madeAt > this.#madeAt) this.#set(wanted, madeAt);
      // The sender missed the latest change, so send it the current setting.
      else if (madeAt < this.#madeAt)
        this.#sendRegistration([from], this.#options.settings.keyEvents);
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
    }
  }

  close(): void {
    this.#loop.cancel(this.#timer);
    this.#timer = undefined;
  }

  #handleEvent(event: KeyEvent, from: Address): void {
    const { tracking } = this.#options;
    if (event.type === EVENT.numbered) {
      if (this.#gaps.receive(from, batchNumberOf(event))) tracking.changedAll();
    } else if (event.type === EVENT.flushed || event.type === EVENT.missed) tracking.changedAll();
    else {
      if (this.#isTracking && (event.type & CHANGES) !== 0) tracking.changed(event.key);
      this.#publish(event);
    }
  }

  #publish({ type, name, key, database }: KeyEvent): void {
    const { settings, subscriptions } = this.#options;
    const wanted = settings.keyEvents;
    // Leaders send the union of the classes that all listeners need, so filter here.
    if ((wanted & type) === 0) return;
    if ((wanted & TO_KEYSPACE) !== 0) {
      const channel = Buffer.concat([bulk(`__keyspace@${database}__:`), key]);
      subscriptions.publish({ channel, message: bulk(name), isOfShard: false });
    }
    if ((wanted & TO_KEYEVENT) !== 0) {
      const channel = bulk(`__keyevent@${database}__:${name}`);
      subscriptions.publish({ channel, message: key, isOfShard: false });
    }
  }

  #register(configuration: ShardConfiguration | undefined, isNew: boolean): void {
    const replicas = configuration?.groups.flatMap(({ servers }) => servers) ?? [];
    this.#sendRegistration(replicas, this.#wanted, isNew);
    this.#sendRegistration(this.#options.ports(), this.#options.settings.keyEvents);
  }

  #sendRegistration(addresses: readonly Address[], wanted: number, isNew = false): void {
    const { endpoint } = this.#options;
    const payload = encode(REGISTRATION, { wanted, madeAt: this.#madeAt, isNew });
    for (const to of addresses) endpoint.send({ to, kind: 'keyWatch', payload });
  }
}
