/** Runs the procedure "TLS for clients" of the operations guide, with `redis-cli`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { isInstalled } from '../../../bench/systems/installed.js';
import { commandsUnder, runCommand } from '../../docs/procedures.js';
import { ServerProcess } from '../../store/bootstrap/fleet.js';
import { credentialsIn, HOST, wireTo } from './fixtures.js';

file.setTimeout(0);

const skip = !isInstalled('redis-cli') && 'no redis-cli: install the package redis-tools';

test('operations guide: TLS for clients', { skip }, async (t) => {
  const folder = t.testdir({ 'secret.txt': 'secret\n' });
  const small = { memory: true, replicas: 1, port: 0, 'no-http': true };
  writeFileSync(join(folder, 'small.json'), JSON.stringify(small));
  let server: ServerProcess | undefined;
  t.teardown(() => server?.end('SIGKILL'));
  for (const line of commandsUnder('TLS for clients')) {
    const command = line.replaceAll('a.example', HOST).replace('0.0.0.0', HOST);
    if (command.endsWith('&')) {
      await server?.end('SIGTERM');
      const words = [...command.split(' ').slice(2, -1), '--config', 'small.json'];
      server = new ServerProcess(words, '', ['env', '-C', folder]);
      await server.ready();
    } else if (command.startsWith('redis-cli')) {
      const withPort = command.replace('redis-cli', `redis-cli -p ${server?.port}`);
      t.match(await runCommand(withPort, folder), /PONG/, line);
    } else if (command.startsWith('conclave admin')) {
      t.match(await runCommand(`${command} --port ${server?.port}`, folder), /leader/, line);
    } else await runCommand(command, folder);
  }

  await server?.end('SIGTERM');
  const own = `certs/${HOST}`;
  const tls = {
    'tls-cert': `${own}/server.crt`,
    'tls-key': `${own}/server.key`,
    'tls-client-ca': `${own}/ca.crt`,
  };
  writeFileSync(join(folder, 'tls.json'), JSON.stringify({ ...small, ...tls }));
  server = new ServerProcess(['--config', 'tls.json'], '', ['env', '-C', folder]);
  const wire = wireTo(t, await server.ready(), {
    ca: credentialsIn(join(folder, own), 'server').ca,
  });
  t.match(
    await wire.ask('PING'),
    { message: /requires a client certificate/ },
    '--config accepts the TLS options',
  );
});
