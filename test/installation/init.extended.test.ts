/** Creates projects with `conclave init` from each form of installation, and uses them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { until } from '../until.js';
import {
  commitWorkingTree,
  copyInstallation,
  type Installation,
  installGitUrl,
  installTarball,
  ROOT,
  run,
} from './forms.js';

file.setTimeout(0);

const NO_TIMEOUT = { timeout: 0 };
const INSTALL = ['install', '--prefer-offline', '--no-audit', '--no-fund'];
const RUNNERS = ['vitest@4.1.12', 'tap@21.8.0', 'clock-mock@2.0.4'];

const folder = mkdtempSync(join(tmpdir(), 'conclave-init-test-'));
const clone = join(folder, 'clone');
const shop = join(folder, 'my shop');
file.teardown(() => rmSync(folder, { recursive: true }));
await commitWorkingTree(clone);
copyInstallation(clone);

async function create(t: Test, { entry }: Pick<Installation, 'entry'>, project: string) {
  t.match(await run(folder, process.execPath, entry, 'init', project), /\n {2}npm install /);
  await run(project, 'npm', ...INSTALL);
  t.match(await run(project, 'npm', 'test'), /pass 1\n.*fail 0\n/);
}

/** Runs a server until `use` has finished, and stops it as Ctrl-C does. */
async function serving(words: string[], use: (url: string) => Promise<void>): Promise<void> {
  const [program = '', ...rest] = words;
  const env = { ...process.env, NODE_OPTIONS: '', PORT: '0' };
  const child = spawn(program, rest, { cwd: shop, env, detached: true });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (it) => (output += it));
  const urlOf = () => /(http:\/\/127\.0\.0\.1:\d+[^\s"]*?)(\/add|\s)/.exec(output)?.[1];
  try {
    await until(async () => urlOf() !== undefined || child.exitCode !== null);
    if (child.exitCode !== null) throw new Error(output);
    await use(urlOf() as string);
  } finally {
    if (child.exitCode === null) process.kill(-(child.pid as number), 'SIGINT');
    await closed;
  }
}

test('a project from a tarball installs, and passes its test', NO_TIMEOUT, async (t) => {
  await create(t, await installTarball(clone, join(folder, 'tarball')), shop);
});

test('its types are strict, and its server runs before and after tsc', NO_TIMEOUT, async (t) => {
  const stricter = ['--noUncheckedIndexedAccess', '--exactOptionalPropertyTypes'];
  await run(shop, 'npm', 'run', 'check', '--', ...stricter);
  await serving(['npm', 'start'], async (order) => {
    const post = async (path: string) => (await fetch(order + path, { method: 'POST' })).status;
    const statuses = [];
    for (const it of ['/pay', '/add?cents=x', '/add?cents=300', '/pay', '/pay']) {
      statuses.push(await post(it));
    }
    t.same(statuses, [404, 400, 200, 200, 409]);
  });
  await run(shop, 'npx', 'tsc');
  await serving([process.execPath, 'dist/main.js'], async (order) => {
    const read = async () => (await (await fetch(order)).json()) as { state: string };
    await until(async () => (await read()).state === 'paid');
    t.same(await read(), { state: 'paid', id: 'A', total: 300, paid: 300 });
  });
});

test('its system runs as a second entry point of a bundler', NO_TIMEOUT, async (t) => {
  const flags = ['--bundle', '--platform=node', '--format=esm', '--outdir=bundled'];
  const external = ['--external:conclave', '--external:xstate'];
  await run(shop, 'npx', 'esbuild', 'src/main.ts', 'src/shop.ts', ...flags, ...external);
  await serving([process.execPath, 'bundled/main.js'], async (order) => {
    t.equal((await fetch(order)).status, 200);
  });
});

test('its search passes, and finds the bug that a comment suggests', NO_TIMEOUT, async (t) => {
  const output = await run(shop, 'npm', 'run', 'search');
  t.match(output, / 0 failures/);
  t.match(output, /States never reached: none/);
  const path = join(shop, 'src/shop.ts');
  const source = readFileSync(path, 'utf8');
  const [add] = /add: \{ actions.*/.exec(source) ?? [];
  writeFileSync(path, source.replace('charging: {', `charging: { on: { ${add} },`));
  await t.rejects(run(shop, 'npm', 'run', 'search'), { code: 1, stdout: /paid the wrong amount/ });
  writeFileSync(path, source);
});

test('its playground and the installed examples start', NO_TIMEOUT, async (t) => {
  await serving(['npm', 'run', 'play', '--', '--port', '0', '--no-open'], async (page) => {
    t.match(await (await fetch(page)).text(), /<!doctype html>/i);
  });
  const example = 'node_modules/conclave/examples/two-phase-commit.ts';
  const briefly = ['--no-http', '--duration', '1'];
  t.match(await run(shop, 'npx', 'conclave', 'run', example, ...briefly), /coordinator/);
  t.match(await run(shop, 'npx', 'conclave', 'sim', example, '--seed', '1'), / 0 failures/);
});

test('testSystem works with the fake timers and mocks of each runner', NO_TIMEOUT, async (t) => {
  await run(shop, 'npm', ...INSTALL, '--ignore-scripts', ...RUNNERS);
  cpSync(join(ROOT, 'test/fixtures/runners'), join(shop, 'runners'), { recursive: true });
  const commands = [
    'node runners/node.mjs',
    'npx vitest run runners --pool=threads',
    'node runners/tap.mjs',
  ];
  for (const command of commands) {
    // The fake timers are installed after the import of Conclave, or before it.
    for (const order of ['IMPORT=first', 'IMPORT=last']) {
      await t.resolves(run(shop, 'env', order, ...command.split(' ')), `${order} ${command}`);
    }
  }
});

test('init works from a clone, and a failed write leaves no file', NO_TIMEOUT, async (t) => {
  const entry = join(clone, 'dist/src/cli/start.js');
  await create(t, { entry }, join(folder, 'from clone'));
  const blocked = join(folder, 'blocked');
  mkdirSync(blocked);
  writeFileSync(join(blocked, 'vendor'), 'a file');
  const refusal = { code: 1, stderr: /cannot write the project/ };
  await t.rejects(run(blocked, process.execPath, entry, 'init', '.'), refusal);
  t.same(readdirSync(blocked, { recursive: true }).sort(), ['src', 'vendor']);
});

test('init works from a git URL', NO_TIMEOUT, async (t) => {
  await create(t, await installGitUrl(clone, join(folder, 'git')), join(folder, 'from git'));
});
