/** Validates the systemd unit, and runs its command with all three servers on this machine. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { isInstalled } from '../../bench/systems/installed.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../src/runtime/gateway/make-certificates.js';
import { ROOT } from '../libraries/install.js';
import { WireClient } from '../services/redis/wire-client.js';
import { askOn, freePorts, ServerProcess } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';

file.setTimeout(0);

const PAGE = readFileSync(join(ROOT, 'docs/operating/cluster.md'), 'utf8');
const MOUNT = '/var/lib/conclave';
const skip = !isInstalled('systemd-analyze') && 'no systemd-analyze: install the package systemd';

function deployed(name: string): string {
  return readFileSync(join(ROOT, 'examples/deploy', name), 'utf8');
}

/** Creates a folder with the servers' password and certificate. */
async function secretsFolder(t: Test): Promise<string> {
  const folder = t.testdir({ 'secret.txt': 'secret\n' });
  await makeAuthority(folder, 90);
  const hosts = ['127.0.0.1'];
  await makeServerCertificate(folder, join(folder, 'certs'), { hosts, days: 90 });
  return folder;
}

/** Starts three servers with these flags, but with local paths and ports. */
async function startServers(
  t: Test,
  folder: string,
  words: readonly string[],
): Promise<ServerProcess[]> {
  const ports = await freePorts(3);
  const servers = ports.map((port, pod) => {
    const here: Readonly<Record<string, string>> = {
      '--join': ports.map((it) => `127.0.0.1:${it}`).join(),
      '--certs': join(folder, 'certs'),
      '--password-file': join(folder, 'secret.txt'),
      '--data': `${words[words.indexOf('--data') + 1]}`.replace(
        MOUNT,
        join(folder, `volume-${pod}`),
      ),
      '--host': '127.0.0.1',
      '--health-port': '0',
    };
    const own = words.map((word, at) => here[words[at - 1] ?? ''] ?? word);
    const server = new ServerProcess([...own, '--port', '0', '--peer-port', `${port}`]);
    t.teardown(() => server.end('SIGKILL'));
    return server;
  });
  await Promise.all(servers.map((it) => it.ready()));
  return servers;
}

/** Checks that servers with these flags require TLS, and become ready. */
async function serveWith(t: Test, words: readonly string[]) {
  const folder = await secretsFolder(t);
  const servers = await startServers(t, folder, words);
  const port = servers[0]?.port ?? 0;
  const auth = ['AUTH', 'secret'];
  const ca = readFileSync(join(folder, 'ca.crt'));
  t.equal(await askOn(new WireClient(port, '127.0.0.1', { ca }), auth), 'OK');
  t.match(await askOn(new WireClient(port), auth), { message: /requires TLS/ });
  for (const url of servers.map(({ stdout }) => `${healthIn(stdout)}/readyz`)) {
    let status = 0;
    // There may be an election.
    await until(async () => {
      ({ status } = await fetch(url, { method: 'HEAD' }));
      return status !== 503;
    });
    t.equal(status, 200, url);
  }
  t.same(await Promise.all(servers.map((it) => it.end('SIGTERM'))), [0, 0, 0]);
}

function healthIn(readyLine: string): string {
  return `http://127.0.0.1:${/health=127\.0\.0\.1:(\d+)/.exec(readyLine)?.[1]}`;
}

test('docs/operating/cluster.md: no example sends the password in clear text', async (t) => {
  const text = PAGE + deployed('conclave.service');
  const lines = text.replaceAll('\\\n', '').match(/conclave serve .*--password-file.*/g) ?? [];
  t.ok(lines.length >= 3);
  for (const line of lines) t.match(line, / --tls\b/);
});

test('examples/deploy: systemd accepts the unit, and its command starts a server', {
  skip,
}, async (t) => {
  const unit = deployed('conclave.service');
  const path = join(t.testdir(), 'conclave.service');
  const complaintsOf = (text: string): readonly string[] => {
    writeFileSync(path, text);
    const { stderr } = spawnSync('systemd-analyze', ['verify', path], { encoding: 'utf8' });
    return stderr.split('\n').filter((line) => line.includes('conclave.service'));
  };
  t.same(complaintsOf(unit), []);
  t.match(complaintsOf(unit.replace('RestartSec', 'RestartSeconds')), [/Unknown key/]);
  const [, words = ''] = /conclave serve (.*)/.exec(unit.replaceAll('\\\n', '')) ?? [];
  await t.test("the unit's command starts a server", (t) => serveWith(t, words.split(/ +/)));
});
