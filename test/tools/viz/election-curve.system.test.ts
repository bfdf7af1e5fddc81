import { test } from 'tap';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import { ELECTION_BETWEEN_MS } from '../../../src/store/replicas/options.js';
import { SimulationSession, simulate } from '../../../src/tools/sim-api/index.js';
import {
  CLUSTER,
  Curve,
  type Election,
  type Experiment,
  electionLink,
  outcomeOf,
  PRESETS,
  paperExperiment,
  problemOf,
  runElection,
} from '../../../src/tools/viz/model/election-curve.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import type { SharedRun } from '../../../src/tools/viz/model/run-hash.js';
import { fromHash } from '../../../src/tools/viz/model/share.js';

const PAPER = paperExperiment();
const END = { step: 0, at: 0 };

const linkedRun = (experiment: Experiment, election: Election) =>
  fromHash(electionLink(experiment, election).slice(1)) as SharedRun;

function curveOf(experiment: Experiment, count: number): Curve {
  const curve = new Curve(experiment);
  curve.add(Array.from({ length: count }, (_, at) => runElection(experiment, at + 1)));
  return curve;
}

test('elections: a link replays the election that was measured', async (t) => {
  for (const variant of ['plain', 'conclave', 'detector'] as const) {
    const experiment = { ...PAPER, variant, nodes: 4, latencyMs: 3.5, lossPercent: 12.5 };
    const election = runElection(experiment, 3);
    const { setup, driven } = linkedRun(experiment, election);
    const { session } = new Player(setup, driven);
    t.ok(Number.isFinite(election.ms), `${variant}: the election finishes`);
    t.equal(outcomeOf(session).ms, election.ms, variant);
  }
});

test('elections: the time runs from the freeze until all others follow one leader', async (t) => {
  const election = runElection(PAPER, 1);
  const session = new SimulationSession(linkedRun(PAPER, election).setup);
  const { sim } = session;
  const contexts = () => {
    const running = sim.actorNames().filter((name) => !sim.actor(name).isPaused);
    return running.map((name) => (sim.state(name) as RaftSnapshot).context);
  };
  while (!sim.actorNames().some((name) => sim.actor(name).isPaused)) session.step();
  const frozenAt = sim.now;
  t.same(
    contexts()
      .map(({ log }) => log.lastIndex)
      .sort(),
    [1, 2, 3, 3],
    'two logs are short',
  );
  const isFollowed = (id: string) => contexts().every(({ leaderId }) => leaderId === id);
  while (!contexts().some(({ id }) => isFollowed(id))) session.step();
  t.equal((sim.now - frozenAt) / 1000, election.ms);
});

test("elections: plain Raft has about the paper's median", async (t) => {
  const curve = curveOf(PAPER, 60);
  const ratio = (curve.at(0.5) as Election).ms / (curve.paper?.median as number);
  t.ok(ratio > 0.85 && ratio < 1.15, `${ratio} times the published median`);
});

test('elections: the failure detector acts before the election timeout', async (t) => {
  const slow = { ...PAPER, minMs: 600, maxMs: 1200, hasShortLogs: false };
  t.ok((curveOf({ ...slow, variant: 'conclave' }, 3).at(0) as Election).ms > 400);
  t.ok((curveOf({ ...slow, variant: 'detector' }, 3).at(1) as Election).ms < 400);
});

test("elections: the cluster's curve has the timeouts of a cluster", async (t) => {
  t.same([CLUSTER.minMs, CLUSTER.maxMs], [...ELECTION_BETWEEN_MS]);
});

test('elections: the scenario also runs outside the view, with any number of nodes', async (t) => {
  for (const nodes of [1, 2, 3, 5]) {
    const run = { scenario: 'raft-election', seed: nodes, nodes, durationMicros: 1_000_000 };
    const { violations, counters } = simulate(run);
    t.same(violations, [], `SEED=${nodes}`);
    t.equal('election.electedAt' in counters, nodes >= 3);
  }
});

test('elections: an election that cannot finish is given up', async (t) => {
  t.equal(runElection({ ...PAPER, nodes: 9, lossPercent: 100 }, 1).ms, Infinity);
});

test('elections: unfinished elections count as the slowest, and are reported', async (t) => {
  const curve = new Curve(PAPER);
  const add = (...times: number[]) =>
    curve.add(times.map((ms, seed) => ({ seed, ms, violation: undefined, end: END })));
  add(...Array(10).fill(Infinity));
  t.equal(curve.remaining, 0);
  t.match(curve.warning, /^Stopped: 10 of 10 elections did not finish/);
  add(30, 10, 20);
  t.same([curve.at(0)?.ms, curve.at(0.5)?.ms, curve.meanMs], [10, Infinity, Infinity]);
  t.equal(curve.remaining, 987);
  t.match(curve.warning, /^10 of 13 elections did not finish/);
});

test("elections: only the paper's own setup shows its published values", async (t) => {
  const halves = Object.values(PRESETS);
  t.same(
    halves.map((half) => half.filter((it) => new Curve(it).paper).length),
    [6, 5],
  );
  const changes = [{ nodes: 3 }, { lossPercent: 1 }, { latencyMs: 9 }, { hasShortLogs: false }];
  for (const change of changes) t.equal(new Curve({ ...PAPER, ...change }).paper, undefined);
});

test('elections: an invalid value is refused with its valid range', async (t) => {
  const textOf = (change: Partial<Experiment>) => problemOf({ ...PAPER, ...change })?.text;
  t.equal(textOf({ latencyMs: 0.5, maxMs: 150 }), undefined);
  t.equal(textOf({ nodes: 3.5 }), 'Nodes must be a whole number from 3 to 9.');
  t.equal(textOf({ lossPercent: 101 }), 'Message loss must be a number from 0 to 100%.');
  t.equal(textOf({ latencyMs: NaN }), 'One-way latency must be a number from 0 to 10,000 ms.');
  t.equal(textOf({ maxMs: 100 }), 'Max timeout must be at least the minimum, 150 ms.');
});
