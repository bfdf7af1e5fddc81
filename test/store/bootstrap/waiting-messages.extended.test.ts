/** A server or a command that waits says what it waits for, and advises nothing drastic. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { t as file, test } from 'tap';
import { MAIN } from '../../tools/cli/child.js';
import { blockLayout } from './block-layout.js';
import { Fleet, freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

test('waiting: a server whose peers still dial its old address advises no recovery', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  await fleet.get('c').end('SIGTERM');
  // As after the replacement of a pod, the server's address leads to the old process.
  const [peerPort] = await freePorts(1);
  const address = ['--advertise', `127.0.0.1:${fleet.peerPorts.get('c')}`];
  const identity = ['--join', fleet.list, '--name', 'c', '--peer-port', `${peerPort}`, ...address];
  const c = new ServerProcess([
    ...identity,
    '--data',
    fleet.dataOf('c'),
    '--port',
    '0',
    '--no-http',
  ]);
  t.teardown(() => c.end('SIGKILL'));
  await c.until(() => /not ready: .*\); /.test(c.stderr) && /connect back/.test(c.stderr));
  t.match(c.stderr, /their servers run, so wait for them to connect/);
  t.notMatch(c.stderr, /firewall|conclave recover/);
});

test('waiting: admin drain names the move that it waits for', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b'], '--groups', '2', '--replicas', '1');
  await fleet.startAll();
  await blockLayout(fleet, 'b');
  const words = ['admin', 'drain', 'a', '--port', `${fleet.get('a').port}`];
  const drain = spawn(process.execPath, [MAIN, ...words]);
  t.teardown(() => drain.kill('SIGKILL'));
  const [line] = await once(createInterface(drain.stderr), 'line');
  t.match(line, /^draining a: 2 replicas are left; \S+ is moving to server b, where /);
});
