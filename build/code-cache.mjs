/**
 * Records the V8 code cache of each bundle (`src/platform/compiled.cts`) by running stores for a few seconds.
 * `npm ci` runs this script after the build. If the stores cannot run, no cache is written.
 *
 * A cache is valid only for the build of Node.js that recorded it, so the package does not ship it.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const BUNDLES = fileURLToPath(new URL('../dist/bundles/', import.meta.url));
const MAIN = fileURLToPath(new URL('../dist/src/cli/main.js', import.meta.url));
const LIBRARY = new URL('../dist/src/index.js', import.meta.url).href;
/** After this long a store is serving, and its threads have run their startup code. */
const RUN_MS = 2_000;
const WAIT_MS_MAX = 60_000;

const names = readdirSync(BUNDLES)
  .filter((name) => name.endsWith('.code.cjs'))
  .map((name) => name.slice(0, -'.code.cjs'.length));

/** A temporary entry point that runs the bundle like `src/platform/compiled.cts`, then writes its cache. */
const recorder = (name) => `
  const { readFileSync, renameSync, writeFileSync } = require('node:fs');
  const { Script } = require('node:vm');
  const { encodeCache, wrapped } = require('../src/platform/compiled.cjs');
  const file = __dirname + '/${name}';
  const code = file + '.code.cjs';
  const script = new Script(wrapped(readFileSync(code, 'latin1')), { filename: code });
  script.runInThisContext()(exports, require, module, code, __dirname);
  setTimeout(() => {
    const part = [file, process.pid, require('node:worker_threads').threadId, 'part'].join('.');
    writeFileSync(part, encodeCache(readFileSync(code), script.createCachedData()));
    try {
      renameSync(part, file + '.new');
    } catch {
      // Windows refuses while another thread puts its own there, which is as good.
    }
  }, ${RUN_MS}).unref();
`;

const STORES = `
  const { startStore } = await import('${LIBRARY}');
  const { RaftCluster } = await import('${new URL('raft/index.js', LIBRARY).href}');
  const raft = await RaftCluster.start({ nodes: 3 });
  await raft.submit('command');
  for (const layout of [{}, { groups: 1 }]) {
    const store = await startStore({ memory: true, replicas: 3, ...layout });
    await store.clerk().put('key', 'value');
    await new Promise((resolve) => setTimeout(resolve, ${2 * RUN_MS}));
    await store.close();
  }
  await raft.close();
`;

async function runStores() {
  const words = ['serve', '--memory', '--port', '0', '--http-port', '0'];
  const server = spawn(process.execPath, [MAIN, ...words], { stdio: 'ignore' });
  const stores = ['--input-type=module', '--eval', STORES];
  await once(spawn(process.execPath, stores, { stdio: 'ignore' }), 'exit');
  const endMs = performance.now() + WAIT_MS_MAX;
  const isKept = (name) => existsSync(`${BUNDLES}${name}.new`);
  while (!names.every(isKept) && server.exitCode === null && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  if (server.exitCode !== null) return;
  server.kill('SIGTERM');
  await once(server, 'exit');
}

const runners = new Map(names.map((name) => [name, readFileSync(`${BUNDLES}${name}.cjs`, 'utf8')]));
for (const name of names) rmSync(`${BUNDLES}${name}.cache`, { force: true });
try {
  for (const name of names) writeFileSync(`${BUNDLES}${name}.cjs`, recorder(name));
  await runStores();
} finally {
  for (const [name, runner] of runners) writeFileSync(`${BUNDLES}${name}.cjs`, runner);
}
for (const name of names) {
  const file = `${BUNDLES}${name}`;
  if (existsSync(`${file}.new`)) renameSync(`${file}.new`, `${file}.cache`);
}
for (const name of readdirSync(BUNDLES)) {
  if (name.endsWith('.part')) rmSync(BUNDLES + name);
}
