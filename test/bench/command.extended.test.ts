import { readdirSync } from 'node:fs';
import { t as file, test } from 'tap';
import { LoadGenerator, Measurement } from '../../bench/load/generator.js';
import { startCluster, startEtcd } from '../../bench/systems/deployments.js';
import { isInstalled } from '../../bench/systems/installed.js';
import { Sandbox } from '../../bench/systems/sandbox.js';
import { conclave } from '../tools/cli/child.js';
import { processesIn, serversIn } from './processes.js';

file.setTimeout(300_000);

const skip =
  !(isInstalled('etcd') && isInstalled('redis-server')) &&
  'needs the Debian packages etcd-server and redis-server';

test('bench: Ctrl-C leaves no process and no data', async (t) => {
  const directory = t.testdir();
  let running: string[] = [];
  const words = ['bench', 'throughput', '--quick', '--runs', '1000', '--verbose'];
  const { code } = await conclave([...words, '--option', 'details=0'], {
    env: { TMPDIR: directory },
    onStderr: (text, kill) => {
      if (running.length > 0 || !text.includes('warm-up')) return;
      running = serversIn(directory);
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

test('bench: with --latency, a write takes a round trip in both systems', { skip }, async (t) => {
  for (const start of [startCluster, startEtcd]) {
    await Sandbox.run(new AbortController().signal, async (sandbox) => {
      const { ports, connect, ready } = await start(sandbox, { replicas: 2, latencyMs: 40 });
      const port = ports[await ready()] as number;
      const settings = { name: '', open: () => connect(port), keys: 1, sizeBytes: 2, seed: 1 };
      const results = new Measurement();
      const limit = { ms: Infinity, operations: 5 };
      await new LoadGenerator(settings).run({ isWrite: true, clients: 1 }, limit, results);
      t.ok((results.latencyMs(0.5) ?? 0) >= 80, start.name);
    });
  }
});
