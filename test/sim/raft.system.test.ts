import { t as file, test } from 'tap';
import {
  FAULT_SCRIPT_STATES,
  FAULT_SCRIPTS,
} from '../../src/tools/sim/scenarios/raft/fault-scripts.js';
import { drawPlan } from '../../src/tools/sim/scenarios/raft/plan.js';
import { raftScenarioWith } from '../../src/tools/sim/scenarios/raft/raft.js';
import { TARGETED_FAULTS } from '../../src/tools/sim/scenarios/raft/targeted-faults.js';
import { withFaultScript } from '../../src/tools/sim/scenarios/raft/worlds.js';
import { simulate } from '../../src/tools/sim/simulate.js';
import { checkSeeds } from './seed-batch.js';

/** Seeds end, however busy the machine is. */
file.setTimeout(0);

const SEEDS = 30;
const DURATION_MICROS = 6_000_000;

/** Rare states that this many seeds reach; a batch that does not has lost its power. */
const REACHED = [
  'asleep',
  'change waits for learners',
  'check-quorum made a leader give up',
  'elected with a tail of two older terms',
  'entry replaced on disk',
  'joint configuration entered',
  'leader failed during sleep',
  'lease read',
  'linearizable read',
  'pre-candidate caught up with a later term',
  'pre-vote refused out of loyalty',
  'snapshot installed',
  'snapshot taken',
  'transfer begun',
  'truncated entry had been told to a client',
  'vote split',
];

function run(seed: number, bug?: string) {
  return simulate({ scenario: 'raft', seed, durationMicros: DURATION_MICROS, bug });
}

test('raft: safe under all faults, and well again after them (S1-S13, S16-S19, S26-S30, L1-L8)', (t) => {
  const reached = REACHED.map((what) => `raft: ${what}`);
  checkSeeds(t, { seeds: SEEDS, run, reached });
  t.end();
});

test('raft: the seed draws how many nodes there are, unless they are asked for', (t) => {
  const sizes = new Set<number>();
  const brief = { scenario: 'raft', durationMicros: 0, watchdogs: { events: 1 } };
  for (let seed = 1; seed <= 60; seed++) sizes.add(simulate({ ...brief, seed }).nodes);
  t.same([...sizes].sort(), [1, 2, 3, 4, 5, 6, 7]);
  t.equal(simulate({ ...brief, seed: 1, nodes: 9 }).nodes, 9);
  t.end();
});

test('raft: every ambush strikes when its moment comes', (t) => {
  for (const name of TARGETED_FAULTS) {
    const scenario = raftScenarioWith(({ random, nodes }) => {
      const { load, ...plan } = drawPlan(random, nodes);
      const membership = name.includes('joint');
      const options = { ...plan.options, preVote: true, checkQuorum: true };
      const loaded = { ...load, membership, transfers: true };
      return { ...plan, options, load: loaded, members: nodes, targetedFaults: [name] };
    });
    let strikes = 0;
    for (let seed = 1; strikes === 0 && seed <= 40; seed++) {
      const { counters, violations } = simulate({ scenario, seed, durationMicros: 5_000_000 });
      t.same(violations, [], `${name}, SEED=${seed}`);
      strikes = counters[`ambush: ${name}`] ?? 0;
    }
    t.ok(strikes > 0, name);
  }
  t.end();
});

test('raft: every script comes to its end', (t) => {
  const reached = new Set<string>();
  for (const name of FAULT_SCRIPTS) {
    const scenario = raftScenarioWith(({ random, nodes }) => {
      return withFaultScript({ ...drawPlan(random, nodes), targetedFaults: [] }, name);
    });
    const before = reached.size;
    for (let seed = 1; reached.size === before && seed <= 40; seed++) {
      const { counters, violations } = simulate({ scenario, seed, nodes: 5 });
      t.same(violations, [], `${name}, SEED=${seed}`);
      for (const state of FAULT_SCRIPT_STATES)
        if ((counters[`raft: ${state}`] ?? 0) > 0) reached.add(state);
    }
    t.ok(reached.size > before, name);
  }
  t.same([...reached].sort(), [...FAULT_SCRIPT_STATES].sort());
  t.end();
});

test('raft: snapshots one after another bring a follower on, while a backlog commits (L5)', (t) => {
  // A leader that compacts each entry at once sends the slowest peer one snapshot after another.
  const { violations } = simulate({ scenario: 'raft', seed: 53, nodes: 5 });
  t.same(violations, []);
  // A piece that is repeated when the members have changed is no beginning.
  t.same(simulate({ scenario: 'raft', seed: 2964, nodes: 6 }).violations, []);
  // One that starts over for each newer snapshot does not.
  const bug = 'F11-transfer-starts-over';
  let seed = 1;
  while (run(seed, bug).violations.length === 0 && seed < 40) seed++;
  t.match(run(seed, bug).violations, [{ invariant: 'raft.L5', detail: /which it never got/ }]);
  t.end();
});

test('raft: seed 6960, two snapshots are finished before the node hears of the first', (t) => {
  const durationMicros = 10_000_000;
  t.same(simulate({ scenario: 'raft', seed: 6960, nodes: 4, durationMicros }).violations, []);
  t.end();
});

test('raft: no old snapshot is kept for a follower that is gone (L12)', (t) => {
  const bug = 'F18-snapshot-kept-for-the-dead';
  // The state is rare, so the search starts at a seed that reaches it today.
  let seed = 58;
  while (run(seed, bug).violations.length === 0 && seed < 300) seed++;
  t.match(run(seed, bug).violations, [{ invariant: 'raft.L12' }], `SEED=${seed}`);
  t.same(run(seed).violations, [], 'the same seed passes without the bug');
  t.end();
});

test('raft: seed 1215, a leader that is no voter asks a whole quorum (S45)', (t) => {
  const options = { scenario: 'raft', seed: 1215, nodes: 6, durationMicros: 3_000_000 };
  t.same(simulate(options).violations, []);
  t.end();
});

test('raft: who leads again is not confirmed by answers to its earlier term (S16, H3)', (t) => {
  // A follower's refusal bore the round of the old message, and the new term: a leader that had
  // slept through its deposition answered a read at once.
  t.same(simulate({ scenario: 'raft', seed: 1923, nodes: 3 }).violations, []);
  t.end();
});

test('raft: the canary: a vote that leaves before it is on disk is seen, by name', (t) => {
  let seed = 1;
  while (run(seed, 'A3-vote-before-disk').violations.length === 0 && seed < 20) seed++;
  const [violation] = run(seed, 'A3-vote-before-disk').violations;
  t.match(violation?.invariant, /^raft\.S(12|30)$/);
  t.end();
});

test('raft: a seed is a run: the same trace hash in the first and a later run', (t) => {
  const first = run(5).traceHash;
  run(6);
  t.equal(run(5).traceHash, first);
  t.not(run(6).traceHash, first);
  t.end();
});

test('raft: seeds 30265 and 1597, sizes are rounded (S40) and a service lags (L5)', (t) => {
  for (const seed of [30265, 1597]) {
    t.same(simulate({ scenario: 'raft', seed, durationMicros: 1_000_000 }).violations, []);
  }
  t.end();
});
