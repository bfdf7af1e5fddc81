/**
 * Serves this server's events to the visualizer of any server in the cluster, including its own,
 * for as long as that visualizer keeps polling. This server's password and `--allow-faults` setting
 * decide what a visualizer can see and do here.
 */

import type { Address, Micros } from '../../../actors/ports.js';
import { serverAddress } from '../../runtime/router/server-address.js';
import { hasCode, messageOf } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { type UnplacedEvent, unpackEvents } from '../../runtime/trace/event-ring.js';
import type { Store } from '../../store/store.js';
import { StoreHandle } from '../../store/store-handle.js';
import type { ShardedTopology } from '../../store/topology/sharded-topology.js';
import type { SimAction } from '../sim/actions.js';
import {
  decodeFeed,
  encodeFeed,
  FEED,
  type FeedAnswer,
  type FeedRequest,
} from './feed-protocol.js';
import { type AccessOptions, interestIn } from './interest.js';
import { Outbox } from './outbox.js';
import { sharedEvents } from './shared-events.js';
import { applyAction } from './system-faults.js';

/** A visualizer that has not polled for this long is considered gone. */
const LEASE_MS = 3_000;

interface Reader {
  readonly session: string;
  readonly outbox: Outbox;
  readonly lease: NodeJS.Timeout;
  readonly stop: () => Promise<void>;
}

/**
 * Serves the feed until the store closes. Does nothing for a single-server store. `frontEnd` names
 * the actor that is shown as this server's client.
 */
export function feedPages(
  store: Store<ShardedTopology>,
  frontEnd: Address,
  access: AccessOptions,
): void {
  if (store.topology.peers === undefined) return;
  const feed = new ServerFeed(store, frontEnd, access);
  const endpoint = store.replicas.system.endpoint(FEED);
  endpoint.onMessage = async (message) => {
    const answer = await feed.answer(message.from, message.payload);
    try {
      endpoint.reply(message, { kind: 'custom', payload: encodeFeed(answer) });
    } catch (error) {
      if (!hasCode(error, 'CLOSED')) throw error;
    }
  };
}

class ServerFeed {
  readonly #store: Store<ShardedTopology>;
  readonly #frontEnd: Address;
  readonly #access: AccessOptions;
  readonly #readers = new Map<Address, Reader>();

  constructor(store: Store<ShardedTopology>, frontEnd: Address, access: AccessOptions) {
    this.#store = store;
    this.#frontEnd = frontEnd;
    this.#access = access;
  }

  /** Never rejects. Errors are returned in the answer. */
  async answer(from: Address, bytes: Uint8Array): Promise<FeedAnswer> {
    const now = this.#store.replicas.system.now();
    try {
      const request = decodeFeed<FeedRequest>(bytes);
      if (request.type === 'events') {
        return { now, events: this.#take(this.#readerOf(from, request.session), now) };
      }
      await this.#do(request.action);
      return { now, events: [] };
    } catch (error) {
      return { now, events: [], error: messageOf(error) };
    }
  }

  async #do(action: SimAction): Promise<void> {
    const { system } = this.#store.replicas;
    const lives = new StoreHandle(this.#store);
    if (this.#access.allowFaults === true) return await applyAction(system, lives, action);
    const name = system.servers.address.slice(1);
    throw new RangeError(`Faults are off on server ${name}: start it with --allow-faults, too.`);
  }

  #readerOf(from: Address, session: string): Reader {
    const known = this.#readers.get(from);
    if (known?.session === session) return known;
    const outbox = new Outbox();
    const { system } = this.#store.replicas;
    const stop = system.tap((batch) => outbox.add(batch), interestIn(this.#access));
    this.#end(from);
    const lease = setTimeout(() => this.#end(from), LEASE_MS).unref();
    const reader = { session, outbox, lease, stop };
    this.#readers.set(from, reader);
    return reader;
  }

  #end(from: Address): void {
    const reader = this.#readers.get(from);
    this.#readers.delete(from);
    clearTimeout(reader?.lease);
    void reader?.stop();
  }

  #take({ outbox, lease }: Reader, now: Micros): readonly UnplacedEvent[] {
    lease.refresh();
    const batches = outbox.next(now);
    if (batches === undefined) return [];
    outbox.taken();
    const { system, layout } = this.#store.replicas;
    const { peers } = this.#store.topology;
    const lost = peers?.report().filter(({ isConnected }) => !isConnected) ?? [];
    const away = lost.map(({ server }) => serverAddress(server));
    const view = { own: system.servers.address, away, nodes: layout.nodes, port: this.#frontEnd };
    return batches.flatMap(unpackEvents).flatMap((event) => sharedEvents(event, view));
  }
}
