import { test } from 'tap';
import { SIMULATED_TESTS } from '../../../src/tools/labs/catalog.js';
import { labTest } from '../../../src/tools/labs/lab-test.js';
import { type Script, sleep } from '../../../src/tools/labs/script.js';
import type { SimWorld } from '../../../src/tools/labs/sim-world.js';
import { SimulationSession, simulate } from '../../../src/tools/sim-api/index.js';

function scenarioOf(script: (world: SimWorld) => Script) {
  const start = (world: SimWorld) => ({ script: script(world), operations: () => 0 });
  return labTest({ lab: 'a', part: 'b', name: 'c' }, { servers: 1, bugs: {}, start }).scenario;
}

test('a test fails after two minutes, and a session that ends there can be replayed', async (t) => {
  const options = { scenario: scenarioOf(() => sleep(200_000)), seed: 1, isCalm: true };
  const session = new SimulationSession(options);
  while (session.step());
  t.match(session.violations, [{ detail: /not finished/, atMicros: 120_000_000 }]);
  t.same(simulate({ ...options, driven: session.driven }).violations, session.violations);
});

test('an exception outside the actors is a violation, so that it can be watched', async (t) => {
  const scenario = scenarioOf(({ sim }) => {
    sim.after(5, () => sim.actor('unknown'));
    return sleep(1);
  });
  t.match(simulate({ scenario, seed: 1 }).violations, [{ invariant: 'exception', atMicros: 5 }]);
});

test('each MapReduce test catches incomplete output', async (t) => {
  for (const { name, scenario } of SIMULATED_TESTS.filter(({ lab }) => lab === 'mr')) {
    const { violations } = simulate({ scenario, seed: 1, bug: 'commits-early' });
    t.match(violations, [{ detail: /^S24: / }], name);
  }
});
