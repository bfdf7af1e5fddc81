/** Compares the arrows of the Raft overview with the transitions that simulated nodes take. */
import { test } from 'tap';
import type { AnyStateMachine } from 'xstate';
import { raftMachine } from '../../../machines/raft/machine.js';
import { activePaths, isWithin } from '../../../src/runtime/chart-model/paths.js';
import { chartModel, overviewOf } from '../../../src/tools/charts/index.js';
import { ChartCoverage, TRANSITIONS } from '../../../src/tools/sim/coverage.js';
import { simulate } from '../../../src/tools/sim-api/index.js';

const SEEDS_MAX = 200;
/** The search for missing arrows needs a few seeds even if all drawn arrows are seen early. */
const SEEDS_MIN = 6;

// Coverage replaces the guards, so the overview must be made first.
const { arrows } = overviewOf(chartModel(raftMachine));
const coverage = new ChartCoverage();

/** Calls `see` with the roles before and after each inherited transition that a node takes. */
function watchInherited(machine: AnyStateMachine, see: (way: string) => void): void {
  coverage.watch(machine);
  const transition = machine.transition.bind(machine);
  machine.transition = (state, event, scope) => {
    coverage.take();
    const after = transition(state, event, scope);
    const marks = coverage.take();
    const from = activePaths(state.value).find((path) => path.startsWith('role.'));
    for (const [at, { chart, state: owner, guard, target }] of TRANSITIONS.entries()) {
      if (chart !== 'raft' || owner !== 'role' || target === null || marks[2 * at] !== 1) continue;
      const isStaying = target === 'role.follower' && isWithin(from ?? '', target);
      if (!isStaying) see(`${from} > ${target}: ${event.type} [${guard}]`);
    }
    return after;
  };
}

test('overview: inherited Raft transitions are drawn from the roles that take them', async (t) => {
  const drawn = arrows.flatMap(({ from, to, transitions }) =>
    transitions
      .filter(({ source }) => source === 'role')
      .map(({ event, guard }) => `${from} > ${to}: ${event} [${guard}]`),
  );
  // The other inherited transitions share their arrows with transitions of the roles themselves.
  const timeouts = drawn.filter((way) => way.includes('electionTimer'));
  const seen = new Set<string>();
  const watched = new Set<unknown>();
  const unseen = (): string[] => timeouts.filter((way) => !seen.has(way));
  for (let seed = 1; seed <= SEEDS_MAX && (seed <= SEEDS_MIN || unseen().length > 0); seed++) {
    simulate({
      scenario: 'raft',
      seed,
      durationMicros: 3_000_000,
      watch: (sim) =>
        sim.watchSpawns(({ definition: { machine } }) => {
          if (machine.id !== 'raft' || watched.has(machine)) return;
          watched.add(machine);
          watchInherited(machine, (way) => seen.add(way));
        }),
    });
  }
  t.same(
    [...seen].filter((way) => !drawn.includes(way)),
    [],
    'every transition taken is drawn',
  );
  t.same(unseen(), [], 'every election timeout that is drawn is taken');
  t.ok(timeouts.length > 0);
});
