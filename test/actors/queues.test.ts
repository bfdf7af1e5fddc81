import { test } from 'tap';
import { Fifo } from '../../actors/fifo.js';
import { TimerSet } from '../../actors/timer-set.js';
import { stream } from '../../src/runtime/random/prng.js';

test('queues: a Fifo gives its items in the same order as an array', async (t) => {
  const random = stream(1, 'fifo');
  const fifo = new Fifo<number>();
  const model: number[] = [];
  const found: unknown[] = [];
  const wanted: unknown[] = [];
  for (let item = 0; item < 2000; item++) {
    const choice = random.uint32() % 8;
    if (choice < 6) {
      fifo.push(item);
      model.push(item);
    } else if (choice === 6) {
      found.push(fifo.shift());
      wanted.push(model.shift());
    } else {
      const countMax = random.uint32() % 16;
      const batch = fifo.take(countMax);
      found.push(batch.join());
      wanted.push(model.slice(0, countMax).join());
      const handled = Math.max(0, batch.length - (random.uint32() % 3));
      fifo.putBack(batch.slice(handled));
      model.splice(0, handled);
    }
    found.push(fifo.length);
    wanted.push(model.length);
  }
  t.strictSame(found, wanted);
});

test('queues: timers fire by deadline, and then in the order of their last set', async (t) => {
  const random = stream(1, 'timers');
  let now = 0;
  const timers = new TimerSet(() => now);
  let model: { name: string; deadline: number }[] = [];
  const found: unknown[] = [];
  const wanted: unknown[] = [];
  for (let step = 0; step < 3000; step++) {
    const name = `timer ${random.uint32() % 12}`;
    const choice = random.uint32() % 16;
    if (choice < 15) model = model.filter((it) => it.name !== name);
    if (choice < 12) {
      const delay = 1 + (random.uint32() % 20);
      timers.set(name, delay);
      model = [...model, { name, deadline: now + delay }].sort((a, b) => a.deadline - b.deadline);
    } else if (choice < 15) timers.cancel(name);
    else {
      now++;
      found.push(timers.takeDue(now));
      wanted.push((model[0]?.deadline ?? Infinity) <= now ? model.shift()?.name : undefined);
    }
    found.push(timers.next());
    wanted.push(model[0]?.deadline);
  }
  t.strictSame(found, wanted);
});
