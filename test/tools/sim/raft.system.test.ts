import { t as file } from 'tap';
import { withFaultScript } from '../../../src/tools/scenarios/raft/conditions.js';
import {
  FAULT_SCRIPT_STATES,
  FAULT_SCRIPTS,
} from '../../../src/tools/scenarios/raft/fault-scripts.js';
import { drawPlan } from '../../../src/tools/scenarios/raft/plan.js';
import { raftScenarioWith } from '../../../src/tools/scenarios/raft/raft.js';
import { TARGETED_FAULTS } from '../../../src/tools/scenarios/raft/targeted-faults.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { repeatTest, scaledTest, test } from '../../repeats.js';
import { checkSample, firstViolation, recordedFirst, seedsUpTo } from './seed-batch.js';

/** Every seed terminates, so a timeout could only fail on a busy machine. */
file.setTimeout(0);

const SEEDS = 30;
const DURATION_MICROS = 6_000_000;

/** The rare states that the batch must reach. */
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
  'pre-vote refused because the leader is alive',
  'snapshot installed',
  'snapshot taken',
  'transfer begun',
  'accepted proposal replaced',
  'vote split',
];

function run(seed: number, bug?: string) {
  return simulate({ scenario: 'raft', seed, durationMicros: DURATION_MICROS, bug });
}

scaledTest('raft: the cluster is safe under all faults and recovers after them', (t) => {
  const reached = [...REACHED.map((what) => `raft: ${what}`), 'fault: rot', 'disk: damage refused'];
  checkSample(t, { seeds: SEEDS, sample: [1, 2, 3, 4, 5, 6, 14, 18, 19, 23], run, reached });
  t.end();
});

test('raft: the seed chooses the number of nodes, unless the caller does', (t) => {
  const sizes = new Set<number>();
  const brief = { scenario: 'raft', durationMicros: 0, watchdogs: { events: 1 } };
  for (let seed = 1; seed <= 60; seed++) sizes.add(simulate({ ...brief, seed }).nodes);
  t.same([...sizes].sort(), [1, 2, 3, 4, 5, 6, 7]);
  t.equal(simulate({ ...brief, seed: 1, nodes: 9 }).nodes, 9);
  t.end();
});

test('raft: every targeted fault is triggered', (t) => {
  for (const name of TARGETED_FAULTS) {
    const scenario = raftScenarioWith(({ random, nodes }) => {
      const { load, ...plan } = drawPlan(random, nodes);
      const membership = name.includes('joint');
      const options = { ...plan.options, preVote: true, checkQuorum: true };
      const loaded = { ...load, membership, transfers: true };
      return { ...plan, options, load: loaded, members: nodes, targetedFaults: [name] };
    });
    let injections = 0;
    for (let seed = 1; injections === 0 && seed <= 40; seed++) {
      const { counters, violations } = simulate({ scenario, seed, durationMicros: 5_000_000 });
      t.same(violations, [], `${name}, SEED=${seed}`);
      injections = counters[`targeted: ${name}`] ?? 0;
    }
    t.ok(injections > 0, name);
  }
  t.end();
});

/** The fault scripts that seed 1 does not complete, with a seed that does. */
const SCRIPT_SEEDS: Readonly<Record<string, number>> = {
  'timeoutNow arrives late': 2,
  'a node is lost while members change': 3,
  'timeoutNow reaches a non-voter': 2,
};

test('raft: every fault script completes', (t) => {
  const reached = new Set<string>();
  for (const name of FAULT_SCRIPTS) {
    const scenario = raftScenarioWith(({ random, nodes }) => {
      return withFaultScript({ ...drawPlan(random, nodes), targetedFaults: [] }, name);
    });
    const before = reached.size;
    for (const seed of recordedFirst(SCRIPT_SEEDS[name] ?? 1, 40)) {
      if (reached.size > before) break;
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

repeatTest(
  'raft: a follower catches up through successive snapshots while a backlog commits (L5)',
  (t) => {
    // A leader that compacts each entry at once sends the slowest peer one snapshot after another.
    const { violations } = simulate({ scenario: 'raft', seed: 53, nodes: 5 });
    t.same(violations, []);
    // A chunk that is resent after a membership change does not begin a transfer.
    t.same(simulate({ scenario: 'raft', seed: 2964, nodes: 6 }).violations, []);
    // A transfer that restarts for each newer snapshot is a violation.
    const bug = 'F11-transfer-starts-over';
    const { violation } = firstViolation(recordedFirst(5, 40), (it) => run(it, bug));
    t.match(violation, { invariant: 'raft.L5', detail: /instead of finishing/ });
    t.end();
  },
);

test('raft: seed 6960, two snapshots finish before the node handles the first', (t) => {
  const durationMicros = 10_000_000;
  t.same(simulate({ scenario: 'raft', seed: 6960, nodes: 4, durationMicros }).violations, []);
  t.end();
});

repeatTest('raft: no old snapshot is kept for a follower that is gone (L12)', (t) => {
  const bug = 'F18-snapshot-kept-for-the-dead';
  const { seed, violation } = firstViolation(recordedFirst(157, 300), (it) => run(it, bug));
  t.equal(violation.invariant, 'raft.L12', `SEED=${seed}`);
  t.same(run(seed).violations, [], 'the same seed passes without the bug');
  t.end();
});

test('raft: seed 1215, a leader that is not a voter replicates to a full quorum', (t) => {
  const options = { scenario: 'raft', seed: 1215, nodes: 6, durationMicros: 3_000_000 };
  t.same(simulate(options).violations, []);
  t.end();
});

test('raft: seed 2711, a deaf leader with a slow voter steps down late, and is replaced', (t) => {
  const options = { scenario: 'raft', seed: 2711, nodes: 3, durationMicros: 5_000_000 };
  t.same(simulate(options).violations, []);
  t.end();
});

test('raft: replies from an earlier term do not confirm a re-elected leader (S16, H3)', (t) => {
  // A rejection carried the new term with the round of an old message. A leader that had been
  // deposed during a pause then answered a read immediately.
  t.same(simulate({ scenario: 'raft', seed: 1923, nodes: 3 }).violations, []);
  t.end();
});

test('raft: a vote that is sent before it is on disk is caught', (t) => {
  const { violation } = firstViolation(seedsUpTo(20), (it) => run(it, 'A3-vote-before-disk'));
  t.match(violation.invariant, /^raft\.S(12|30)$/);
  t.end();
});

test('raft: the same seed gives the same trace hash after another run', (t) => {
  const first = run(5).traceHash;
  t.not(run(6).traceHash, first);
  t.equal(run(5).traceHash, first);
  t.end();
});

test('raft: seeds 30265 and 1597, entry sizes are rounded and a service lags (L5)', (t) => {
  for (const seed of [30265, 1597]) {
    t.same(simulate({ scenario: 'raft', seed, durationMicros: 1_000_000 }).violations, []);
  }
  t.end();
});

test('raft: a pre-candidate withdraws while its election timer is late (S39)', (t) => {
  for (const seed of [1117, 10205, 13269]) {
    t.same(simulate({ scenario: 'raft', seed }).violations, [], `SEED=${seed}`);
  }
  t.end();
});

test("raft: a voter's slow disk lengthens the timeout of a candidate (L1)", (t) => {
  for (const seed of [8457, 10367]) {
    t.same(simulate({ scenario: 'raft', seed }).violations, [], `SEED=${seed}`);
  }
  t.end();
});
