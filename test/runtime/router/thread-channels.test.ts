import assert from 'node:assert/strict';
import { once } from 'node:events';
import { MessageChannel } from 'node:worker_threads';
import * as fc from 'fast-check';
import { test } from 'tap';
import { POSTS_BEFORE_RING, RINGS_MAX } from '../../../src/runtime/router/thread-channels.js';
import { PostCounts } from '../../../src/runtime/router/thread-posts.js';
import { FrameRing, RING_BYTES } from '../../../src/runtime/router/thread-ring.js';
import { NumberedFrames } from '../../fixtures/numbered-frames.js';

const RECEIVER = 0;
const posts = new PostCounts(new Int32Array(PostCounts.WORDS));

/** Connects a sender, and sends enough frames for it to get a ring if one is available. */
async function busySender(receiver: NumberedFrames, thread: number) {
  const sender = new NumberedFrames(thread, posts);
  const { port1: port, port2 } = new MessageChannel();
  sender.channels.connect(RECEIVER, port);
  receiver.channels.connect(thread, port2);
  for (let i = 0; i < POSTS_BEFORE_RING; i++) sender.send(RECEIVER, 8);
  await receiver.until(thread, POSTS_BEFORE_RING);
  // This frame follows the offer of the ring on the same port.
  receiver.send(thread, 8);
  await sender.until(RECEIVER, 1);
  const close = async (): Promise<void> => {
    sender.channels.close();
    await once(port2, 'close');
  };
  /** Sends one frame, and returns whether it avoided `postMessage`. */
  const usesRing = (): boolean => {
    const before = posts.countOf(RECEIVER);
    sender.send(RECEIVER, 8);
    return posts.countOf(RECEIVER) === before;
  };
  return { sender, port, close, usesRing };
}

test('channels: frames stay in order when they alternate between ring and port', async () => {
  const steps = fc.array(
    fc.oneof(
      { weight: 10, arbitrary: fc.nat(3_000) },
      { weight: 2, arbitrary: fc.constantFrom(RING_BYTES - 28, RING_BYTES, 70_000) },
      { weight: 3, arbitrary: fc.constantFrom('drain', 'wait') },
    ),
    { maxLength: 100, size: 'max' },
  );
  const property = fc.property(steps, async (all) => {
    const receiver = new NumberedFrames(RECEIVER, posts);
    const { sender, close, usesRing } = await busySender(receiver, 1);
    assert.ok(usesRing());
    for (const step of [...all, 'wait']) {
      if (typeof step === 'number') sender.send(RECEIVER, step);
      else if (step === 'drain') receiver.channels.drain();
      else await receiver.until(1, sender.sentTo(RECEIVER));
    }
    assert.ok(usesRing(), 'the sender returns to the ring');
    await close();
  });
  await fc.assert(property, { seed: 1, numRuns: 20 });
});

test('channels: one drain takes the frames of all senders, from rings and ports', async (t) => {
  const receiver = new NumberedFrames(RECEIVER, posts);
  const [first, second] = [await busySender(receiver, 1), await busySender(receiver, 2)];
  first.sender.send(RECEIVER, 8);
  second.sender.send(RECEIVER, RING_BYTES);
  receiver.channels.drain();
  t.equal(receiver.receivedFrom(1), first.sender.sentTo(RECEIVER));
  t.equal(receiver.receivedFrom(2), second.sender.sentTo(RECEIVER));
  await Promise.all([first.close(), second.close()]);
});

test('channels: a sender that dies before its wake-up loses nothing and blocks no other', async (t) => {
  const receiver = new NumberedFrames(RECEIVER, posts);
  const [dying, other] = [await busySender(receiver, 1), await busySender(receiver, 2)];
  dying.port.postMessage = () => {};
  t.ok(dying.usesRing());
  t.ok(other.usesRing());
  await receiver.until(2, other.sender.sentTo(RECEIVER));
  t.ok(dying.usesRing());
  await dying.close();
  t.equal(receiver.receivedFrom(1), dying.sender.sentTo(RECEIVER));
  await other.close();
});

test('channels: a wake-up whose handler fails does not suppress the next one', async (t) => {
  const receiver = new NumberedFrames(RECEIVER, posts);
  const { sender, usesRing, close } = await busySender(receiver, 1);
  const { channels } = receiver;
  // The router delivers delayed frames before it drains, and their receivers may throw.
  await new Promise<void>((resolve) => {
    channels.drain = resolve;
    t.ok(usesRing());
  });
  Reflect.deleteProperty(channels, 'drain');
  t.ok(usesRing());
  await receiver.until(1, sender.sentTo(RECEIVER));
  await close();
});

test('channels: a thread reads a bounded number of rings, and reuses the capacity', async (t) => {
  const receiver = new NumberedFrames(RECEIVER, posts);
  const senders = [];
  for (let thread = 1; thread <= RINGS_MAX + 1; thread++) {
    senders.push(await busySender(receiver, thread));
  }
  t.equal(senders.filter(({ usesRing }) => usesRing()).length, RINGS_MAX);
  await receiver.until(RINGS_MAX + 1, POSTS_BEFORE_RING + 1);
  await senders.shift()?.close();
  const next = await busySender(receiver, RINGS_MAX + 2);
  t.ok(next.usesRing());
  await Promise.all([...senders, next].map(({ close }) => close()));
});

test('ring: a write that is interrupted at any word publishes nothing', (t) => {
  const words = Int32Array.of(1, 2, 3, 4, 5);
  for (const last of words.keys()) {
    const ring = new FrameRing();
    ring.write(words, 2);
    const interrupted = new Proxy(words, {
      get: (target, key) => (key === `${last}` ? assert.fail('killed') : target[Number(key)]),
    });
    t.throws(() => ring.write(interrupted, words.length), /killed/);
    t.same(ring.read(), new Uint8Array(words.buffer, 0, 8));
    t.equal(ring.read(), undefined);
  }
  t.end();
});

test('ring: its positions wrap around after 2^31 and 2^32 words', (t) => {
  const words = Int32Array.from({ length: RING_BYTES / 4 }, (_, at) => at);
  for (const position of [2 ** 31 - 3, 2 ** 32 - 3]) {
    const ring = new FrameRing();
    new Int32Array(ring.buffer).fill(position, 0, 2);
    t.ok(ring.write(words, words.length));
    t.notOk(ring.write(words, 1), 'a full ring refuses more');
    t.equal(Buffer.compare(ring.read() as Uint8Array, new Uint8Array(words.buffer)), 0);
    t.ok(ring.isEmpty);
  }
  t.end();
});
