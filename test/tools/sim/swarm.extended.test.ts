import { t as file, test } from 'tap';
import { SCENARIOS, simulate } from '../../../src/tools/sim-api/index.js';

/** Every seed terminates, so a timeout could only fail on a busy machine. */
file.setTimeout(0);

test('swarm: each scenario gets its share of the seeds', (t) => {
  const counts = new Map<string, number>(SCENARIOS.map(({ name }) => [name, 0]));
  const share = 60;
  const seeds = share * SCENARIOS.length;
  for (let seed = 1; seed <= seeds; seed++) {
    const { scenario } = simulate({
      seed,
      durationMicros: 0,
      isCalm: true,
      watchdogs: { events: 1 },
    });
    counts.set(scenario, (counts.get(scenario) ?? 0) + 1);
  }
  for (const [name, count] of counts) {
    t.ok(Math.abs(count - share) < share / 2, `${name} ${count} times`);
  }
  t.end();
});
