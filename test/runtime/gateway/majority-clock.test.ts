import { test } from 'tap';
import { MajorityClock } from '../../../src/runtime/gateway/majority-clock.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;

/** The first clock is the server's own. */
function compare(clock: MajorityClock, epochs: readonly number[], servers: number, now = 0) {
  const [own, ...others] = epochs.map((epochMicros) => ({ epochMicros, errorMicros: 0 }));
  return clock.compare(own ?? { epochMicros: 0, errorMicros: 0 }, others, servers, now);
}

test('clocks: a server whose clock is wrong uses the time of the majority, and warns once', (t) => {
  const clock = new MajorityClock();
  t.match(compare(clock, [8 * HOUR, 0, 0], 3), /is 8\.0 hours ahead of those of most/);
  t.equal(clock.agreed?.epochMicros, 0);
  t.equal(compare(clock, [8 * HOUR, 0, 0], 3), undefined);
  t.match(compare(clock, [-90 * SECOND, 0, 0], 3), /is 90 seconds behind/);
  t.match(compare(clock, [0, 0, 0], 3), /again/);
  t.end();
});

test('clocks: there is no agreed time without a majority of the whole cluster', (t) => {
  const clock = new MajorityClock();
  t.equal(compare(clock, [0, 0], 5), undefined);
  t.equal(clock.agreed, undefined);
  t.match(compare(clock, [8 * HOUR, 0], 3), /no majority .* differ by 8\.0 hours/);
  t.equal(compare(clock, [8 * HOUR, 0], 3), undefined, 'one warning');
  t.equal(clock.agreed, undefined);
  t.end();
});

test('clocks: an agreement outlasts its majority briefly, unless the cluster grows', (t) => {
  for (const [servers, now, isValid] of [
    [3, 9 * SECOND, true],
    [3, 10 * SECOND, false],
    [5, 0, false],
  ] as const) {
    const clock = new MajorityClock();
    compare(clock, [0, 0], 3);
    compare(clock, [0], servers, now);
    t.equal(clock.agreed !== undefined, isValid);
  }
  t.end();
});

test('clocks: the agreed range contains the true time whenever most clocks are right', (t) => {
  const errors = [-8 * HOUR, -SECOND, -900 * MILLI, -MILLI, 0, 20 * MILLI, 999 * MILLI, 8 * HOUR];
  const clock = new MajorityClock();
  const wrong: unknown[] = [];
  for (const [one, two] of errors.flatMap((a) => errors.map((b) => [a, b] as const))) {
    for (const right of [[], [0], [0, 0], [0, 0, 0]]) {
      for (const epochs of [
        [one, two, ...right],
        [...right, one, two],
      ]) {
        compare(clock, epochs, 5);
        const { epochMicros = 0, errorMicros = 0 } = clock.agreed ?? {};
        if (Math.abs(epochMicros) > errorMicros) wrong.push(epochs);
      }
    }
  }
  t.same(wrong, []);
  t.end();
});
