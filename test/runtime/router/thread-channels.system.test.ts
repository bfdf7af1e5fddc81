import { once } from 'node:events';
import { MessageChannel, Worker } from 'node:worker_threads';
import { t as file, test } from 'tap';
import { PostCounts } from '../../../src/runtime/router/thread-posts.js';
import type { FrameSenderData } from '../../fixtures/frame-sender.js';
import { NumberedFrames } from '../../fixtures/numbered-frames.js';

file.setTimeout(120_000);

const SENDER = new URL('../../fixtures/frame-sender.js', import.meta.url);
const posts = new Int32Array(new SharedArrayBuffer(4 * PostCounts.WORDS));

function startSender(receiver: NumberedFrames, thread: number, mode: FrameSenderData['mode']) {
  const { port1, port2: port } = new MessageChannel();
  const sentCount = new Int32Array(new SharedArrayBuffer(4));
  const workerData: FrameSenderData = { mode, thread, port, posts, sentCount };
  const worker = new Worker(SENDER, { workerData, transferList: [port] });
  receiver.channels.connect(thread, port1);
  return { worker, sentCount, closed: once(port1, 'close') };
}

test('channels: two threads that take turns never miss a wake-up', async (t) => {
  const frames = new NumberedFrames(0, new PostCounts(posts));
  const { worker } = startSender(frames, 1, 'echo');
  t.teardown(() => worker.terminate());
  // Only the answers wake this thread, so a lost wake-up stalls the test.
  while (frames.sentTo(1) < 10_000) {
    for (let burst = frames.sentTo(1) % 3; burst >= 0; burst--) frames.send(1, 40);
    await frames.until(1, frames.sentTo(1));
  }
  t.equal(frames.receivedFrom(1), frames.sentTo(1));
});

test('channels: every completed send of a killed thread arrives, whole and in order', async (t) => {
  const frames = new NumberedFrames(0, new PostCounts(posts));
  for (let thread = 1; thread <= 20; thread++) {
    const { worker, sentCount, closed } = startSender(frames, thread, 'flood');
    await frames.until(thread, 500 + 37 * thread);
    await Promise.all([worker.terminate(), closed]);
    // The last frame may have been sent but not counted.
    const uncounted = frames.receivedFrom(thread) - Atomics.load(sentCount, 0);
    t.ok(uncounted === 0 || uncounted === 1, `thread ${thread}: ${uncounted} uncounted frames`);
  }
});
