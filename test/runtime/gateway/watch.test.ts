import { test } from 'tap';
import { ReceiverWatch, SenderWatch, TICK_MS } from '../../../src/runtime/gateway/watch.js';

/** How many ticks pass until it is noticed that nothing comes any more. */
function ticksUntil(isSilent: () => boolean): number {
  let ticks = 1;
  while (!isSilent()) ticks++;
  return ticks;
}

test('gateway: both ends notice within 2 s that the other is silent', (t) => {
  const sender = new SenderWatch();
  let sentBytes = 100;
  sender.arrived(100);
  const ticks = ticksUntil(() => {
    const verdict = sender.tick(sentBytes);
    if (verdict === 'ping') sentBytes += 5;
    return verdict === 'silent';
  });
  // The silence may have begun right behind the tick before the first of these.
  t.ok(ticks * TICK_MS <= 2000, `the dialler after ${ticks} ticks`);
  const receiver = new ReceiverWatch();
  t.notOk(receiver.isSilent(100));
  const more = ticksUntil(() => receiver.isSilent(100));
  t.ok(more * TICK_MS <= 2000, `the other after ${more} ticks`);
  t.end();
});

test('gateway: a slow link that still delivers data does not count as silent', (t) => {
  const sender = new SenderWatch();
  const verdicts = new Set<string>();
  for (let tick = 1; tick <= 1000; tick++) {
    sender.arrived(tick * 10);
    verdicts.add(sender.tick(1_000_000));
    // Each third tick passes without anything.
    if (tick % 3 === 0) verdicts.add(sender.tick(1_000_000));
  }
  t.same([...verdicts], ['waiting']);
  t.end();
});
