import { test } from 'tap';
import { BinaryHeap } from '../../../actors/binary-heap.js';
import { stream } from '../../../src/runtime/random/prng.js';
import { SimClock } from '../../../src/tools/sim/clock.js';
import { Simulation } from '../../../src/tools/sim/index.js';

test('heap: pops in order after any pushes, pops and filters', (t) => {
  const random = stream(1, 'heap');
  for (let round = 0; round < 200; round++) {
    const heap = new BinaryHeap<number>((a, b) => a < b);
    let model: number[] = [];
    for (let i = 0; i < 60; i++) {
      if (random.bernoulli(2, 3)) {
        const value = random.below(50);
        heap.push(value);
        model.push(value);
        model.sort((a, b) => a - b);
      } else if (heap.peek() !== model[0] || heap.pop() !== model.shift()) {
        t.fail(`round ${round}`);
      }
      if (i === 30) {
        heap.filter((value) => value % 3 !== 0);
        model = model.filter((value) => value % 3 !== 0);
      }
    }
    while (model.length > 0) if (heap.pop() !== model.shift()) t.fail(`round ${round}`);
    t.equal(heap.size, 0);
  }
  t.equal(new BinaryHeap<number>((a, b) => a < b).pop(), undefined);
  t.end();
});

test('clock: it is monotonic, and whenAt() returns the earliest time of a reading', (t) => {
  const random = stream(2, 'clock');
  for (let round = 0; round < 300; round++) {
    let now = random.below(1_000_000);
    const clock = new SimClock(() => now);
    let before = clock.now();
    for (let i = 0; i < 20; i++) {
      if (random.bernoulli(1, 3)) clock.setRate(random.uniform(-900_000, 900_000));
      if (random.bernoulli(1, 5)) clock.jump(random.below(1000));
      now += random.below(10_000);
      const shown = clock.now();
      if (shown < before) t.fail(`round ${round}: ${shown} after ${before}`);
      before = shown;
      const goal = shown + 1 + random.below(5000);
      const at = clock.whenAt(goal);
      const real = now;
      now = at;
      if (clock.now() < goal) t.fail(`round ${round}: too early`);
      now = at - 1;
      if (at > real && clock.now() >= goal) t.fail(`round ${round}: too late`);
      now = real;
    }
    t.ok(clock.whenAt(0) === now, 'the past is now');
  }
  t.end();
});

test("sim: an endpoint receives a link's messages in send order under every schedule", (t) => {
  for (let seed = 0; seed < 20; seed++) {
    const sim = new Simulation({ seed, order: 'random' });
    const received: number[] = [];
    sim.endpoint('ear', (input) => {
      if (input.type === 'message') received.push(input.envelope.payload[0] as number);
    });
    const mouth = sim.endpoint('mouth', () => undefined);
    const words = [0, 1, 2, 3, 4];
    // Changes to the sender's buffer after the send must not reach the receiver.
    const payload = new Uint8Array(1);
    for (const word of words) {
      payload[0] = word;
      mouth.send({ to: 'ear', kind: 'custom', payload });
    }
    sim.runFor(10_000);
    t.same(received, words, `seed ${seed}`);
  }
  t.end();
});
