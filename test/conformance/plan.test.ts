import { test } from 'tap';
import { COURSE } from '../../src/tools/labs/course.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import { LAB_TESTS } from './labs.js';
import { planOf } from './plan-of.js';

const list = (...names: string[]) => planOf(names).tests.map(pathOf);

test('each test is in exactly one lab', async (t) => {
  const paths = COURSE.flatMap(({ id }) => list(id));
  t.same([paths.length, new Set(paths).size], [LAB_TESTS.length, LAB_TESTS.length]);
});

test('a number selects a lab, a part or a test', async (t) => {
  t.same(list('3'), list('raft'));
  t.same(list('3b', '3B'), list('raft/B'));
  t.same(list('4B/Basic'), ['kvraft/2025-B/Basic']);
  t.same(list('2').sort(), list('kvsrv/2025', 'lock').sort());
});

test('a name that go test prints selects its test', async (t) => {
  t.same(list('TestFigure83C', 'TestPersist12C'), list('3C/Figure8', '3C/Persist1'));
  t.same(list('TestBackup'), ['raft/B/Backup']);
});

test('the names of 2020 are accepted or explained', async (t) => {
  t.same(list('2B'), list('3B'));
  t.same(list('2020-2'), list('3'));
  t.same(list('shardmaster'), list('2020-4A'));
  t.match(planOf(['2B']), { notes: [/is lab 3B/] });
  t.match(planOf(['4B']), { notes: [/npm run lab 2020-4B/] });
});

test('a selection that would test nothing is refused', async (t) => {
  t.throws(() => list('3E'), /the labs are 1, 2, 3A/);
  t.throws(() => planOf(['4B', '--bug', 'misspelt']), /has the bug 'misspelt'/);
  t.throws(() => planOf(['1', '--threads']), /supports --threads/);
  t.throws(() => planOf(['MemGet', '--trace', 'file']), /one simulated test/);
});

test('a search follows each whole part of Raft, and --seeds applies to it only by name', async (t) => {
  const searches = (line: string) =>
    planOf(line.split(' ')).searches.map(({ test, seeds }) => `${test.part} ${seeds.length}`);
  t.same(searches('./raft.ts'), ['A 100', 'B 300', 'C 300', 'D 300']);
  t.same(searches('3B --seeds 1..5'), ['B 300']);
  t.same(searches('3B/Search --seeds 1..5'), ['B 5']);
  for (const line of ['3B/Backup', '4A', '3 --no-search', '3 --no-oracle', '3A --threads'])
    t.same(searches(line), [], line);
});

test("options that cannot apply to a user's Raft are refused", async (t) => {
  t.throws(() => planOf(['4B', 'raft.ts']), /only lab 3 runs on your own Raft/);
  t.throws(() => planOf(['3A/ReElection', '--trace', './raft.ts']), /would overwrite/);
  t.throws(() => planOf(['3A', 'a.ts', 'b.js']), /give one Raft/);
  t.throws(
    () => planOf(['3A', 'raft.ts', '--bug', 'elected-by-itself']),
    /only on Conclave's Raft/,
  );
  t.throws(() => planOf(['3A', 'raft.ts', '--threads']), /cannot be combined with a file/);
  t.throws(() => planOf(['3A', 'raft.ts', '--steps']), /one Raft test and one seed/);
});
