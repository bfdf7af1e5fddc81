import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'tap';
import { StateSampler } from '../../../src/runtime/host/state-sampler.js';
import { ThreadObserver } from '../../../src/runtime/host/thread-observer.js';
import type { ThreadRouter } from '../../../src/runtime/router/thread-router.js';
import { performance } from '../../../src/runtime/support/timers.js';
import { type EventBatch, unpackEvents } from '../../../src/runtime/trace/event-ring.js';
import { until } from '../../until.js';

test('thread observer: the next batch waits until the previous one has been consumed', async (t) => {
  const router = { observer: undefined } as ThreadRouter;
  const batches: EventBatch[] = [];
  let isTaken = true;
  const observer = new ThreadObserver({
    thread: 3,
    now: () => 1,
    router,
    nameOf: () => 'a',
    isTaken: () => isTaken,
    ship: (batch) => {
      batches.push(batch);
      isTaken = false;
    },
  });
  const note = (text: string): void => observer.record(1, 'a', { type: 'mark', text });
  note('nobody observes');
  observer.start();
  t.equal(router.observer, observer);
  t.equal(observer.numberOfNext(), 3 * 2 ** 32 + 1, 'unique in the system');
  note('first');
  await until(() => batches.length >= 1);
  note('second');
  await sleep(150);
  t.equal(batches.length, 1, 'the first is still on its way');
  isTaken = true;
  await until(() => batches.length >= 2);
  isTaken = true;
  note('third');
  observer.stop();
  note('nobody observes any more');
  t.equal(router.observer, undefined);
  await sleep(100);
  t.same(
    batches.flatMap(unpackEvents).map((event) => event.type === 'mark' && event.text),
    ['first', 'second', 'third'],
  );
});

test("thread observer: an actor's last state is reported, however quickly it changed", (t) => {
  const machine = { id: 'job' };
  let state = { value: 'reducing', context: { done: 3 }, machine };
  const batches: EventBatch[] = [];
  const observer = new ThreadObserver({
    thread: 1,
    now: () => 1,
    router: { observer: undefined } as ThreadRouter,
    nameOf: () => 'a',
    isTaken: () => true,
    ship: (batch) => batches.push(batch),
  });
  const actor = { name: 'a', incarnation: 1, state: () => state, shown: () => undefined };
  observer.sample(new StateSampler(actor));
  observer.start();
  observer.moved('a', state);
  state = { value: 'done', context: { done: 4 }, machine };
  observer.stop();
  const told = batches.flatMap(unpackEvents).map((event) => event.type === 'state' && event.value);
  t.same(told, ['reducing', 'done']);
  t.end();
});

test('state sampler: only repeated slow samples delay the next one', async (t) => {
  const { now } = performance;
  t.teardown(() => Object.assign(performance, { now }));
  let clockMs = 0;
  performance.now = () => clockMs;
  const durationsMs = [140, 1, 140, 1, 140, 140];
  const sampler = new StateSampler({
    name: 'a',
    incarnation: 1,
    state: () => ({ value: 'mapping', context: {}, machine: { id: 'job' } }),
    shown: () => {
      clockMs += durationsMs.shift() ?? 0;
    },
  });
  const seconds = [0, 1, 2, 3, 4, 5, 6, 11, 12].filter((it) => sampler.latest(it * 1_000_000));
  t.same(seconds, [0, 1, 2, 3, 4, 5, 12]);
});
