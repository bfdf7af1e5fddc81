/** The tests and the search fail wrong Rafts, and pass correct ones of any design. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { explain, shortestFailure, violationOf } from '../../../../src/tools/labs/failures.js';
import { BUILT_IN_RAFT } from '../../../../src/tools/labs/raft/sim-bed.js';
import { isSearch, searchSeeds } from '../../../../src/tools/labs/search/search-test.js';
import { ROOT } from '../../../docs/documents.js';
import { HAS_REPEATS, scaledTest, seedCount, test } from '../../../repeats.js';
import { CHECK_MISTAKES, COURSE_MISTAKES } from './check-mistakes.js';
import { type Edit, MISTAKES } from './mistakes.js';
import { EXAMPLE, edited, failuresOf, guidedRaft, load, testOf, unusualRaft } from './rafts.js';

const SEEDS = seedCount({ system: 5, extended: 40 });
const TESTS = HAS_REPEATS ? /./ : /ReElection|NoAgree|Count|Persist1|Init$|Search/;
const example = await load({ 'raft.ts': EXAMPLE });

for (const [mistake, { edits, caught }] of Object.entries(MISTAKES)) {
  const [name, seed, violation] = caught;
  test(`${name} with seed ${seed} fails if ${mistake}`, async (t) => {
    const labTest = testOf(await load({ 'raft.ts': edited(EXAMPLE, edits) }), name);
    t.ok((isSearch(labTest) ? searchSeeds(labTest) : [1]).includes(seed), 'a default seed');
    t.equal(violationOf(labTest, { seed })?.invariant, violation);
    t.equal(violationOf(testOf(example, name), { seed }), undefined, 'the example passes');
  });
}

for (const mistake of [...CHECK_MISTAKES, ...COURSE_MISTAKES]) {
  const [detail, name, seed, ...edits] = mistake;
  const settings = { invariants: CHECK_MISTAKES.includes(mistake) };
  test(`${name} with seed ${seed} can fail with "${detail.source}"`, async (t) => {
    const raft = await load({ 'raft.ts': edited(EXAMPLE, edits) });
    t.match(violationOf(testOf(raft, name), { seed, settings })?.detail, detail);
  });
}

test('a stall under a leader is not blamed on the election timer', async (t) => {
  const stalls = edited(EXAMPLE, [['isMajority(server, 1 +', 'isMajority(server, -9 +']]);
  const failures = failuresOf(await load({ 'raft.ts': stalls }), /B\/Search/, 4).join();
  t.match(failures, 'no new command has been applied');
  t.notMatch(failures, 'election timer');
});

test('the README quotes the story of a vote that is not persisted', async (t) => {
  const { edits = [], caught = ['', 0] } = MISTAKES['the vote is not persisted'] ?? {};
  const raft = await load({ 'raft.ts': edited(EXAMPLE, edits) });
  const search = testOf(raft, caught[0]);
  const story = explain(raft, search, shortestFailure(search, { seed: caught[1] }, []));
  const readme = readFileSync(join(ROOT, 'README.md'), 'utf8');
  const quoted = /persist its vote:\n\n```text\n(.*?)\n```/s.exec(readme)?.[1]?.split('\n');
  t.same(
    story?.lines.filter((line) => quoted?.includes(line)),
    quoted,
  );
});

test('without view(), the story of Figure 8 still fits on a screen and names its rule', async (t) => {
  const [, figure8] = Object.entries(MISTAKES).find(([name]) => name.includes('Figure 8')) ?? [];
  const raft = await load({
    'raft.ts': edited(EXAMPLE, [...(figure8?.edits ?? []), ['view: server,', '']]),
  });
  const search = testOf(raft, 'B/Search');
  const seed = searchSeeds(search).find((it) => violationOf(search, { seed: it })) ?? 0;
  const { lines = [], violation } =
    explain(raft, search, shortestFailure(search, { seed }, [])) ?? {};
  t.ok(Number(violation?.step) < Number(violationOf(search, { seed })?.step), 'shrunk');
  t.ok(lines.length <= 38 && lines.every((it) => it.length <= 100));
  t.match(lines.join('\n'), /^The rule \(Figure 3, §5\.4/m);
});

test('each check that the twenty mistakes do not need can fail too', async (t) => {
  const cases: readonly (readonly [Edit, name: string, RegExp])[] = [
    [
      ['[...context.log, {', '[...context.log.slice(0, 1), {'],
      'B/BasicAgree',
      /removed or changed its entry 2/,
    ],
    [
      ['index: lastIndex(server())', 'index: 1 + lastIndex(server())'],
      'B/BasicAgree',
      /start\(\) returned index 2/,
    ],
    [['term > server()', 'term !== server()'], 'B/Rejoin', /went back from term/],
    [
      ['if (event.index <= context.lastIncludedIndex)', ''],
      'D/SnapshotBasic',
      /a log of \d+ bytes/,
    ],
    [['heartbeat: 100', 'heartbeat: 20'], 'B/Count', /sent \d+ requests .* the limit is/],
    [
      ['lastIndex(server()), ...getState()', 'lastIndex(server()), ...getState(), term: 99'],
      'B/BasicAgree',
      /returned term 99 from start/,
    ],
    [
      ['snapshot: (index, data) =>', "snapshot: '', hidden: (index, data) =>"],
      'D/SnapshotBasic',
      /A field has that name/,
    ],
  ];
  for (const [edit, name, detail] of cases) {
    const raft = await load({ 'raft.ts': edited(EXAMPLE, [edit]) });
    t.match(violationOf(testOf(raft, name), { seed: 1 })?.detail, detail);
  }
});

test('a story shows the step that causes the failure', async (t) => {
  const cases: readonly (readonly [Edit, name: string, RegExp])[] = [
    [
      ['return server.log;', 'return server.log.slice(0, prevLogIndex + entries.length);'],
      'B/Search',
      /removes entr(y|ies) \d/,
    ],
    [
      ['lastLogTerm > ownTerm', 'lastLogTerm > ownTerm && lastLogIndex >= lastIndex(server)'],
      'B/Rejoin',
      /replies with voteGranted false.* no connected server is the leader/,
    ],
    [
      ["host.readSnapshot() ?? ''", "''"],
      'D/SnapshotInit',
      /erases its snapshot.* The service has no snapshot/,
    ],
  ];
  for (const [edit, name, cause] of cases) {
    const raft = await load({ 'raft.ts': edited(EXAMPLE, [edit]) });
    const lines = explain(raft, testOf(raft, name), { seed: 1 })?.lines;
    t.match(lines?.join(' ').replace(/[ |]+/g, ' '), cause);
  }
});

test("only the search finds the guide's mistake", async (t) => {
  const raft = await load({
    'raft.js': edited(guidedRaft('raft.js'), [['&& !context.votes.includes(event.from)', '']]),
  });
  t.same(failuresOf(raft, /^A/, 0), []);
  const search = testOf(raft, 'A/Search');
  t.ok(searchSeeds(search).some((seed) => violationOf(search, { seed })?.invariant === 'S1'));
});

test('the search finds votes of an older term in the built-in Raft', async (t) => {
  const search = testOf(BUILT_IN_RAFT, 'A/Search');
  t.ok(searchSeeds(search).some((seed) => violationOf(search, { seed, bug: 'old-votes-counted' })));
});

scaledTest('the example and the built-in Raft pass', async (t) => {
  t.same(failuresOf(example, TESTS, SEEDS), []);
  t.same(failuresOf(BUILT_IN_RAFT, /Search/, SEEDS), []);
});

for (const options of [
  { tickMs: 50, heartbeatTicks: 3, noOp: true },
  { preVote: true, noOp: true, hasView: true },
  { tickMs: 10, electionTicks: 15, flushMs: 3, hasView: true },
  { sendsOnlyHeartbeats: true, appliesOnTick: true },
]) {
  scaledTest(`an unusual Raft passes: ${JSON.stringify(options)}`, async (t) => {
    t.same(failuresOf(await load({ 'raft.js': unusualRaft(options) }), TESTS, SEEDS), []);
  });
}
