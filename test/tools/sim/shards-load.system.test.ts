import { t as file, test } from 'tap';
import { DEFAULT_MOVER } from '../../../actors/mover/mover.js';
import { LoadWindows } from '../../../actors/shards/load-windows.js';
import { shardOf } from '../../../src/tools/scenarios/shards/client.js';
import { drawPlan, labPlan } from '../../../src/tools/scenarios/shards/plan.js';
import { shardsScenarioWith } from '../../../src/tools/scenarios/shards/shards.js';
import { SimulationSession, simulate } from '../../../src/tools/sim-api/index.js';
import { recordedFirst } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const MILLI = 1000;
const SECOND = 1_000_000;
const SHARDS = 12;
const NODES = 3;

/** Few keys, so that some shards are busy and others idle. */
const skewed = shardsScenarioWith(() => {
  const settings = { shards: SHARDS, joined: NODES, operationsPerMinute: 1, electionMillis: 300 };
  const plan = labPlan(settings, 4);
  return {
    ...plan,
    mover: { ...DEFAULT_MOVER, loadMicros: 500 * MILLI, idleRate: 1 },
    load: { ...plan.load, slots: 2, thinkMicros: 20 * MILLI, keys: 3 },
  };
});

/** Operations of each group since then, by where its shards are now. */
function loadsOf({ run }: SimulationSession, sinceMicros: number): readonly number[] {
  const owners = run.shards?.().shards.map(({ owner }) => owner) ?? [];
  const loads = Array.from({ length: NODES }, () => 0);
  for (const { key, call } of Object.values(run.histories?.() ?? {}).flat()) {
    const at = (owners[shardOf(key, SHARDS)] ?? 0) - 1;
    if (call / 1000 >= sinceMicros) loads[at] = (loads[at] ?? 0) + 1;
  }
  return loads;
}

test('shards: busy shards spread over the groups in one configuration, which all checkers accept', (t) => {
  const session = new SimulationSession({ scenario: skewed, seed: 1, nodes: NODES, isCalm: true });
  const all = Array.from({ length: SHARDS }, (_, shard) => shard);
  session.runUntil(SECOND);
  session.act({ type: 'ask', request: { type: 'move', shards: all, gid: 1 } });
  session.runUntil(2 * SECOND);
  t.same(loadsOf(session, SECOND).slice(1), [0, 0], 'all of the load is on the first');
  session.runUntil(22 * SECOND);
  const loads = loadsOf(session, 19 * SECOND);
  const mean = loads.reduce((sum, load) => sum + load, 0) / NODES;
  t.ok(Math.max(...loads) < 1.4 * mean, `${loads}`);
  const newest = session.run.shards?.().newest ?? 0;
  t.ok(newest === 3, `${newest - 2} configurations were made because of the load`);
  t.same(session.violations, []);
  t.end();
});

/** The faults and the operator of `shards`, with frequent measurements. */
const eager = shardsScenarioWith((world) => {
  const plan = drawPlan(world);
  return { ...plan, mover: { ...plan.mover, loadMicros: 100 * MILLI } };
});

test("shards: all guarantees hold if balancing competes with faults and an operator's changes", (t) => {
  const { add } = LoadWindows.prototype;
  let decisions = 0;
  // The scenario has too few operations to fill a window, so each one counts as a thousand.
  LoadWindows.prototype.add = function (configuration, counts, micros) {
    const scaled = counts.map((count) => 1000 * count);
    const owners = add.call(this, configuration, scaled, micros);
    if (owners !== undefined) decisions++;
    return owners;
  };
  t.teardown(() => {
    LoadWindows.prototype.add = add;
  });
  // The balancer is idle in most seeds, so those with the most decisions come first.
  for (const seed of recordedFirst([5, 7], 40)) {
    if (decisions >= 10) break;
    const { violations } = simulate({ scenario: eager, seed, durationMicros: 30 * SECOND });
    t.same(violations, [], `seed ${seed}`);
  }
  t.ok(decisions >= 10, `the balancer proposed ${decisions} configurations`);
  t.end();
});
