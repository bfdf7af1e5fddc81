/**
 * Creates projects with `conclave init` from a tarball and from a clone, and uses them. A git URL
 * installs the same files as a tarball, which `smoke.system.test.ts` checks.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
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
import { basename, join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import {
  commitWorkingTree,
  copyInstallation,
  type Installation,
  installTarball,
  ROOT,
  run,
} from './forms.js';

file.setTimeout(0);

const NO_TIMEOUT = { timeout: 0 };
const INSTALL = ['install', '--prefer-offline', '--no-audit', '--no-fund'];
const PNPM = 'pnpm@12.31.0';
const RUNNERS = ['vitest@5.1.2', 'tap@21.8.0', 'clock-mock@2.0.4'];

const folder = mkdtempSync(join(tmpdir(), 'conclave-init-test-'));
const clone = join(folder, 'clone');
const shop = join(folder, 'my shop');
file.teardown(() => rmSync(folder, { recursive: true }));
await commitWorkingTree(clone);
copyInstallation(clone);

async function create(t: Test, { entry }: Pick<Installation, 'entry'>, project: string) {
  t.match(await run(folder, process.execPath, entry, 'init', project), /\n {2}npm install /);
  await run(project, 'npm', ...INSTALL, '--strict-allow-scripts');
  t.match(await run(project, 'npm', 'test'), /pass 1\n.*fail 0\n/);
}

/** Runs a server until `use` has finished, and stops it as Ctrl-C does. */
async function serving(
  words: string[],
  use: (url: string, child: ChildProcess, output: () => string) => Promise<void>,
  port = 0,
): Promise<void> {
  const [program = '', ...rest] = words;
  const env = { ...process.env, NODE_OPTIONS: '', PORT: String(port) };
  const child = spawn(program, rest, { cwd: shop, env, detached: true });
  // The event follows the end of every process that has inherited the output.
  let isClosed = false;
  const closed = once(child, 'close').then(() => (isClosed = true));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (it) => (output += it));
  const urlOf = () => /(http:\/\/127\.0\.0\.1:\d+[^\s"]*?)(\/add|\s)/.exec(output)?.[1];
  try {
    await until(async () => urlOf() !== undefined || isClosed);
    if (isClosed) throw new Error(output);
    await use(urlOf() as string, child, () => output);
  } finally {
    if (!isClosed) process.kill(-(child.pid as number), 'SIGINT');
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
    t.same(await read(), { state: 'paid', total: 300, paid: 300 });
  });
});

test('its server applies a key once, and stops when npm gets SIGTERM', NO_TIMEOUT, async (t) => {
  const add = async (url: string, key: string, cents: number) => {
    const options = { method: 'POST', headers: { 'Idempotency-Key': key } };
    const response = await fetch(`${url}-keyed/add?cents=${cents}`, options);
    return [response.status, ((await response.json()) as { total?: number }).total];
  };
  await serving(['npm', 'start'], async (url, npm) => {
    t.same(await add(url, 'a', 300), [200, 300]);
    t.same(await add(url, 'a', 300), [200, 300]);
    t.same(await add(url, 'a', 500), [400, undefined], 'the key belongs to another event');
    t.same(await add(url, '', 500), [400, undefined], 'the key is empty');
    const closed = once(npm, 'close');
    const exited = once(npm, 'exit');
    // These clients keep their connections busy until the server refuses them.
    const statuses = new Set();
    const call = async () => {
      for (;;) statuses.add((await add(`${url}-busy`, randomUUID(), 1))[0]);
    };
    const calling = Promise.allSettled([call(), call(), call()]);
    await until(() => statuses.size > 0);
    npm.kill('SIGTERM');
    await calling;
    t.same([await exited, [...statuses]], [[0, null], [200]]);
    await t.rejects(fetch(url));
    if (t.passing()) await closed;
  });
  await serving(['npm', 'start'], async (url) => {
    t.same(await add(url, 'a', 300), [200, 300], 'the key survives a restart');
    t.same(await add(url, 'b', 300), [200, 600]);
  });
});

