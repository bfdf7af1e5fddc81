/** Ctrl-C in a terminal signals the benchmark and all of its servers at once. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { t as file, test } from 'tap';
import { BENCHMARKS } from '../../bench/registry.js';
import { MAIN } from '../tools/cli/child.js';
import { until } from '../until.js';
import { processesIn } from './processes.js';

file.setTimeout(1_800_000);

for (const { name } of BENCHMARKS) {
  test(`bench ${name}: Ctrl-C leaves no process and no directory`, async (t) => {
    const directory = t.testdir();
    // These runs would take hours, so a benchmark that ignores the signal fails by its timeout.
    const child = spawn(process.execPath, [MAIN, 'bench', name, '--verbose', '--runs', '1000'], {
      cwd: directory,
      env: { ...process.env, TMPDIR: directory },
      stdio: ['ignore', 'ignore', 'pipe'],
      detached: true,
    });
    const exited = once(child, 'exit');
    const signal = (name: NodeJS.Signals) => process.kill(-(child.pid as number), name);
    t.teardown(() => void (child.exitCode === null && signal('SIGKILL')));
    let stderr = '';
    child.stderr.on('data', (text) => {
      stderr += text;
    });
    // A benchmark without a directory or a server is interrupted after its first step.
    const stepsOf = () => stderr.split(`${name}: `).length - 1;
    const isBusy = () => processesIn(directory).length > 0 || stepsOf() > 1;
    await until(() => isBusy() || readdirSync(directory).length > 0 || child.exitCode !== null);
    signal('SIGINT');
    t.same(await exited, [130, null], stderr);
    t.same([readdirSync(directory), processesIn(directory)], [[], []]);
  });
}
