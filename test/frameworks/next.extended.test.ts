/** Installs the package with pnpm, and uses it with webpack and in `examples/nextjs`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import tap, { type Test, test } from 'tap';
import { packBuild, ROOT, run } from '../installation/forms.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';

const PNPM = 'pnpm@12.31.0';
const WEBPACK = 'webpack@5.114.6';
const EXAMPLE = join(ROOT, 'examples/nextjs');
const NEXT = 'node_modules/next/dist/bin/next';
/** Replies with the state to which the order's timer leads. */
const TIMER_ROUTE = `
  import { orders } from '../../lib/orders.js';
  export async function POST(request) {
    const ref = await (await orders()).create('order', await request.text());
    return new Response((await ref.waitFor((it) => it.status === 'done')).value);
  }`;
/** Uses the other kinds of threads, and the files that are not modules. */
const SERVICES_ROUTE = `
  import { once } from 'node:events';
  import { connect } from 'node:net';
  import { ActorSystem, RaftCluster, startKvServer, startStore, visualize } from 'conclave';
  import { startServer } from 'conclave/redis';
  export async function POST() {
    const store = await startStore({ groups: 1, replicas: 1, memory: true });
    await store.clerk().put('k', 'v');
    await startKvServer();
    await RaftCluster.start({ nodes: 1, memory: true });
    const page = await visualize(await ActorSystem.start());
    const socket = connect((await startServer({ port: 0, replicas: 1, memory: true })).port, '127.0.0.1');
    socket.write('EVAL "return 7" 0\\r\\n');
    await page.close();
    return new Response((await store.clerk().get('k')) + (await once(socket, 'data')));
  }`;

// Outside the repository, so that a missing file cannot be found in its node_modules.
const folder = mkdtempSync(join(tmpdir(), 'conclave-next-'));
const site = join(folder, 'site');
const read = (name: string): string => readFileSync(join(EXAMPLE, name), 'utf8');
const orders = read('lib/orders.js').replace('60000', '100');
tap.teardown(() => rmSync(folder, { recursive: true }));
Object.assign(process.env, { NEXT_TELEMETRY_DISABLED: '1', DATA_DIR: join(folder, 'orders') });

function write(name: string, text: string): void {
  mkdirSync(dirname(join(site, name)), { recursive: true });
  writeFileSync(join(site, name), text);
}

/** Starts a server, and returns a function that posts to it. */
async function serve(t: Test, cwd: string, ...words: string[]) {
  const port = `${await freePorts(1)}`;
  const preload = `--require ${join(folder, 'offline.cjs')}`;
  const env = { ...process.env, NODE_OPTIONS: preload, PORT: port, HOSTNAME: '127.0.0.1' };
  const child = spawn(process.execPath, words, { cwd, env });
  const closed = once(child, 'close');
  t.teardown(() => child.kill() && closed);
  let output = '';
  for (const it of [child.stdout, child.stderr])
    it.on('data', (text) => {
      output += text;
    });
  await until(async () => output.includes('Ready') || child.exitCode !== null);
  return async (path: string, body = ''): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { method: 'POST', body });
    if (!response.ok) throw new Error(output);
    return response.text();
  };
}

test('pnpm add needs no approval of a build script', { timeout: 0 }, async (t) => {
  write('package.json', '{"type":"module"}');
  write('pnpm-workspace.yaml', 'updateNotifier: false');
  // `next dev` would ask the registry for its latest version.
  write('../offline.cjs', "globalThis.fetch = () => Promise.reject(new Error('offline'));");
  write('app/services/route.js', SERVICES_ROUTE);
  write('app/orders/route.js', TIMER_ROUTE);
  write('lib/orders.js', orders);
  for (const name of ['next.config.js', 'app/layout.js', 'app/page.js']) write(name, read(name));
  const registry = (await run(site, 'npm', 'config', 'get', 'registry')).trim();
  const add = (...words: string[]) =>
    run(site, 'npx', '--yes', PNPM, 'add', '--registry', registry, ...words);
  await t.resolves(add(await packBuild(folder)));
  const { conclave: _, ...others } = JSON.parse(read('package.json')).dependencies;
  await add('--ignore-scripts', WEBPACK, ...Object.entries(others).map((it) => it.join('@')));
});

test('a webpack bundle works with the settings that its error names', { timeout: 0 }, async (t) => {
  write(
    'main.js',
    `import { startKvServer } from 'conclave';
    import { startDurable } from 'conclave/durable';
    startKvServer().then((it) => it.close()).then(() => console.log(typeof startDurable));`,
  );
  const runBundle = async (settings: string): Promise<string> => {
    const files = "entry: './main.js', output: { filename: '[name].cjs' }";
    const config = `{ mode: 'none', target: 'node', ${files}, ${settings} }`;
    await run(site, process.execPath, '-e', `require('webpack')(${config}, assert.ifError)`);
    return run(site, process.execPath, 'dist/main.cjs');
  };
  const refusal = await runBundle('').catch(String);
  const advice = /^ConclaveError.* or (externals: .*) with (.*) in webpack/m;
  t.match(refusal, advice);
  t.equal(await runBundle(advice.exec(refusal)?.slice(1).join() ?? ''), 'function\n');
});

test('next dev runs the edited machine on the same data', { timeout: 0 }, async (t) => {
  const post = await serve(t, site, NEXT, 'dev', '--hostname', '127.0.0.1');
  t.equal(await post('orders', 'first'), 'expired');
  const edit = "'cancelled' } }, cancelled: { type: 'final' },";
  write('lib/orders.js', orders.replace("'expired' } },", edit));
  let id = 0;
  await until(async () => (await post('orders', `${id++}`)) === 'cancelled');
  for (const id of 'abcde') t.equal(await post('orders', id), 'cancelled');
  t.equal(await post('orders', 'first'), 'expired');
});

test('a build without serverExternalPackages says to set it', { timeout: 0 }, async (t) => {
  write('next.config.js', 'export default {};');
  await t.rejects(run(site, process.execPath, NEXT, 'build'), /Conclave cannot be bundled/);
});

test('a standalone build runs without its project', { timeout: 0 }, async (t) => {
  write('next.config.js', read('next.config.js').replace('default {', "$& output: 'standalone',"));
  await run(site, process.execPath, NEXT, 'build');
  renameSync(join(site, '.next/standalone'), join(folder, 'image'));
  rmSync(site, { recursive: true });
  const post = await serve(t, join(folder, 'image'), 'server.js');
  t.same([await post('orders', 'first'), await post('orders', 'last')], ['expired', 'cancelled']);
  t.equal(await post('services'), 'v:7\r\n');
});
