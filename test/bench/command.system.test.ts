import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { LoadGenerator, Measurement } from '../../bench/load/generator.js';
import { startEtcd } from '../../bench/systems/deployments.js';
import { isInstalled } from '../../bench/systems/installed.js';
import { Sandbox } from '../../bench/systems/sandbox.js';
import { conclave } from '../cli/child.js';

file.setTimeout(300_000);

const skip =
  !(isInstalled('etcd') && isInstalled('redis-server')) &&
  'needs the Debian packages etcd-server and redis-server';

/** Returns the command lines of all processes that mention the directory. */
function processesIn(directory: string): string[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const line = /^\d+$/.test(pid) ? readFileSync(`/proc/${pid}/cmdline`, 'utf8') : '';
      return line.includes(directory) ? [line] : [];
    } catch {
      return [];
    }
  });
}

test('bench --overview: three answers on one screen, and a report', { skip }, async (t) => {
  const directory = t.testdir();
  const options = { cwd: directory, env: { TMPDIR: directory } };
  const { code, stdout, stderr } = await conclave(
    ['bench', '--overview', '--duration', '1', '--option', 'warm-up=0'],
    options,
  );
  t.equal(code, 0, stderr);
  const lines = (stdout + stderr).trimEnd().split('\n');
  t.ok(lines.length <= 40 && lines.every(({ length }) => length <= 100), stdout);
  t.match(stdout, /Conclave .* etcd .* Redis/);
  for (const load of ['write', 'read']) {
    for (const clients of [1, 50, 256]) {
      t.match(stdout, new RegExp(`^${load}, ${clients} client.*×.*×$`, 'm'));
    }
  }
  t.match(stdout, /^serve, leader killed +\d/m);
  t.match(stdout, /^paper setup, 150–300 ms +\d.* 171 +181 +415 +603$/m);
  t.match(stdout, /^process killed \(SIGKILL\) +\d.*×$/m);
  t.notMatch(stdout, /MISSED|NaN|undefined/);
  t.match(stdout, /bench-report\.html\n$/);
  const report = readFileSync(join(directory, 'bench-report.html'), 'utf8');
  for (const title of [
    'Election time',
    'leader is killed',
    'by replicas',
    'by groups',
    'by value',
  ]) {
    t.match(report.slice(0, report.indexOf('<table')), title);
  }
  t.same([readdirSync(directory), processesIn(directory)], [['bench-report.html'], []]);
});

test('bench: Ctrl-C leaves no process and no data', async (t) => {
  const directory = t.testdir();
  let running: string[] = [];
  const { code } = await conclave(['bench', 'throughput', '--verbose', '--option', 'details=0'], {
    env: { TMPDIR: directory },
    onStderr: (text, kill) => {
      if (running.length > 0 || !text.includes('warm-up')) return;
      running = processesIn(directory);
      kill('SIGINT');
    },
  });
  t.equal(running.length, 1, 'the server was running');
  t.same([code, readdirSync(directory), processesIn(directory)], [130, [], []]);
});

test('bench: etcd stores what the gRPC client sends, and its errors count', { skip }, async (t) => {
  await Sandbox.run(new AbortController().signal, async (sandbox) => {
    const { ports, connect } = await startEtcd(sandbox, { replicas: 1 });
    const port = ports[0] as number;
    const settings = { name: 'etcd', open: () => connect(port), keys: 1, seed: 1 };
    // These values are larger than HTTP/2's initial flow control window.
    const generator = new LoadGenerator({ ...settings, sizeBytes: 200_000 });
    const results = new Measurement();
    for (const load of [{ isWrite: true }, { isWrite: false, rate: 500 }]) {
      await generator.run({ ...load, clients: 2 }, { ms: Infinity, operations: 10 }, results);
    }
    t.same([typeof results.latencyMs(0.5), results.latencyMs(0.99)], ['number', undefined]);
    const request = { method: 'POST', body: JSON.stringify({ key: btoa('key:000000000000') }) };
    const reply = await fetch(`http://127.0.0.1:${port}/v3/kv/range`, request);
    const { kvs } = (await reply.json()) as { kvs: [{ value: string; version: string }] };
    t.ok(atob(kvs[0].value) === 'x'.repeat(200_000));
    t.equal(kvs[0].version, '12', 'ten writes, and one to open each connection');
    const oversized = new LoadGenerator({ ...settings, sizeBytes: 1_800_000 });
    await t.rejects(oversized.run({ isWrite: true, clients: 1 }, { ms: 1 }), /rejected/);
  });
});
