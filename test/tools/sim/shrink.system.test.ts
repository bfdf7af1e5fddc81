import { stream } from '../../../src/runtime/random/prng.js';
import { SCENARIOS, type Simulation, simulate } from '../../../src/tools/sim-api/index.js';
import { isSelected, scaledTest } from '../../repeats.js';

const durationMicros = 2_000_000;

for (const scenario of SCENARIOS.filter(({ name }) => isSelected(name, ['raft', 'kv']))) {
  scaledTest(
    `shrink: leaving out faults and operations of ${scenario.name} causes no failure`,
    (t) => {
      for (const [seed, percent] of [0, 20, 70].entries()) {
        const random = stream(seed, 'test');
        const watch = ({ kernel }: Simulation): void => {
          kernel.choices.filter = () => random.bernoulli(percent, 100);
        };
        const { violations, counters } = simulate({
          scenario,
          seed,
          nodes: 3,
          durationMicros,
          variant: seed,
          watch,
        });
        t.same(violations, [], `with ${percent}% of them`);
        if (percent > 0) continue;
        const faults = Object.keys(counters).filter((it) =>
          /^net: (loss|cut|dupl|clog|old)|^disk: /.test(it),
        );
        t.same(faults, [], 'no uncounted fault remains');
      }
      t.end();
    },
  );
}
