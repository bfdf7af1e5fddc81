import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { connectDurable, connectStore } from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { ask, Fleet, freePorts, ServerProcess } from '../../store/bootstrap/fleet.js';
import { machines } from '../../store/remote/orders.js';
import { until } from '../../until.js';
import { conclave } from './child.js';
import { conclaveHere, runHere } from './in-process.js';

const NOT_A_PEER_PORT = { code: 'REFUSED', message: /use the --peer-port/ };

test('serve --store: it has admin commands and metrics, and refuses other clients', async (t) => {
  const folder = t.testdir();
  const peerPort = `${await freePorts(1)}`;
  const servers = [`127.0.0.1:${peerPort}`];
  const words = ['--port', '0', '--data', join(folder, 'data'), '--replicas', '1'];
  const ports = ['--peer-port', peerPort, '--health-port', '0'];
  const server = new ServerProcess(['--store', ...words, ...ports]);
  t.teardown(() => server.end('SIGKILL'));
  const port = await server.ready();
  const [, health] = /^ready store=\S+ admin=\S+ health=\D*(\S+)\n$/.exec(server.stdout) ?? [];
  const store = await connectStore({ servers });
  t.teardown(() => store.close());
  await store.clerk().put('k', 'v');
  t.match(await (await fetch(`http://${health}/metrics`)).text(), /remote_clients\S* 1$/m);

  await t.rejects(connectDurable({ servers, machines }), /'kv' store: use connectStore/);
  await t.rejects(connectStore({ servers: [`127.0.0.1:${port}`] }), NOT_A_PEER_PORT);
  t.match(await ask(port, 'GET', 'k'), { message: /accepts no Redis commands/ });

  const admin = (...rest: string[]) => conclaveHere(['admin', '--port', `${port}`, ...rest]);
  t.match(JSON.parse((await admin('status', '--json')).stdout), { groups: [{ leader: /^g1n1/ }] });
  t.match(await admin('backup', join(folder, 'backup')), { stdout: /^wrote / });
  await admin('stop');
  t.equal(await server.ended, 0);
  for (const other of [['--no-http'], ['--durable', '--peer-port', peerPort]]) {
    await t.rejects(
      runHere(['serve', ...words, ...other]),
      /open it with 'conclave serve --store'.* another directory \(--data/,
    );
  }
});

repeatTest(
  'serve --store --memory: it leaves no files, and counts keys and watchers',
  async (t) => {
    const folder = t.testdir();
    let ready = '';
    let stop = (): void => {};
    const line = 'serve --store --memory --port 0 --peer-port 0 --health-port 0 --groups 2 --json';
    const ended = conclave(line.split(' '), {
      cwd: folder,
      env: { TMPDIR: folder, NODE_DISABLE_COMPILE_CACHE: '1' },
      onStdout: (text, kill) => {
        stop = () => kill('SIGTERM');
        ready = text;
      },
    });
    t.teardown(() => stop());
    await until(() => ready !== '');
    const addresses = JSON.parse(ready);
    await using store = await connectStore({ servers: [addresses.store] });
    const clerk = store.clerk();
    for (const key of 'abcde') await clerk.put(key, 'v');
    const watches = ['', '', '{a}'].map((prefix) => clerk.watch({ prefix }));
    for (const watch of watches) await watch.next();
    await watches[0]?.return?.();
    await until(async () => {
      const metrics = await (await fetch(`http://${addresses.health}/metrics`)).text();
      const sumOf = (pattern: RegExp) =>
        [...metrics.matchAll(pattern)].reduce((sum, [, count]) => sum + Number(count), 0);
      const keys = sumOf(/^conclave_keys\S* (\d+)$/gm);
      return keys === 5 && sumOf(/^conclave_watchers\S* (\d+)$/gm) === 2;
    });
    stop();
    t.has(await ended, { code: 0 });
    t.same(readdirSync(folder), []);
  },
);

repeatTest(
  'serve: both ports of a Redis server refuse connectStore without a timeout',
  async (t) => {
    const fleet = await Fleet.of(t, ['a'], '--replicas', '1');
    const port = await fleet.start('a').ready();
    await t.rejects(connectStore({ servers: [`127.0.0.1:${port}`] }), NOT_A_PEER_PORT);
    await t.rejects(connectStore({ servers: [fleet.list] }), {
      code: 'REFUSED',
      message: /'redis' store: use a Redis client/,
    });
  },
);

test('serve --store: flags of the other kinds are refused', async (t) => {
  await t.rejects(runHere(['serve', '--store', '--durable']), /cannot be combined/);
  await t.rejects(runHere(['serve', '--store', '--cluster']), /leave it out with --store/);
  await t.rejects(runHere(['serve', '--store', '--memory', '--join', 'a']), /must keep its data/);
  await t.rejects(runHere(['serve', '--store', '--peer-port', '0']), /needs --memory/);
});
