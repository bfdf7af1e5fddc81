import { test } from 'tap';
import { COURSE } from '../../src/tools/labs/course.js';
import { LAB_TESTS } from './labs.js';
import { readPlan } from './plan.js';

const list = (...names: string[]) => String(readPlan('lab', ['--list', ...names])).split('\n');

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

test('the names of 2020 are accepted or explained', async (t) => {
  t.same(list('2B'), list('3B'));
  t.same(list('2020-2'), list('3'));
  t.same(list('shardmaster'), list('2020-4A'));
  t.match(readPlan('lab', ['2B']), { notes: [/is lab 3B/] });
  t.match(readPlan('lab', ['4B']), { notes: [/npm run lab 2020-4B/] });
});

test('a selection that would test nothing is refused', async (t) => {
  t.throws(() => list('3E'), /the labs are 1, 2, 3A/);
  t.throws(() => readPlan('lab', ['4B', '--bug', 'misspelt']), /has the bug 'misspelt'/);
  t.throws(() => readPlan('lab', ['1', '--threads']), /supports --threads/);
  t.throws(() => readPlan('lab', ['MemGet', '--trace', 'file']), /one simulated test/);
});