test('its cluster survives the printed kill, and stops on SIGTERM', NO_TIMEOUT, async (t) => {
  let ports = await freePorts(6);
  while (Math.max(...ports) - Math.min(...ports) > 5) ports = await freePorts(6);
  const orderOn = (port: unknown) => `http://127.0.0.1:${port}/orders/A`;
  const use = async (_: string, npm: ChildProcess, output: () => string) => {
    const actives = () => [...output().matchAll(/port (\d+) is active. To kill it: (.*)/g)];
    await until(() => actives().length === 1 && output().split('is running').length === 4);
    const [, port, kill = ''] = actives()[0] ?? [];
    await fetch(`${orderOn(port)}/add?cents=700`, { method: 'POST' });
    await run(shop, 'sh', '-c', kill);
    await until(() => actives().length === 2);
    const order = await (await fetch(orderOn(actives()[1]?.[1]))).json();
    t.same(order, { state: 'open', total: 700, paid: 0 }, 'data/ has another order A');
    const closed = once(npm, 'close');
    npm.kill('SIGTERM');
    t.same(await closed, [0, null]);
  };
  await serving(['npm', 'run', 'cluster'], use, Math.min(...ports) - 1);
});

test('its system runs as a second entry point of a bundler', NO_TIMEOUT, async (t) => {
  const flags = ['--bundle', '--platform=node', '--format=esm', '--outdir=bundled'];
  const external = ['--external:conclave', '--external:xstate'];
  const esbuild = join(ROOT, 'node_modules/.bin/esbuild');
  await run(shop, esbuild, 'src/main.ts', 'src/shop.ts', ...flags, ...external);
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

test('git adds its tarball, pnpm installs it, and npm packs the same', NO_TIMEOUT, async (t) => {
  const project = join(folder, 'monorepo/shop');
  await run(folder, 'git', 'init', 'monorepo');
  writeFileSync(join(folder, 'monorepo/.gitignore'), '*.tgz\nvendor/\n');
  mkdirSync(join(clone, 'examples/bank/data'));
  writeFileSync(join(clone, 'examples/bank/data/log'), 'the output of an example');
  await run(folder, process.execPath, join(clone, 'dist/src/cli/start.js'), 'init', project);
  await run(project, 'git', 'add', '--all');
  const tarball = (await run(project, 'git', 'ls-files', 'vendor')).trim();
  t.match(tarball, /^vendor\/conclave-.*\.tgz$/);

  const registry = (await run(project, 'npm', 'config', 'get', 'registry')).trim();
  const settings = ['--registry', registry, '--config.update-notifier=false'];
  await run(project, 'npx', '--yes', PNPM, 'install', ...settings);
  t.match(await run(project, 'npm', 'test'), /fail 0\n/);

  // The first test has left the tarball of `npm pack` in the clone.
  const filesOf = async (path: string) =>
    (await run(folder, 'tar', 'tzf', path)).split('\n').sort();
  t.same(await filesOf(join(project, tarball)), await filesOf(join(clone, basename(tarball))));
});

test('the documented upgrade replaces a Conclave of the same version', NO_TIMEOUT, async (t) => {
  const guide = readFileSync(join(ROOT, 'docs/start/demo.md'), 'utf8');
  const [commands = 'false'] = /rm vendor\/.*\n.*/.exec(guide) ?? [];
  const { files: _, ...manifest } = JSON.parse(readFileSync(join(clone, 'package.json'), 'utf8'));
  // A manifest and one file stand for the new build, which would take much longer to pack.
  mkdirSync(join(folder, 'conclave'));
  writeFileSync(
    join(folder, 'conclave/package.json'),
    JSON.stringify({ ...manifest, scripts: {} }),
  );
  writeFileSync(join(folder, 'conclave/README.md'), 'upgraded');
  const project = join(folder, 'from clone');
  const settings = ['npm_config_prefer_offline=true', 'npm_config_audit=false'];
  await run(project, 'env', ...settings, 'sh', '-ec', commands);
  const readme = () => readFileSync(join(project, 'node_modules/conclave/README.md'), 'utf8');
  t.equal(readme(), 'upgraded');
  await run(project, 'npm', 'ci', ...INSTALL.slice(1));
  t.equal(readme(), 'upgraded', 'the lock file has the new tarball');
});
