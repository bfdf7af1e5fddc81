import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import {
  causeOf,
  pendingElements,
  requireSlurm,
  scriptOf,
} from '../../../src/services/mapreduce/external/slurm.js';

const inShell = { skip: process.platform === 'win32' && 'needs the /bin/sh of a node of Slurm' };

test("slurm: a task's script reports the node and its missing requirements", inShell, (t) => {
  const folder = t.testdir({ bin: {} });
  const program = (name: string, text: string): string => {
    writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    return join(folder, name);
  };
  const run = (node: string, main: string) => {
    const about = { argumentsOf: () => ["it's"], countOf: () => 2001 };
    const script = scriptOf(about, 'map', { node, main });
    const env = { PATH: join(folder, 'bin'), SLURMD_NODENAME: 'n7', SLURM_ARRAY_TASK_ID: '1' };
    return spawnSync('/bin/sh', ['-c', script], { env, encoding: 'utf8' });
  };
  const cases: [string, string, RegExp][] = [
    ['/no/node', '/bin/sh', /^error: node n7 has no Node.js: .*\/no\/node/m],
    [program('old', 'echo v24.9.0'), '/bin/sh', /^error: node n7 needs Node.js 26, .* v24/m],
    [program('bad', 'echo no GLIBC >&2; exit 1'), '/bin/sh', /^error: node n7 cannot .*GLIBC/m],
    ['/bin/echo', '/no/main.js', /^error: node n7 does not see \/no\/main.js$/m],
  ];
  for (const [node, main, error] of cases) t.match(run(node, main), { status: 1, stdout: error });
  const ran = run('/bin/echo', '/bin/sh').stdout.match(/(?<=it's )--number \d+/g);
  t.same(ran, ['--number 1', '--number 1001'], 'each process has its share of many tasks');
  t.end();
});

test('slurm: a job array includes only processes that have work', async (t) => {
  t.equal(pendingElements(2500, new Set()), '0-999');
  t.equal(pendingElements(6, new Set([0, 4])), '1-3,5');
  t.equal(pendingElements(1002, new Set([0, 1, 1001])), '0,2-999');
  t.equal(pendingElements(1, new Set([0])), '');
});

test('slurm: missing Slurm commands are reported', async (t) => {
  const { PATH } = process.env;
  t.teardown(() => {
    process.env['PATH'] = PATH;
  });
  process.env['PATH'] = '/nowhere';
  const message = /^sbatch was not found/;
  await t.rejects(requireSlurm(), { code: 'USAGE', message });
});

test('slurm: a process without a result is explained by Slurm, or else by its log', (t) => {
  const stopped = 'node: n7\nerror: node n7: stopped by SIGTERM\n';
  const cases: [string | undefined, string | undefined, RegExp, boolean][] = [
    ['TIMEOUT', stopped, /^map task 3 was ended by Slurm on n7: TIMEOUT$/, true],
    ['FAILED', stopped, /^node n7: stopped by SIGTERM$/, true],
    [undefined, stopped, /^node n7: stopped by SIGTERM$/, true],
    ['FAILED', 'node: n7\nerror: printed by the app\nKilled\n', /on n7: Killed$/, true],
    ['FAILED', 'node: n7\nError: no package\n  at x\n', /on n7: Error: no package$/, true],
    ['FAILED', '', /on n7: .*quota/, true],
    ['FAILED', undefined, /on n7: NonZeroExitCode$/, false],
    ['COMPLETED', 'node: n7\nerror: printed by the app\n', /on n7, .* no result/, false],
    [undefined, 'node: n7\n', /on n7, .* no result/, false],
  ];
  const about = { element: 3, isOver: true, reason: 'NonZeroExitCode', node: 'n7' };
  for (const [name, log, message, isCertain] of cases) {
    const state = name === undefined ? undefined : { ...about, state: name };
    t.match(causeOf({ task: 'map task 3', directory: '/job', state, log }), { message, isCertain });
  }
  t.end();
});
