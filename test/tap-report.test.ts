import { test } from 'tap';
import { readReport } from './tap-report.js';

const passing = `TAP version 14
# Subtest: first claim
    ok 1 - one
    ok 2 - two
    1..2
ok 1 - first claim
# Subtest: second claim
    ok 1 - one
    1..1
ok 2 - second claim
1..2
`;

const report = (tap: string, problem = '', stderr = '') =>
  readReport({ name: 'a.test.js', tap, problem, stderr });

test('test report: a test counts once, however many assertions it makes', async (t) => {
  t.same(report(passing), { passed: 2, failed: 0, skipped: [], failures: [] });
});

test('test report: a failing assertion fails its test once, and is reported in full', async (t) => {
  const failing = passing
    .replace('    ok 2 - two', '    not ok 2 - two')
    .replace('ok 1 - first claim', 'not ok 1 - first claim');
  const { passed, failed, failures } = report(failing, 'exit code 1');
  t.same([passed, failed], [1, 1]);
  t.same(
    failures.map(({ name }) => name),
    ['a.test.js > first claim > two'],
  );
});

test('test report: a skipped test is reported, and does not count as passed', async (t) => {
  const skipping = passing.replace('- second claim', '- second claim # SKIP needs redis-server');
  const { passed, failed, skipped } = report(skipping);
  t.same([passed, failed], [1, 0]);
  t.same(skipped, [{ name: 'a.test.js > second claim', reason: 'needs redis-server' }]);
});

test('test report: a file that fails outside its tests is reported by name', async (t) => {
  const { passed, failed, failures } = report(passing, 'killed by SIGSEGV', 'why');
  t.same([passed, failed], [2, 1]);
  t.same(failures, [
    {
      name: 'a.test.js',
      details: { reason: 'killed by SIGSEGV', after: 'second claim', stderr: 'why' },
    },
  ]);
});

test('test report: output that is truncated, empty or without tests is a failure', async (t) => {
  t.equal(report(passing.slice(0, 100)).failed, 1);
  t.equal(report('').failed, 1);
  t.equal(report('TAP version 14\n1..0\n').failed, 1);
  t.equal(report('TAP version 14\nBail out! no memory\n').failed, 1);
});
