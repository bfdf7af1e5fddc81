/** Ctrl-C in a terminal signals every process of the command's group. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file } from 'tap';
import { removeLeftovers } from '../../bench/framework/leftovers.js';
import { BENCHMARKS } from '../../bench/registry.js';
import { firstOrRest, HAS_REPEATS, scaledTest, test } from '../repeats.js';
import { rotation } from '../rotation.js';
import { MAIN } from '../tools/cli/child.js';
import { until } from '../until.js';
import { processesIn, serversIn } from './processes.js';

file.setTimeout(0);

/** One starts servers, and the other writes to the working directory. */
const ALWAYS = ['restart', 'mapreduce'];

const OTHERS = BENCHMARKS.map((it) => it.name).filter((it) => !ALWAYS.includes(it));
const isInTurn = HAS_REPEATS ? rotation(file, 4) : () => false;
const CASES = [
  ...firstOrRest(ALWAYS).map((name) => [name, 'SIGINT'] as const),
  ...OTHERS.filter((_, at) => isInTurn(at)).map((name) => [name, 'SIGINT'] as const),
  ...(HAS_REPEATS ? [['restart', 'SIGKILL'] as const] : []),
];

for (const [name, signal] of CASES) {
  scaledTest(`bench ${name}: ${signal} leaves no process and no directory`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'interrupt-'));
    t.teardown(() => rmSync(directory, { recursive: true }));
    const words = ['bench', name, '--verbose', '--quick', '--runs', '1000'];
    const child = spawn(process.execPath, [MAIN, ...words], {
      cwd: directory,
      env: { ...process.env, TMPDIR: directory },
      stdio: ['ignore', 'ignore', 'pipe'],
      detached: true,
    });
    t.teardown(() => void child.kill('SIGINT'));
    const exited = once(child, 'exit');
    let stderr = '';
    child.stderr.on('data', (text) => {
      stderr += text;
    });
    const hasServer = () => serversIn(directory).length > 0;
    const hasLocalDirectory = () => readdirSync(directory).length > 1;
    const hasThreeSteps = () => stderr.split(`${name}: `).length > 3;
    await until(() => hasServer() || hasLocalDirectory() || hasThreeSteps());
    process.kill(-(child.pid as number), signal);
    t.same(await exited, signal === 'SIGINT' ? [130, null] : [null, signal], stderr);
    // Without its supervisor, the benchmark cleans up by itself.
    if (signal === 'SIGKILL') await until(() => readdirSync(directory).length === 0);
    t.same(readdirSync(directory), []);
    await until(() => processesIn(directory).length === 0);
  });
}

test('bench: the cleanup kills its processes outside the group, and no others', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'interrupt-'));
  const env = { ...process.env, TMPDIR: directory };
  const child = spawn('sleep', ['1000'], { env, detached: true });
  const other = spawn('sleep', ['1000'], { env: { ...process.env, OLDPWD: directory } });
  await Promise.all([child, other].map((it) => once(it, 'spawn')));
  removeLeftovers(directory);
  other.kill('SIGTERM');
  await Promise.all([child, other].map((it) => once(it, 'exit')));
  t.same([child.signalCode, other.signalCode], ['SIGKILL', 'SIGTERM']);
});
