/** Runs each project of `examples/` with its documented command, in a copy of the working tree. */
// Own process: it passes ports to the examples in its environment.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { freePorts } from '../store/bootstrap/fleet.js';
import { inChromium, openBrowser } from '../tools/viz/chromium.js';
import { until } from '../until.js';
import { commitWorkingTree, copyInstallation, run } from './forms.js';

file.setTimeout(0);

const folder = mkdtempSync(join(tmpdir(), 'conclave-examples-'));
const clone = join(folder, 'clone');
file.teardown(() => rmSync(folder, { recursive: true }));
await commitWorkingTree(clone);
// This replaces `npm ci`, which `smoke.system.test.ts` covers.
copyInstallation(clone);
// An earlier run has left these files.
mkdirSync(join(clone, 'examples/mapreduce/out'));
for (const name of ['out/mr-out-0', 'conclave.tgz']) {
  writeFileSync(join(clone, 'examples/mapreduce', name), 'stale');
}

const [port, storePort, ...peerPorts] = await freePorts(5);
Object.assign(process.env, {
  NEXT_TELEMETRY_DISABLED: '1',
  PORT: port,
  PEER_PORT: storePort,
  PEERS: peerPorts.map((it) => `127.0.0.1:${it}`).join(),
});

const COMMAND = ['run', '--silent', 'example'];
const example = (name: string): Promise<string> => run(clone, 'npm', ...COMMAND, name);

test('an unknown name is refused with the list of examples', { timeout: 0 }, async (t) => {
  const stderr =
    'example bank | leader-election | mapreduce | nextjs | order-service | service-discovery\n';
  await t.rejects(example('deploy'), { code: 2, stderr });
});

test('order-service finishes a payment after a crash', { timeout: 0 }, async (t) => {
  const states = '{"unpaid":0,"paying":0,"paid":0,"shipped":1,"cancelled":0}';
  t.equal(
    await example('order-service'),
    `PUT /orders/42?cents=1999 200 {"state":"unpaid","cents":1999}
PUT /orders/43?cents=free 400 {"error":"cents must be 1 or more"}
POST /orders/42/pay 200 {"state":"paying","cents":1999}
kill -9, and restart
GET /orders/42?until=paid 200 {"state":"paid","cents":1999}
POST /orders/42/ship 200 {"state":"shipped","cents":1999}
POST /orders/43/pay 404 {"error":"the instance order/43 does not exist; create it first"}
GET /orders 200 {"total":1,"failed":0,"suspended":0,"retrying":0,"retryingPromise":0,"waiting":0,"states":${states}}
charges: [{"order":"42","cents":1999}]
`,
  );
});

test('leader-election elects another process, with a higher token', { timeout: 0 }, async (t) => {
  const output = await example('leader-election');
  const terms = /(\d) leads with token (\d+)\n.*kill -9.*(\d) leads with token (\d+)\n$/s;
  const [, first, firstToken, second, secondToken] = terms.exec(output) ?? [];
  t.not(second, first, output);
  t.ok(Number(secondToken) > Number(firstToken));
});

test('service-discovery follows a change and a crash', { timeout: 0 }, async (t) => {
  const output = await example('service-discovery');
  t.same(output.match(/\w+ from web-\d/g), [
    'Hello from web-1',
    'Hello from web-2',
    'Hola from web-1',
    'Hola from web-2',
    'Hola from web-2',
  ]);
  t.match(output, / pass 3\b/, 'its own tests pass');
});

test('mapreduce summarizes the logs', { timeout: 0 }, async (t) => {
  const summary = `GET /orders/:id requests=5 median=3ms max=11ms
POST /orders/:id/pay requests=3 median=310ms max=1200ms
PUT /orders/:id requests=3 median=9ms max=14ms
`;
  t.equal(await example('mapreduce'), summary);
});

test('bank passes its simulation, and a copy with a bug fails', { timeout: 0 }, async (t) => {
  t.match(
    await example('bank'),
    /ann has 700, bob has 300\n.*less than 301 cents\n.*3 seeds, 0 failures/s,
  );
  const copy = join(folder, 'my-bank');
  renameSync(join(clone, 'examples/bank'), copy);
  await run(copy, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund');
  const source = join(copy, 'bank.js');
  writeFileSync(source, readFileSync(source, 'utf8').replace(/.*has less than.*/, ''));
  await t.rejects(run(copy, 'npm', 'test'), { code: 1, stdout: /is overdrawn/ });
});

test('nextjs shares orders between its page and its route', {
  ...inChromium,
  timeout: 0,
}, async (t) => {
  const env = { ...process.env, NODE_OPTIONS: '' };
  const child = spawn('npm', [...COMMAND, 'nextjs'], { cwd: clone, env, detached: true });
  const closed = once(child, 'close');
  t.teardown(async () => {
    // Like Ctrl-C, this signals the whole process group.
    if (child.exitCode === null) process.kill(-(child.pid as number), 'SIGINT');
    await closed;
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  await until(async () => output.includes('Ready') || child.exitCode !== null);
  t.equal(child.exitCode, null, output);

  const origin = `http://127.0.0.1:${port}`;
  const put = async () => (await fetch(`${origin}/orders/42`, { method: 'PUT' })).json();
  const page = await (await openBrowser(t)).newPage();
  page.setDefaultTimeout(200_000);
  t.same(await put(), { id: '42', state: 'unpaid' });
  await page.goto(origin);
  await page.getByRole('button', { name: 'Pay' }).click();
  await page.getByText('42 paid').waitFor();
  t.same(await put(), { id: '42', state: 'paid' });
  await page.getByRole('button', { name: 'New order' }).click();
  await page.getByText('unpaid', { exact: true }).waitFor();
});

test('the files that the examples write are neither tracked nor packed', {
  timeout: 0,
}, async (t) => {
  t.equal(await run(clone, 'git', 'ls-files', '--others', '--exclude-standard'), '');
  const packed = await run(clone, 'tar', 'tzf', 'examples/nextjs/conclave.tgz', 'package/examples');
  t.notMatch(packed, /node_modules|\.tgz|\/out\//);
});
