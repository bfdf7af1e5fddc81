/**
 * Every scenario must run Raft's checker on each of its nodes. In these tests, each Raft node sends
 * a vote that is not on its disk as soon as it starts, and the checker must report that node.
 */
import { test } from 'tap';
import type { raftActor } from '../../../actors/raft/raft-actor.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import { SIMULATED_TESTS } from '../../../src/tools/labs/catalog.js';
import { replicatedScenario } from '../../../src/tools/replicated-sim/scenario.js';
import {
  LABS,
  SCENARIOS,
  type Scenario,
  type Simulation,
  simulate,
} from '../../../src/tools/sim-api/index.js';

/** This limit ends a run soon after its first nodes have started. */
const watchdogs = { events: 60 };
const WITH_TWO_LAYOUTS = ['redis', 'servers', 'remote', 'entries'];
const VOTE = {
  type: 'send',
  to: 'candidate',
  message: { type: 'voteResult', term: 99, isGranted: true },
  after: 'now',
} as const;

function withEarlyVote(sim: Simulation, right: typeof raftActor, voters: Set<string>) {
  const boot: typeof right.boot = (given, ports) => {
    sim.after(0, () => {
      voters.add(given.name);
      right.perform.send(VOTE, ports);
    });
    return right.boot(given, ports);
  };
  return { ...right, boot };
}

/** Returns the nodes that have sent the vote, and those that the checker has reported. */
function runWithEarlyVotes(scenario: Scenario, seed: number) {
  const voters = new Set<string>();
  const reported = new Set<string>();
  const watch = (sim: Simulation): void => {
    const spawn = sim.spawn.bind(sim);
    sim.spawn = (name, binding, options) => {
      const right = binding.definition as typeof raftActor;
      if (right.machine.id !== raftMachine.id) return spawn(name, binding, options);
      return spawn(name, { ...binding, definition: withEarlyVote(sim, right, voters) }, options);
    };
    // The run continues after a violation, so that its other nodes vote too.
    sim.violate = (invariant, detail) => {
      if (invariant === 'raft.S30') reported.add(detail.split(' ')[0] as string);
    };
  };
  simulate({ scenario, seed, watch, watchdogs });
  return { voters: [...voters], reported: [...reported] };
}

const usersMachine = replicatedScenario(() => ({
  create: () => ({ apply: () => 0, snapshot: () => 0, restore: () => {} }),
  operations: () => [1],
}));
/** The tests of a lab share their fixture. */
const labTests = new Map(SIMULATED_TESTS.map(({ lab, scenario }) => [lab, scenario]));

for (const scenario of [...SCENARIOS, ...LABS, usersMachine, ...labTests.values()]) {
  test(`${scenario.name}: Raft's checker watches every node`, async (t) => {
    const checked: string[] = [];
    for (const seed of SCENARIOS.includes(scenario) ? [1, 2, 3, 4] : [1]) {
      const { voters, reported } = runWithEarlyVotes(scenario, seed);
      t.strictSame(reported, voters, `SEED=${seed}`);
      checked.push(...reported);
    }
    if (!WITH_TWO_LAYOUTS.includes(scenario.name)) return;
    t.ok(checked.includes('n1'), 'a seed has a single group');
    t.ok(
      checked.some((it) => it.startsWith('g1')),
      'a seed has a sharded store',
    );
  });
}
