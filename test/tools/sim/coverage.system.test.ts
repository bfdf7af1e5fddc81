import { test } from 'tap';
import { NO_GROUP } from '../../../machines/shards/configuration.js';
import { ABSENT, stepShard } from '../../../machines/shards/shard.js';
import {
  ChartCoverage,
  type ChartTransition,
  type Marks,
  TRANSITIONS,
} from '../../../src/tools/sim/coverage.js';
import { reasonOfCode, staleReasons } from '../../../src/tools/sim/coverage-reasons.js';
import { simulate } from '../../../src/tools/sim-api/index.js';

const OPTIONS = { scenario: 'raft', seed: 3, nodes: 3, durationMicros: 3_000_000 };

/** This run comes first, so that it uses machines without instrumentation. */
const plain = simulate(OPTIONS);
const coverage = new ChartCoverage();

function said(marks: Marks, chart: string): readonly string[] {
  return TRANSITIONS.flatMap((way: ChartTransition, at) => {
    if (way.chart !== chart) return [];
    const text = `${way.state} ${way.event} ${way.guard ?? ''}`.trim();
    return [
      ...(marks[2 * at] === 1 ? [`${text}: taken`] : []),
      ...(marks[2 * at + 1] === 1 ? [`${text}: refused`] : []),
    ];
  });
}

test('coverage: records the result of each evaluated guard, and nothing else', (t) => {
  coverage.take();
  const [pulling] = stepShard(ABSENT, { type: 'gained', number: 1, from: 2 });
  t.equal(pulling.value, 'pulling');
  t.same(said(coverage.take(), 'shard'), [
    'absent gained hasNoSource: refused',
    'absent gained: taken',
  ]);
  stepShard(ABSENT, { type: 'gained', number: 1, from: NO_GROUP });
  t.same(said(coverage.take(), 'shard'), ['absent gained hasNoSource: taken']);
  t.same(said(coverage.take(), 'shard'), [], 'take() clears the marks');
  t.end();
});

test('coverage: measuring does not change a run, and includes variants of a machine', (t) => {
  const covered = simulate({
    ...OPTIONS,
    watch: (sim) => sim.watchSpawns(({ definition }) => coverage.watch(definition.machine)),
  });
  t.equal(covered.traceHash, plain.traceHash);
  const ways = said(coverage.take(), 'raft');
  // The first stays in its states, the second leaves one, the third needs no event.
  t.ok(ways.includes('role.follower appendEntries: taken'));
  t.ok(ways.some((way) => way.startsWith('role electionTimer') && way.endsWith('taken')));
  t.ok(ways.includes('role.candidate null hasVotes: taken'));
  t.ok(ways.includes('role.candidate null hasVotes: refused'));
  t.end();
});

test('coverage: each transition of a chart has a distinct description', (t) => {
  const raft = TRANSITIONS.filter(({ chart }) => chart === 'raft');
  t.match(raft[0], { state: 'role', event: 'preVote', guard: null, actions: ['answerPreVote'] });
  t.equal(new Set(TRANSITIONS.map((way) => JSON.stringify(way))).size, TRANSITIONS.length);
  t.same(staleReasons(), [], 'every reason refers to an existing transition');
  t.end();
});

test('coverage: only unreachable code is excluded', (t) => {
  const at = (text: string, within: string | null = null, file = 'machines/raft/append.ts') => {
    return reasonOfCode({ file, text, within });
  };
  t.match(at("throw new Error('no')"), /has a bug/);
  t.match(at('0', 'const index = next?.[1] ?? 0;'), /never missing/);
  t.equal(at('0', 'return isLast ? 0 : next;'), null, 'a choice is no stand-in');
  t.equal(at('return [context, []];'), null);
  t.match(at('return x;', null, 'machines/raft/invariants.ts'), /invariant is violated/);
  t.end();
});
