import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import {
  FRAME_BYTES_MAX,
  FrameReader,
  frameOf,
  HELLO,
  PING,
  receivedFrame,
} from '../../../src/runtime/gateway/frames.js';
import { encodeGreeting } from '../../../src/runtime/gateway/hello.js';
import { MessageReader } from '../../../src/runtime/gateway/messages.js';
import { OutgoingLane } from '../../../src/runtime/gateway/outgoing-lane.js';
import type { Connection, Transport } from '../../../src/runtime/gateway/transport.js';
import type { Lane } from '../../../src/runtime/router/lanes.js';

const MIB = 2 ** 20;
const IDENTITY = { cluster: 'shop', server: 'b', instance: '2' };

type Handler = Parameters<Transport['dial']>[1];

/** The other end of a lane, on a network that takes what the test lets it take. */
class FarEnd {
  readonly got: Envelope[] = [];
  readonly changes: (string | boolean)[] = [];
  readonly overflows: string[] = [];
  pings = 0;
  dials = 0;
  now = 0;
  isTaking = true;
  #waiting: Uint8Array[] = [];
  #receivedBytes = 0;
  #handler: Handler | undefined;
  #frames = new FrameReader(() => {});
  readonly lane: OutgoingLane;

  constructor(lane: Lane) {
    this.lane = new OutgoingLane({
      lane,
      server: 'b',
      place: { host: 'b', port: 1 },
      self: () => ({ ...IDENTITY, server: 'a', instance: '1' }),
      transport: { dial: (_, handler) => this.#dial(handler) } as Transport,
      now: () => this.now,
      authenticate: () => undefined,
      onOverflow: (limit) => this.overflows.push(limit),
      onChange: (isUp, reason) => this.changes.push(reason ?? isUp),
    });
  }

  /** The connection is made, and greeted. */
  open(instance = IDENTITY.instance): void {
    this.#handler?.opened();
    const greeting = encodeGreeting({ ...IDENTITY, instance });
    this.#handler?.received(Buffer.from(frameOf(HELLO, greeting)));
  }

  fail(reason?: string): void {
    const handler = this.#handler;
    this.#handler = undefined;
    handler?.closed(reason);
  }

  /** Delivers the written data. */
  take(): void {
    while (this.#waiting.length > 0) {
      for (const part of this.#waiting.splice(0)) {
        this.#receivedBytes += part.byteLength;
        this.#frames.read(Buffer.from(part));
      }
      this.#handler?.drained();
    }
    this.#handler?.received(Buffer.from(receivedFrame(this.#receivedBytes, Date.now() * 1000)));
  }

  tick(count = 1): void {
    for (let at = 0; at < count; at++) {
      this.lane.tick();
      if (this.isTaking) this.take();
    }
  }

  #dial(handler: Handler): Connection {
    this.dials++;
    this.#handler = handler;
    this.#waiting = [];
    this.#receivedBytes = 0;
    const messages = new MessageReader((message) => this.got.push(message));
    let isGreeted = false;
    this.#frames = new FrameReader((body) => {
      if (!isGreeted) {
        isGreeted = true;
        this.#receivedBytes = 0;
      } else if (body[0] === PING) this.pings++;
      else messages.read(body);
    });
    this.#frames.limitBytes = FRAME_BYTES_MAX;
    const end = this;
    return {
      write: (parts) => end.#waiting.push(...parts),
      get waitingBytes() {
        return end.#waiting.reduce((sum, part) => sum + part.byteLength, 0);
      },
      end: (last) => {
        end.#waiting.push(last);
        end.take();
        end.fail();
      },
      destroy: () => end.fail(),
    };
  }
}

const message = (n: number, sizeBytes = 1): Envelope => ({
  from: 'me',
  to: 'you',
  kind: 'custom',
  rpc: 'none',
  incarnation: 1,
  correlation: n,
  payload: new Uint8Array(sizeBytes),
});
const microtasks = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const numbers = ({ got }: FarEnd): number[] => got.map(({ correlation }) => correlation);

