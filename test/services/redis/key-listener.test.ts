/** Invalidations between a leader and a server, over a link that loses messages. */
import * as fc from 'fast-check';
import { test } from 'tap';
import type { Envelope, Input, RouterPort } from '../../../actors/ports.js';
import type { ShardConfiguration } from '../../../machines/shards/configuration.js';
import { THREAD_LOOP } from '../../../src/runtime/support/event-loop.js';
import { Settings } from '../../../src/services/redis/clients/settings.js';
import { SILENT_CHECKS } from '../../../src/services/redis/pubsub/event-gaps.js';
import { KeyListener } from '../../../src/services/redis/pubsub/key-listener.js';
import { EventPublisher } from '../../../src/services/redis/store/event-publisher.js';
import { EVENT } from '../../../src/services/redis/store/key-events.js';

const LEADER = 'g1n0@b';
const CONFIGURATION = { groups: [{ gid: 1, servers: [LEADER] }] } as unknown as ShardConfiguration;

/** A leader, a server, and a client on that server that caches one key. */
class Link {
  isStale = false;
  flushes = 0;
  losesEvents = false;
  losesRegistrations = false;
  readonly listener: KeyListener;
  #publisher = new EventPublisher();
  #nowMicros = 0;
  #tick = (): void => {};

  constructor() {
    this.restartLeader();
    const changed = (): void => {
      this.isStale = false;
    };
    const changedAll = (): void => {
      changed();
      this.flushes++;
    };
    const every = (_: number, run: () => void) => {
      this.#tick = run;
      return {};
    };
    this.listener = new KeyListener({
      endpoint: { send: (message) => this.#register(message) },
      settings: new Settings(),
      subscriptions: { publish: () => 0 },
      tracking: { changed, changedAll },
      known: () => CONFIGURATION,
      newest: () => Promise.resolve(CONFIGURATION),
      ports: () => [],
      loop: { ...THREAD_LOOP, every, cancel: () => {} },
    });
    this.listener.track(true);
  }

  restartLeader(): void {
    this.#nowMicros++;
    this.#publisher = new EventPublisher();
    const send = (message: object): void => {
      if (!this.losesEvents) this.listener.take({ ...message, from: LEADER } as Envelope);
    };
    this.#publisher.begin({ send } as unknown as RouterPort);
    this.#publisher.startPublishing();
  }

  write(): void {
    this.isStale = true;
    if (this.#publisher.wanted === 0) return;
    this.#publisher.emit({ type: EVENT.string, name: 'set', key: Uint8Array.of(1), database: 0 });
    this.#publisher.flush();
  }

  async passSeconds(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      this.#nowMicros += 1_000_000;
      this.#tick();
      await Promise.resolve();
    }
  }

  #register(message: object): void {
    if (this.losesRegistrations) return;
    const input = { type: 'message', envelope: { ...message, from: 'port@a' } } as Input;
    this.#publisher.take(input, this.#nowMicros);
  }
}

const ACTIONS = {
  write: (link: Link) => link.write(),
  second: (link: Link) => link.passSeconds(1),
  restart: (link: Link) => link.restartLeader(),
  configure: (link: Link) => link.listener.want(0),
  'toggle loss of events': (link: Link) => {
    link.losesEvents = !link.losesEvents;
  },
  'toggle loss of registrations': (link: Link) => {
    link.losesRegistrations = !link.losesRegistrations;
  },
};
const histories = fc.array(fc.constantFrom(...(Object.keys(ACTIONS) as (keyof typeof ACTIONS)[])), {
  maxLength: 20,
  size: 'max',
});

test('tracking: whatever was lost, no cache is stale one heartbeat after the link heals', async (t) => {
  const property = fc.property(histories, async (history) => {
    const link = new Link();
    for (const action of history) await ACTIONS[action](link);
    link.losesEvents = false;
    link.losesRegistrations = false;
    await link.passSeconds(1);
    return !link.isStale;
  });
  await t.resolves(fc.assert(property, { numRuns: 500 }));
});

test('tracking: caches are flushed if the link does not heal', async (t) => {
  const link = new Link();
  await link.passSeconds(1);
  link.losesEvents = true;
  link.write();
  await link.passSeconds(SILENT_CHECKS + 1);
  t.equal(link.isStale, false);
});

test('tracking: a healthy link never flushes a cache', async (t) => {
  const link = new Link();
  for (let round = 0; round < 3; round++) {
    await link.passSeconds(2 * SILENT_CHECKS);
    link.write();
    t.equal(link.isStale, false);
    link.listener.want(0);
  }
  t.equal(link.flushes, 0);
});
