import { test } from 'tap';
import { Client } from '../../../actors/client/client.js';
import { ByteWriter } from '../../../actors/codec/bytes.js';
import type { Done, Outcome } from '../../../actors/rsm/requests.js';
import { ReplyWriter } from '../../../src/services/redis/protocol/reply-writer.js';
import { Run } from '../../../src/services/redis/requests/run.js';
import { spreadOverKeys } from '../../../src/services/redis/requests/spread.js';
import {
  createStore,
  errorOf,
  type Store,
  type StoreClient,
} from '../../../src/services/redis/requests/store.js';
import {
  type SpreadRequest,
  StoreRequest,
} from '../../../src/services/redis/requests/store-request.js';
import { encodeReply } from '../../../src/services/redis/store/reply.js';
import { timeWithDisk } from '../../../src/store/clients/disk-time.js';

/** After these some clients send a command again without asking anybody. */
const SENT_AGAIN =
  /^-(TRYAGAIN|CLUSTERDOWN|LOADING|READONLY|MASTERDOWN|NOREPLICAS|BUSY|MOVED|ASK|ERR max number)\b/;

const result = new ByteWriter().bytes(encodeReply('OK')).finish();
const ERRORS = ['timeout', 'expired', 'closed', 'tooLarge', 'replyTooLarge'] as const;
const FAILURES = ERRORS.flatMap((error) => {
  return [true, false].map((isUnknown): Outcome => ({ ok: false, error, isUnknown }));
});
const OUTCOMES: readonly Outcome[] = [{ ok: true, result, isRepeated: false }, ...FAILURES];

/** The reply that the client gets for these per-shard outcomes. */
function replyTo(request: StoreRequest | SpreadRequest, outcomes: readonly Outcome[]): string {
  const shards = {
    ask: (_kind: string, _bytes: Uint8Array, done: Done, shard: number) => {
      done(outcomes[shard] as Outcome);
    },
    pending: { requests: 0, bytes: 0 },
  } as unknown as StoreClient;
  const run = new Run();
  run.ask(request);
  run.send(createStore(shards, { requestMs: 1000 }), () => {});
  const writer = new ReplyWriter();
  run.write(writer, { version: 2, muted: 0 });
  return Buffer.from(writer.take()).toString();
}

const words = (line: string) => line.split(' ').map((word) => new TextEncoder().encode(word));
const mayHaveTakenEffect = (outcome: Outcome) => outcome.ok || outcome.isUnknown;

test('Redis server: a client is never told to retry a command that may have taken effect', (t) => {
  const append = { request: { argv: words('APPEND a 1'), random: 0 }, isRead: false, shard: 0 };
  for (const outcome of FAILURES) {
    const reply = replyTo(new StoreRequest(append), [outcome]);
    t.match(reply, mayHaveTakenEffect(outcome) ? /^-ERR / : /^-(TRYAGAIN|ERR) /);
  }
  const shardOf = (key: Uint8Array) => (key[0] === 0x61 ? 0 : 1);
  const spread = spreadOverKeys(words('MSET a 1 b 2'), 0, shardOf) as SpreadRequest;
  for (const first of OUTCOMES) {
    for (const second of OUTCOMES) {
      const reply = replyTo(spread, [first, second]);
      const isOpen = mayHaveTakenEffect(first) || mayHaveTakenEffect(second);
      const isToldSo = SENT_AGAIN.test(reply);
      t.notOk(isOpen && isToldSo, `${JSON.stringify([first, second])}: ${reply}`);
    }
  }
  t.end();
});

test('Redis server: the request timeout is extended only by the disk latency', (t) => {
  const [second, shortest] = [1_000_000, 5000];
  const cases = [
    { syncMicros: 0, limitMs: shortest },
    { syncMicros: second / 10, limitMs: shortest },
    { syncMicros: 2 * second, limitMs: 40_000 },
    { syncMicros: 100 * second, limitMs: 60_000 },
  ];
  for (const { syncMicros, limitMs } of cases) {
    const { shards, wait } = silentStore();
    const answers: string[] = [];
    const store = createStore(shards, { requestMs: shortest });
    write(store, answers);
    wait(shortest / 2);
    // The first slow sync is measured only when it ends, while the request is in flight.
    store.timeout.micros = 1000 * timeWithDisk(shortest, syncMicros);
    wait(limitMs - shortest / 2 - 1);
    t.same(answers, [], `not within ${limitMs} ms`);
    wait(1);
    t.match(answers, [`No leader answered within ${limitMs} ms`]);
    t.equal(shards.pending.bytes, 0);
  }
  t.end();
});

test('Redis server: a process stall does not count toward the request timeout', (t) => {
  const { shards, wait } = silentStore();
  const answers: string[] = [];
  write(createStore(shards, { requestMs: 5000 }), answers);
  wait(1000);
  wait(60_000, 60_000);
  wait(3000);
  t.same(answers, []);
  wait(1000);
  t.equal(answers.length, 1);
  t.end();
});

test('Redis server: after a stall, queued messages are handled before timeouts, for a limited time', (t) => {
  for (const requestMs of [1, 50, 100]) {
    const { shards, wait } = silentStore();
    const answers: string[] = [];
    // A stall with no pending request does not count.
    shards.giveUp(shards.ask('read', new Uint8Array(1), () => {}, 0, { micros: 1000 }));
    wait(700, 700);
    write(createStore(shards, { requestMs }), answers);
    wait(700, 700);
    t.same(answers, []);
    wait(700, 700);
    t.equal(answers.length, 1);
  }
  t.end();
});

/** Sends a write, and appends its error to `errors`. */
function write(store: Store, errors: string[]): void {
  const done: Done = (outcome) => errors.push(outcome.ok ? '' : errorOf(store, 'once', outcome));
  store.client.ask('once', result, done, 0, store.timeout);
}

/** The real client, of a store that never answers, on a clock of the test's. */
function silentStore(): { shards: StoreClient; wait: (ms: number, stepMs?: number) => void } {
  let now = 0;
  const timers = new Map<object, readonly [at: number, over: () => void]>();
  const times = { sessionTtlMicros: 1, pauseMicrosMin: 1, pauseMicrosMax: 1 };
  const client = new Client(
    { nodes: ['controller'], ...times },
    {
      now: () => now,
      send: () => {},
      setTimer: (delayMicros, over) => timers.set(over, [now + delayMicros, over]),
      wantFlush: () => {},
    },
  );
  const wait = (ms: number, stepMs = 1): void => {
    for (let left = ms; left > 0; left -= stepMs) {
      now += 1000 * stepMs;
      for (const [whose, [at, over]] of timers) if (at <= now && timers.delete(whose)) over();
    }
  };
  return { shards: client, wait };
}

test('Redis server: a client is not told to retry a read whose reply is too large', (t) => {
  const keys = { request: { argv: words('KEYS *'), random: 0 }, isRead: true, shard: 0 };
  const outcome = { ok: false, error: 'replyTooLarge', isUnknown: true } as const;
  t.match(replyTo(new StoreRequest(keys), [outcome]), /^-ERR the reply exceeds the 64 MiB/);
  t.end();
});
