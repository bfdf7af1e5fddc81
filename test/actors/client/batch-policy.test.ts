import { test } from 'tap';
import { BatchPolicy } from '../../../actors/client/batch-policy.js';

const QUICK = 300;
const SLOW = 10_000;

/** Requests in the messages of clients that ask again `thinkMicros` after each answer. */
function sizes(clients: number, tookMicros: number, thinkMicros: number): readonly number[] {
  const traffic = new BatchPolicy();
  const sent: number[] = [];
  const events: [at: number, run: () => void][] = [];
  let [now, waiting] = [0, 0];
  const after = (micros: number, run: () => void) => void events.push([now + micros, run]);
  const look = (): void => {
    if (!traffic.mayLeave(waiting)) return;
    const [count, sentAt] = [waiting, now];
    waiting = 0;
    traffic.sent(count);
    sent.push(count);
    after(tookMicros, () => {
      const waitMicros = traffic.answered(count, waiting, now - sentAt);
      for (let client = 0; client < count; client++) after(thinkMicros + client, ask);
      if (waitMicros > 0) after(waitMicros, waited);
      look();
    });
  };
  const waited = (): void => {
    traffic.waited();
    look();
  };
  const ask = (): void => {
    waiting++;
    look();
  };
  for (let client = 0; client < clients; client++) after(client * (tookMicros / clients), ask);
  while (sent.length < 40) {
    const next = events.reduce((first, it) => (it[0] < first[0] ? it : first));
    events.splice(events.indexOf(next), 1);
    now = next[0];
    next[1]();
  }
  return sent.slice(20);
}

test('batch policy: requests of one or two clients are not delayed', (t) => {
  t.ok(sizes(1, QUICK, 20).every((size) => size === 1));
  t.ok(sizes(2, QUICK, 20).every((size) => size === 1));
  t.ok(sizes(1, SLOW, 20).every((size) => size === 1));
  t.end();
});

test('batch policy: requests of many clients share a few messages', (t) => {
  const mean = (all: readonly number[]) => all.reduce((sum, size) => sum + size, 0) / all.length;
  t.ok(mean(sizes(50, QUICK, 20)) >= 50 / 3, 'a third of them in each, at least');
  t.ok(
    sizes(50, SLOW, 20).every((size) => size === 50),
    'all in one where syncs are slow',
  );
  t.end();
});

test('batch policy: a batch waits only briefly for a client that has stopped sending', (t) => {
  const traffic = new BatchPolicy();
  traffic.sent(10);
  const waitMicros = traffic.answered(10, 1, SLOW);
  t.notOk(traffic.mayLeave(1));
  t.ok(waitMicros <= SLOW / 8);
  traffic.waited();
  t.ok(traffic.mayLeave(1));
  t.end();
});
