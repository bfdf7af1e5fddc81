import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { SCENARIOS, type Simulation, simulate } from '../../../src/tools/sim/index.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';

const durationMicros = 2_000_000;

for (const scenario of SCENARIOS) {
  test(`shrink: leaving out faults and operations of ${scenario.name} causes no failure`, (t) => {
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
  });
}

test('story: defines the terms that it uses, and reports only what happened', (t) => {
  const told = (bug: string, seed: number, nodes = 2): string => {
    const run = { scenario: 'raft', bug, seed, nodes, keep: 'none', durationMicros };
    const lines = storyOf(run)?.lines ?? [];
    t.ok(lines.length <= 40);
    return lines.join('\n');
  };
  const vote = told('A1-vote-not-written', 1);
  t.match(vote, /writes nothing, votes for n\d \(/);
  t.notMatch(vote, /^(Round|Read lease|Sleep):/m);
  t.match(told('A2-term-before-vote', 2, 1), 'votes persisted by []');
  const lease = told('lease-outlasts-sleep', 1);
  t.match(lease, /^Round: .*\nRead lease: .*\nPre-vote: .*\nSleep: /m);
  t.match(lease, /round \d+ first sent at \d+ ms/);
  t.end();
});
