import { test } from 'tap';
import { THREAD_LOOP } from '../../../src/runtime/support/event-loop.js';
import { FlushScheduler } from '../../../src/store/clients/flush-scheduler.js';

/** After how many rounds of the loop it is sent, when round n brings requests of those sizes. */
function roundsUntilSent(brought: (round: number) => readonly number[], isMoreNear = true): number {
  let [next, sent] = [[] as (() => void)[], 0];
  const unflushed = { requests: 0, bytes: 0 };
  const flush = (): void => {
    sent++;
    Object.assign(unflushed, { requests: 0, bytes: 0 });
  };
  const scheduler = new FlushScheduler(
    { unflushed, flush },
    { ...THREAD_LOOP, soon: (run) => void next.push(run), gather: (run) => run() },
    () => isMoreNear,
  );
  const once = (): number => {
    scheduler.want();
    let round = 0;
    for (; next.length > 0; round++) {
      for (const bytes of brought(round)) {
        unflushed.requests++;
        unflushed.bytes += bytes;
      }
      const runs = next;
      next = [];
      for (const run of runs) run();
    }
    return round;
  };
  const [first, second] = [once(), once()];
  if (sent !== 2 || first !== second)
    throw new Error(`sent ${sent} times, after ${first} and ${second}`);
  return first;
}

test('flush scheduler: a single request does not wait for the event loop', (t) => {
  t.equal(
    roundsUntilSent(() => [10], false),
    0,
  );
  t.end();
});

test('flush scheduler: it keeps batching while each loop iteration brings requests', (t) => {
  t.equal(
    roundsUntilSent(() => []),
    2,
    'the sockets are looked at once after the replies',
  );
  t.equal(
    roundsUntilSent((round) => (round === 1 ? [10] : [])),
    3,
  );
  t.equal(
    roundsUntilSent((round) => (round < 4 ? [10, 10] : [])),
    5,
  );
  t.end();
});

test('flush scheduler: a trickle of requests causes little delay, and a full batch is sent at once', (t) => {
  t.equal(
    roundsUntilSent(() => [10]),
    8,
  );
  t.equal(
    roundsUntilSent(() => new Array(64).fill(10)),
    1,
  );
  t.equal(
    roundsUntilSent(() => [8 * 1024]),
    2,
  );
  t.end();
});