test('lane: messages sent while connecting arrive, and those for a dead server are dropped', async (t) => {
  const far = new FarEnd('log');
  far.lane.send(message(1), 'me', 'you');
  far.open();
  far.take();
  far.lane.send(message(2), 'me', 'you');
  await microtasks();
  far.take();
  t.same(numbers(far), [1, 2]);
  far.fail('gone');
  far.lane.send(message(3), 'me', 'you');
  far.tick(10);
  t.match(far.lane.stats(), { isUp: false, droppedCount: 1, waitingBytes: 0 });
  far.lane.send(message(4), 'me', 'you');
  far.open();
  far.take();
  t.same(numbers(far), [1, 2, 4], 'names are sent again');
  t.same(far.changes, [true, 'gone', true]);
});

test('lane: messages queued for a process are not delivered to its successor', async (t) => {
  const far = new FarEnd('log');
  far.open('first');
  far.fail();
  far.lane.send(message(1), 'me', 'you');
  far.tick();
  far.open('second');
  far.take();
  far.lane.send(message(2), 'me', 'you');
  await microtasks();
  far.take();
  t.same(numbers(far), [2]);
});

test('lane: a full lane drops and counts messages, and uses no more memory', (t) => {
  const far = new FarEnd('control');
  far.open();
  far.take();
  far.isTaking = false;
  for (let n = 0; n < 100; n++) far.lane.send(message(n, MIB), 'me', 'you');
  const { droppedCount, waitingBytes } = far.lane.stats();
  t.equal(droppedCount, 96);
  t.same(far.overflows, new Array(96).fill('connection'));
  t.ok(waitingBytes < 6 * MIB);
  far.tick(3);
  t.equal(far.lane.isUp, true, 'three ticks of silence are none yet');
  far.tick(2);
  t.same(far.changes, [true, 'it stopped responding']);
  t.end();
});

test('lane: the bulk lane sends large messages in pieces, without a rate limit', (t) => {
  const far = new FarEnd('bulk');
  far.open();
  far.take();
  for (let n = 0; n < 4; n++) far.lane.send(message(n, 10 * MIB), 'me', 'you');
  far.tick();
  t.same(numbers(far), [0, 1, 2, 3]);
  far.tick(5);
  t.ok(far.pings >= 4, 'when all has arrived it pings');
  t.end();
});

test('lane: a busy control lane still pings, and slow pings are not used as clock samples', async (t) => {
  const far = new FarEnd('control');
  far.open();
  far.take();
  const pingOf = async (micros: number) => {
    far.lane.send(message(1), 'me', 'you');
    await microtasks();
    far.lane.tick();
    far.now += micros;
    far.take();
    return far.lane.stats();
  };
  const { roundTripMicros, clockMicros } = await pingOf(300);
  t.equal(roundTripMicros, 300);
  t.has(await pingOf(60_000_000), { roundTripMicros: 60_000_000, clockMicros });
});

test('lane: it reconnects at once, and then with backoff', (t) => {
  const far = new FarEnd('log');
  const dials: number[] = [];
  for (let tick = 0; tick < 20; tick++) {
    far.fail('connection refused');
    far.tick();
    dials.push(far.dials);
  }
  t.same(dials.slice(0, 8), [2, 2, 3, 3, 3, 4, 4, 4]);
  far.lane.dialNow();
  t.equal(far.dials, (dials.at(-1) as number) + 1, 'at once when the other shows that it is there');
  t.end();
});

test('lane: an unanswered connection attempt times out', (t) => {
  const far = new FarEnd('log');
  far.tick(20);
  t.same(far.changes, ['it does not answer']);
  t.end();
});

test('lane: pending messages are flushed before it closes', (t) => {
  const far = new FarEnd('log');
  far.open();
  far.take();
  far.lane.send(message(1, MIB), 'me', 'you');
  let isClosed = false;
  far.lane.close(() => {
    isClosed = true;
  });
  t.same(numbers(far), [1]);
  t.ok(isClosed);
  t.same(far.changes, [true], 'an end that was wanted is no news');
  t.end();
});

test('lane: an idle lane rarely pings while another covers it, and still detects silence', (t) => {
  const far = new FarEnd('log');
  far.open();
  for (let tick = 0; tick < 30; tick++) {
    far.lane.tick(true);
    far.take();
  }
  t.equal(far.pings, 3);
  for (let tick = 0; tick < 5; tick++) far.lane.tick(true);
  t.same(far.changes, [true, 'it stopped responding']);
  t.end();
});
