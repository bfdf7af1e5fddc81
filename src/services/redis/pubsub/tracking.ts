/**
 * `CLIENT TRACKING`: sends invalidations to clients that cache the keys they read. Group leaders
 * report key changes to the server (see `pubsub/key-listener.ts`). If a change may have been
 * missed, for example after a leader change, clients are told to flush their caches.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { ConnectedClient, TrackingOptions } from '../clients/client-state.js';
import { Tracked } from '../clients/client-state.js';
import { ReplyWriter } from '../protocol/reply-writer.js';
import { KEY_BYTES_MAX } from '../store/errors.js';
import type { Reply } from '../store/reply.js';

type Client = Pick<ConnectedClient, 'state' | 'push' | 'isWaiting'>;

/** The default size of the tracking table. Beyond it the oldest keys are invalidated. */
const TABLE_BYTES_MAX = 32 * 1024 * 1024;
/** The approximate overhead of one key that one client tracks. */
const ENTRY_BYTES = 250;
const INVALIDATE_CHANNEL = '__redis__:invalidate';

export class Tracking {
  readonly #clientOf: (id: number) => Client | undefined;
  readonly #wanted: (isWanted: boolean) => void;
  readonly #clients = new Set<Client>();
  readonly #byKey = new Map<string, Set<Client>>();
  readonly #writer = new ReplyWriter();
  readonly #sizeBytesMax: number;
  #sizeBytes = 0;

  /** `wanted` is called when the first client starts tracking and when the last one stops. */
  constructor(
    clientOf: (id: number) => Client | undefined,
    wanted: (isWanted: boolean) => void = () => {},
    sizeBytesMax = TABLE_BYTES_MAX,
  ) {
    this.#sizeBytesMax = sizeBytesMax;
    this.#clientOf = clientOf;
    this.#wanted = wanted;
  }

  start(client: Client, options: TrackingOptions): void {
    const { state } = client;
    if (state.tracked === undefined) state.tracked = new Tracked(options);
    else state.tracked.options = options;
    const isFirst = this.#clients.size === 0;
    this.#clients.add(client);
    if (isFirst) this.#wanted(true);
  }

  stop(client: Client): void {
    const { tracked } = client.state;
    if (tracked === undefined) return;
    for (const key of tracked.keys) this.#forget(client, key);
    client.state.tracked = undefined;
    this.#clients.delete(client);
    if (this.#clients.size === 0) this.#wanted(false);
  }

  /** Tracks keys that the client is about to read. */
  read(client: Client, keys: readonly Uint8Array[]): void {
    const { tracked } = client.state;
    if (tracked === undefined || !tracked.isKeeping) return;
    for (const bytes of keys) {
      // The store refuses longer keys.
      if (bytes.length > KEY_BYTES_MAX) continue;
      const key = stringOf(bytes);
      if (tracked.keys.has(key)) continue;
      tracked.keys.add(key);
      this.#sizeBytes += ENTRY_BYTES + key.length;
      const known = this.#byKey.get(key);
      if (known === undefined) this.#byKey.set(key, new Set([client]));
      else known.add(client);
    }
    if (this.#sizeBytes > this.#sizeBytesMax) this.#evict(client);
  }

  /** The client has read keys that may not be tracked. They are invalidated after the reply. */
  readUntracked({ state: { tracked } }: Client, keys: readonly Uint8Array[]): void {
    for (const bytes of keys) {
      const key = stringOf(bytes);
      if (tracked?.keys.has(key) === false) tracked.late.add(key);
    }
  }

  /**
   * Invalidates the oldest keys until an eighth of the table is free. A client with a read in
   * flight, such as `reader`, is notified after its reply. It would ignore an invalidation that
   * arrived before the reply.
   */
  #evict(reader: Client): void {
    for (const [key, clients] of this.#byKey) {
      if (this.#sizeBytes <= (7 / 8) * this.#sizeBytesMax) return;
      for (const client of clients) {
        this.#forget(client, key);
        if (client === reader || client.isWaiting) client.state.tracked?.late.add(key);
        else this.#invalidate(client, [bytesOf(key)]);
      }
    }
  }

  changed(bytes: Uint8Array): void {
    const key = stringOf(bytes);
    for (const client of this.#byKey.get(key) ?? []) {
      // A pending reply may hold the old value, so invalidate the key again after it.
      if (client.isWaiting) client.state.tracked?.late.add(key);
      else this.#forget(client, key);
      this.#invalidate(client, [bytes]);
    }
    for (const client of this.#clients) {
      const { isBroadcast, prefixes } = client.state.tracked?.options ?? {};
      if (isBroadcast !== true) continue;
      const isMeant = prefixes?.length === 0 || prefixes?.some((it) => key.startsWith(it));
      if (isMeant) this.#invalidate(client, [bytes]);
    }
  }

  /** Invalidates all keys, after a flush or when events may have been lost. */
  changedAll(): void {
    for (const client of this.#clients) {
      const { tracked } = client.state;
      if (tracked === undefined) continue;
      if (tracked.keys.size === 0 && !tracked.options.isBroadcast) continue;
      for (const key of tracked.keys) {
        if (client.isWaiting) tracked.late.add(key);
        else this.#forget(client, key);
      }
      this.#invalidate(client, null);
    }
  }

  /** Called after the client's pending replies are written. Sends the delayed invalidations. */
  answered(client: Client): void {
    const { tracked } = client.state;
    if (tracked === undefined || tracked.late.size === 0) return;
    const late = [...tracked.late];
    tracked.late.clear();
    for (const key of late) this.#forget(client, key);
    this.#invalidate(client, late.map(bytesOf));
  }

  #forget(client: Client, key: string): void {
    if (client.state.tracked?.keys.delete(key) !== true) return;
    this.#sizeBytes -= ENTRY_BYTES + key.length;
    const known = this.#byKey.get(key);
    known?.delete(client);
    if (known?.size === 0) this.#byKey.delete(key);
  }

  /** Sends an invalidation; null means all keys. A RESP2 client must subscribe to the channel. */
  #invalidate(client: Client, keys: readonly Uint8Array[] | null): void {
    const redirect = client.state.tracked?.options.redirect ?? 0;
    const to = redirect === 0 ? client : this.#clientOf(redirect);
    if (to === undefined) {
      if (client.state.version === 3) this.#push(client, [REDIRECT_BROKEN, redirect]);
    } else if (to.state.version === 3) this.#push(to, [INVALIDATE, keys]);
    else if (to.state.subscribed?.names.channel.has(INVALIDATE_CHANNEL) === true) {
      this.#push(to, [MESSAGE, bytesOf(INVALIDATE_CHANNEL), keys]);
    }
  }

  #push(client: Client, parts: readonly Reply[]): void {
    this.#writer.write({ pushes: [parts] }, client.state.version);
    client.push(this.#writer.take());
  }
}

const INVALIDATE = bytesOf('invalidate');
const MESSAGE = bytesOf('message');
const REDIRECT_BROKEN = bytesOf('tracking-redir-broken');
