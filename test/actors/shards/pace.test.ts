/** The rate at which a group receives shards while it serves clients. */
import { test } from 'tap';
import { Pace } from '../../../actors/shards/pace.js';

const SECOND = 1_000_000;

test('shard data is throttled while the group serves other requests', (t) => {
  const pace = new Pace(1000);
  let now = 0;
  let taken = 0;
  for (let operations = 1; now < 10 * SECOND; operations++) {
    if (pace.waitMicros(now) === 0) {
      pace.took(500, now, operations);
      taken += 500;
    }
    now += 10_000;
  }
  t.equal(taken, 10_000, 'a thousand bytes a second');
  t.end();
});

test('an idle group accepts shard data without throttling', (t) => {
  const pace = new Pace(1000);
  pace.took(500, 0, 7);
  t.equal(pace.waitMicros(0), SECOND / 2, 'it was asked a moment ago');
  pace.took(5000, SECOND, 7);
  t.equal(pace.waitMicros(SECOND), 0);
  pace.took(500, SECOND, 8);
  t.equal(pace.waitMicros(SECOND), SECOND / 2, 'and now it is again');
  t.end();
});
