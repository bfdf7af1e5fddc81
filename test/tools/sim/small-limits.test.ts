import { test } from 'tap';
import { limit } from '../../../machines/limits.js';
import { shrink } from '../../../src/tools/sim/shrink.js';
import { type Scenario, SimulationSession, simulate } from '../../../src/tools/sim-api/index.js';

const CHUNK = limit('test.chunk', 1000, [1, 4]);
const QUEUE = limit('test.queue', 1000, [1, 4]);
const SEEDS = Array.from({ length: 200 }, (_, at) => at + 1);

/** Calls `read` in every phase of a run. */
function scenarioWith(read: () => string | undefined): Scenario {
  return {
    name: 'limits',
    description: 'Reads limits.',
    defaultNodes: 1,
    bugs: {},
    hasSmallLimits: true,
    start: ({ sim }) => {
      read();
      sim.after(1, read);
      const faults = { actors: [], servers: [], network: [], classes: [] };
      return { faults, heal: read, ask: read, check: read, isDone: () => true, livenessMicros: 1 };
    },
  };
}

/** The distinct values that each seed reads. */
function valuesBySeed(change: Partial<Scenario> = {}, isCalm = false): string[] {
  return SEEDS.map((seed) => {
    const values = new Set<number>();
    const scenario = { ...scenarioWith(() => void values.add(CHUNK())), ...change };
    simulate({ scenario, seed, isCalm, durationMicros: 10 });
    return [...values].join();
  });
}

test('a limit has one value in a run, and the seeds cover its range', async (t) => {
  const values = valuesBySeed();
  t.same([...new Set(values)].sort(), ['1', '1000', '2', '3', '4']);
  t.same(valuesBySeed(), values);
});

test('a calm run and a scenario without small limits have the production values', async (t) => {
  t.same(new Set(valuesBySeed({}, true)), new Set(['1000']));
  t.same(new Set(valuesBySeed({ hasSmallLimits: false })), new Set(['1000']));
});

test('code outside a run has the production value, even after an exception', async (t) => {
  const seed = valuesBySeed().indexOf('1') + 1;
  const session = new SimulationSession({ scenario: scenarioWith(() => undefined), seed });
  session.sim.after(0, () => {
    throw new Error(`the chunk has size ${CHUNK()}.`);
  });
  t.equal(CHUNK(), 1000);
  t.throws(() => session.step(), { message: 'the chunk has size 1.' });
  t.equal(CHUNK(), 1000);
});

test('the shrinker keeps only the small limit that a failure needs', async (t) => {
  const scenario = scenarioWith(() => (QUEUE() > 0 && CHUNK() < 1000 ? 'lost' : undefined));
  const bothSmall = scenarioWith(() => (QUEUE() + CHUNK() < 1000 ? 'both' : undefined));
  const seed = SEEDS.find((seed) => simulate({ scenario: bothSmall, seed }).violations.length > 0);
  t.match(shrink({ scenario, seed: seed as number }, 20_000), {
    from: { faults: 2 },
    options: { keep: /^limit\.test\.chunk:1$/ },
  });
});
