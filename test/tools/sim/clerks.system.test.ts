// Own process: it replaces the timers before the product loads.
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { virtualRandom } from './virtual-timers.js';

// These modules must load after the virtual timers are in place.
const { t: file, test } = await import('tap');
const { simulateAsync } = await import('./async-run.js');
const { clerksScenario: scenario } = await import('./clerks-scenario.js');

file.setTimeout(0);

test('remote clerks: writes apply once, and a lock or an election has one holder', async (t) => {
  t.intercept(Math, 'random', { value: virtualRandom });
  const randomBytes = (size: number) => Buffer.alloc(size).map(() => 256 * virtualRandom());
  t.intercept(crypto, 'randomBytes', { value: randomBytes });
  t.intercept(crypto, 'randomUUID', { value: () => randomBytes(8).join('-') });
  syncBuiltinESMExports();
  const reached = new Set<string>();
  const first = await simulateAsync({ scenario, seed: 1 });
  for (let seed = 1; seed <= Number(process.env['SEEDS'] ?? 6) && t.passing(); seed++) {
    const sim = await simulateAsync({ scenario, seed });
    t.same(sim.violations, [], `seed ${seed}`);
    if (seed === 1) t.equal(sim.traceHash(), first.traceHash(), 'a seed replays exactly');
    for (const name of sim.kernel.sometimesCounts().keys()) reached.add(name);
  }
  for (const name of ['append', 'lock', 'leadership', 'step-down']) t.ok(reached.has(name), name);
});
