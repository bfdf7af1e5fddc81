/** What the command learns from a student's folder. These tests need no Go. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { readCourseFolder } from '../../../../src/tools/cli/lab/go/course-folder.js';
import { planOf } from '../../../conformance/plan-of.js';
import { conclaveHere } from '../../cli/in-process.js';
import { COURSE, courseOf, type Year } from './course.js';

test("the tester's files decide how the service behaves", async (t) => {
  const root = t.testdir();
  const traitsOf = (year: Year): string => {
    const { tests, ...traits } = readCourseFolder(courseOf(year, join(root, `${year}`))).tester;
    return [
      tests.length,
      ...Object.entries(traits).flatMap(([name, it]) => (it ? name : [])),
    ].join();
  };
  t.equal(traitsOf(2020), '21,readsDuringMake,checksTypes');
  t.equal(traitsOf(2021), '30,asksBeforeInstall,checksTypes');
  t.equal(traitsOf(2022), '30,asksBeforeInstall,checksOrder,checksTypes');
  t.equal(traitsOf(2024), '30,checksOrder,checksTypes');
  t.equal(traitsOf(2025), '30,checksOrder,expectsReplay,checksTypes');
});

test("a student's own helper that imports testing is part of the solution", async (t) => {
  const folder = courseOf(2024, t.testdir());
  writeFileSync(join(folder, 'util.go'), 'package raft\n\nimport "testing"\n');
  const { path, solution } = readCourseFolder(folder);
  t.ok(solution.has(join(path, 'util.go')));
});

test('only the tests that the folder has are planned', async (t) => {
  const folder = courseOf(2025, t.testdir());
  const names = ['TestPersist13C', 'For2023TestLeaderFailure3B', 'TestSnapshotInit3D'];
  const functions = names.map((it) => `func ${it}(t *testing.T) {}\n`).join('');
  writeFileSync(join(folder, 'raft_test.go'), `${functions}/*\nfunc TestBackup3B(t) {}\n*/`);
  for (const path of [folder, join(folder, 'raft.go')]) {
    const { stdout } = await conclaveHere(['lab', '3', path, '--list']);
    t.equal(stdout, 'raft/C/Persist1\nraft/D/SnapshotInitUnreliable\n');
  }
  t.match(planOf(['3D/SnapshotInit', folder]), {
    tests: [{ name: 'SnapshotInitUnreliable' }],
    notes: [],
  });
  t.match(await conclaveHere(['lab', '3B', folder]), { code: 2, stderr: /has no test of 3B/ });
});

test('a folder does not hide the lab of the same name', async (t) => {
  const cwd = t.testdir({ 3: { 'a.go': '' }, '3A': { 'a.go': '' } });
  courseOf(2020, cwd);
  const countOf = (...words: string[]): number => planOf(words).tests.length;
  const before = process.cwd();
  process.chdir(cwd);
  try {
    t.same([countOf('3A', './raft'), countOf('3', 'raft'), countOf('3')], [3, 21, 30]);
  } finally {
    process.chdir(before);
  }
});

test('a wrong path gets advice', async (t) => {
  const errorOf = async (path: string) => (await conclaveHere(['lab', '3', path])).stderr;
  t.match(await errorOf(join(COURSE, 'labrpc')), /name the folder of your raft\.go/);
  for (const path of [COURSE, join(COURSE, 'missing')])
    t.match(await errorOf(path), /^error: there is no Raft at .* raft\.go, such as .*raft1/);
  t.match(await errorOf(join(COURSE, 'raft/missing.go')), /there is no file .*missing\.go/);
});

test('without Go, the command says how to get it', async (t) => {
  const { PATH } = process.env;
  t.teardown(() => Object.assign(process.env, { PATH }));
  process.env['PATH'] = t.testdir();
  t.match(await conclaveHere(['lab', '3', join(COURSE, 'raft')]), {
    code: 1,
    stderr: /no `go` on the PATH\. Install Go from https:\/\/go\.dev\/dl/,
  });
});
