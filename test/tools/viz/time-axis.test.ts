import { test } from 'tap';
import { lostAfter, ticksUpTo } from '../../../src/tools/viz/page/time-axis.js';

test("space and time: a message that is dropped at once does not end on another actor's row", (t) => {
  const ends = [1, 2, 3, 4, 15].map(lostAfter);
  t.same(ends, [...ends].sort(), 'farther ones end farther away');
  for (const end of ends) t.ok(end >= 0.25 && end < 0.75, `${end} of a row`);
  t.equal(lostAfter(-3), -lostAfter(3));
  t.end();
});

test('job axis: ticks are evenly spaced round numbers', (t) => {
  t.same(ticksUpTo(1_000_000, 8), [0, 200_000, 400_000, 600_000, 800_000, 1_000_000]);
  t.same(ticksUpTo(3_700_000, 8).slice(0, 3), [0, 500_000, 1_000_000]);
  t.same(
    ticksUpTo(27_300_000, 8),
    [0, 5, 10, 15, 20, 25].map((it) => it * 1_000_000),
  );
  t.end();
});
