/** Runs the commands of `docs/operating/cluster.md` on one machine instead of three. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { commandsUnder } from '../../docs/procedures.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave } from '../../tools/cli/child.js';
import { freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

test('docs/operating/cluster.md: its commands set up three servers from scratch', async (t) => {
  const folder = t.testdir();
  const lines = commandsUnder('Bootstrap a three-server cluster');
  const commands = lines.map((line) => line.split(/\s+/).slice(1));
  t.ok(commands.length <= 10);
  for (const words of commands.filter(([verb]) => verb === 'cert')) {
    // The certificate names the page's host, and the one that it has here.
    const here = words[1] === 'server' ? ['127.0.0.1'] : [];
    t.equal((await conclave([...words, ...here], { cwd: folder })).code, 0, words.join(' '));
  }
  const serve = commands.find(([verb]) => verb === 'serve')?.slice(1) ?? [];
  const hosts = serve[serve.indexOf('--join') + 1]?.split(',') ?? [];
  t.equal(hosts.length, 3);
  writeFileSync(join(folder, 'secret.txt'), 'secret\n');
  const ports = await freePorts(3);
  const list = ports.map((port) => `127.0.0.1:${port}`).join();
  const values: Readonly<Record<string, (host: string) => string>> = {
    '--join': () => list,
    '--certs': (host) => join(folder, 'certs', host),
    '--host': () => '127.0.0.1',
    '--password-file': () => join(folder, 'secret.txt'),
  };
  const servers = hosts.map((host, at) => {
    const words = serve.map((word, index) => values[serve[index - 1] ?? '']?.(host) ?? word);
    const own = ['--data', join(folder, `data-${at}`), '--peer-port', `${ports[at]}`];
    const server = new ServerProcess([...words, ...own, '--port', '0', '--no-http']);
    t.teardown(() => server.end('SIGKILL'));
    return server;
  });
  const [first = 0, , last = 0] = await Promise.all(servers.map((it) => it.ready()));
  const ca = readFileSync(join(folder, 'certs', 'ca.crt'));
  const connect = (port: number) => new WireClient(port, '127.0.0.1', { ca });
  const [writer, reader] = [connect(first), connect(last)];
  t.equal(await writer.ask('AUTH', 'secret'), 'OK');
  t.equal(await reader.ask('AUTH', 'secret'), 'OK');
  t.equal(await writer.ask('SET', 'key', 'value'), 'OK');
  t.equal(await reader.ask('GET', 'key'), 'value');
  writer.close();
  reader.close();
});
