/**
 * Records the V8 code cache of each bundle (`src/platform/compiled.cts`) by running stores for a few
 * seconds. The stores change their leaders, so that a first failover does not wait for the compiler.
 * `npm ci` runs this script after the build. If the stores cannot run, no cache is written.
 *
 * A cache is valid only for the build of Node.js that recorded it, so the package does not ship it.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const BUNDLES = fileURLToPath(new URL('../dist/bundles/', import.meta.url));
const MAIN = fileURLToPath(new URL('../dist/src/cli/main.js', import.meta.url));
const LIBRARY = new URL('../dist/src/index.js', import.meta.url).href;
/** After this long a store is serving, and its threads have run their startup code. */
const RUN_MS = 3_000;
const WAIT_MS_MAX = 20_000;

const names = fs
  .readdirSync(BUNDLES)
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
    const own = [file, process.pid, require('node:worker_threads').threadId].join('.');
    writeFileSync(own + '.part', encodeCache(readFileSync(code), script.createCachedData()));
    renameSync(own + '.part', own + '.new');
  }, ${RUN_MS}).unref();
`;

const STORES = `
  const { RaftCluster, startDurable, startStore } = await import('${LIBRARY}');
  const { createMachine } = await import('xstate');
  const raft = await RaftCluster.start({ nodes: 3 });
  await raft.submit('command');
  const started = [raft];
  for (const layout of [{}, { groups: 1 }]) {
    const options = { memory: true, replicas: 3, ...layout };
    const store = await startStore(options);
    await store.clerk().put('key', 'value');
    await store.kill(store.leader());
    await store.clerk().put('key', 'value');
    const durable = await startDurable({ ...options, machines: { empty: createMachine({}) } });
    await durable.create('empty', 'id');
    started.push(store, durable);
  }
  await new Promise((resolve) => setTimeout(resolve, ${RUN_MS + 500}));
  await Promise.all(started.map((it) => it.close()));
`;

/** Every replica of the server handles requests both as a follower and as the leader. */
const COMMANDS = ['g1n1', 'g1n2', 'g1n3', 'g1n1'].flatMap((node) => [
  `CONCLAVE.ADMIN transfer 1 ${node}`,
  'SET key value',
  'GET key',
]);

/** Returns the files that a bundle's threads have written, the largest first. */
function recordingsOf(name) {
  const files = fs.readdirSync(BUNDLES).filter((it) => it.startsWith(`${name}.`));
  const paths = files.filter((it) => it.endsWith('.new')).map((it) => BUNDLES + it);
  return paths.sort((a, b) => fs.statSync(b).size - fs.statSync(a).size);
}

async function runServer(data, signal) {
  const words = ['serve', '--data', data, '--port', '0', '--http-port', '0'];
  const server = spawn(process.execPath, [MAIN, ...words], { stdio: ['ignore', 'pipe', 'ignore'] });
  const exited = once(server, 'exit');
  try {
    let output = '';
    let port;
    while (port === undefined) {
      output += await once(server.stdout, 'data', { signal });
      port = /resp=\S*:(\d+)\s/.exec(output)?.[1];
    }
    const socket = connect(Number(port), '127.0.0.1').on('error', () => {});
    for (const command of COMMANDS) {
      socket.write(`${command}\r\n`);
      await once(socket, 'data', { signal });
    }
    socket.destroy();
    await sleep(RUN_MS, undefined, { signal });
  } catch {
    // The cache is optional. The threads that ran have recorded theirs.
  }
  server.kill('SIGKILL');
  await exited;
}

async function runStores() {
  const data = fs.mkdtempSync(join(tmpdir(), 'conclave-cache-'));
  await runServer(data, AbortSignal.timeout(WAIT_MS_MAX));
  fs.rmSync(data, { recursive: true, force: true, maxRetries: 5 });
  const stores = ['--input-type=module', '--eval', STORES];
  const options = { stdio: 'ignore', cwd: BUNDLES, timeout: 3 * WAIT_MS_MAX };
  await once(spawn(process.execPath, stores, options), 'exit');
}

const entryOf = (name) => `${BUNDLES}${name}.cjs`;
const runners = new Map(names.map((name) => [name, fs.readFileSync(entryOf(name), 'utf8')]));
for (const name of names) fs.rmSync(`${BUNDLES}${name}.cache`, { force: true });
try {
  for (const name of names) fs.writeFileSync(entryOf(name), recorder(name));
  await runStores();
} finally {
  for (const [name, runner] of runners) fs.writeFileSync(entryOf(name), runner);
}
for (const name of names) {
  const [largest] = recordingsOf(name);
  if (largest !== undefined) fs.renameSync(largest, `${BUNDLES}${name}.cache`);
}
for (const name of fs.readdirSync(BUNDLES)) {
  if (/\.(part|new)$/.test(name)) fs.rmSync(BUNDLES + name);
}
