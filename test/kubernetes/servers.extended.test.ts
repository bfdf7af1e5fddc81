/**
 * Validates the systemd unit and the Kubernetes manifest in `docs/operating/cluster.md`, and runs their
 * commands with all three servers on this machine.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, type Test, test } from 'tap';
import { isInstalled } from '../../bench/systems/installed.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../src/runtime/gateway/make-certificates.js';
import { askOn, freePorts, ServerProcess, until } from '../bootstrap/fleet.js';
import { install, ROOT } from '../libraries/install.js';
import { WireClient } from '../redis/wire-client.js';

file.setTimeout(0);

const PAGE = readFileSync(join(ROOT, 'docs/operating/cluster.md'), 'utf8');
const skip = !isInstalled('systemd-analyze') && 'no systemd-analyze: install the package systemd';

type Container = Record<'command' | 'args', string[]> &
  Record<'livenessProbe' | 'readinessProbe', { httpGet: { path: string; port: number } }>;

/** The fields of an object that the test reads. Only a StatefulSet has all of `spec`. */
interface Described {
  apiVersion: string;
  kind: string;
  metadata: { name: string };
  spec: { serviceName: string; replicas: number; template: { spec: { containers: [Container] } } };
}

function blockOf(language: string): string {
  return PAGE.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
}

/** Starts three with these options, but with places of this machine; each answers at the paths. */
async function serveWith(t: Test, words: readonly string[], paths: readonly string[]) {
  const folder = t.testdir({ 'secret.txt': 'secret\n' });
  await makeAuthority(folder, 90);
  await makeServerCertificate(folder, join(folder, 'certs'), { hosts: ['127.0.0.1'], days: 90 });
  const ports = await freePorts(3);
  const servers = ports.map((port) => {
    const here: Readonly<Record<string, string>> = {
      '--join': ports.map((it) => `127.0.0.1:${it}`).join(),
      '--certs': join(folder, 'certs'),
      '--password-file': join(folder, 'secret.txt'),
      '--data': join(folder, `${port}`),
      '--host': '127.0.0.1',
      '--health-port': '0',
    };
    const own = words.map((word, at) => here[words[at - 1] ?? ''] ?? word);
    const server = new ServerProcess([...own, '--port', '0', '--peer-port', `${port}`]);
    t.teardown(() => server.end('SIGKILL'));
    return server;
  });
  const [port = 0] = await Promise.all(servers.map((it) => it.ready()));
  const auth = ['AUTH', 'secret'];
  const ca = readFileSync(join(folder, 'ca.crt'));
  t.equal(await askOn(new WireClient(port, '127.0.0.1', { ca }), auth), 'OK');
  t.match(await askOn(new WireClient(port), auth), { message: /requires TLS/ });
  for (const url of servers.flatMap(({ stdout }) => paths.map((it) => healthIn(stdout) + it))) {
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
  const lines = PAGE.replaceAll('\\\n', '').match(/conclave serve .*--password-file.*/g) ?? [];
  t.ok(lines.length >= 3);
  for (const line of lines) t.match(line, / --tls\b/);
});

test('docs/operating/cluster.md: systemd accepts the unit, and its command starts a server', {
  skip,
}, async (t) => {
  const unit = blockOf('ini');
  const path = join(t.testdir(), 'conclave.service');
  const complaintsOf = (text: string): readonly string[] => {
    writeFileSync(path, text);
    const { stderr } = spawnSync('systemd-analyze', ['verify', path], { encoding: 'utf8' });
    return stderr.split('\n').filter((line) => line.includes('conclave.service'));
  };
  t.same(complaintsOf(unit), []);
  t.match(complaintsOf(unit.replace('RestartSec', 'RestartSeconds')), [/Unknown key/]);
  const [, words = ''] = /conclave serve (.*)/.exec(unit.replaceAll('\\\n', '')) ?? [];
  await t.test("the unit's command starts a server", (t) =>
    serveWith(t, words.split(/ +/), ['/readyz']),
  );
});

test('docs/operating/cluster.md: the manifest matches the schema, and its probes succeed', async (t) => {
  // Use a separate folder, because another test file may be installing at the same time.
  const folder = join(ROOT, 'dist/kubernetes-servers');
  await install(join(ROOT, 'test/kubernetes'), folder);
  const { parse } = createRequire(join(folder, 'package.json'))('yaml');
  const objects = blockOf('yaml')
    .split('---\n')
    .map((text): Described => parse(text));
  for (const object of objects) {
    const { apiVersion, kind } = object;
    const entry = join(folder, 'node_modules/kubernetes-models', apiVersion, `${kind}.js`);
    const Model = (await import(pathToFileURL(entry).href))[kind];
    t.doesNotThrow(() => new Model(object).validate(), kind);
    const wrong = { ...object, spec: { ...object.spec, selector: 1 } };
    t.throws(() => new Model(wrong).validate(), 'the schema looks at it');
  }
  const { metadata, spec } = objects.find(({ kind }) => kind === 'StatefulSet') as Described;
  const [{ command, args, livenessProbe, readinessProbe }] = spec.template.spec.containers;
  const pods = Array.from({ length: spec.replicas }, (_, at) => {
    return `${metadata.name}-${at}.${spec.serviceName}`;
  });
  t.same([...command, args[0]], ['conclave', 'serve', `--join=${pods}`]);
  t.ok(
    PAGE.includes(`cert server ${pods.join(' ')} conclave-redis`),
    'the certificate names the pods and the Service',
  );
  const probes = [livenessProbe.httpGet, readinessProbe.httpGet];
  for (const { port } of probes) t.ok(args.includes(`--health-port=${port}`));
  const words = args.flatMap((it) => it.split('='));
  await serveWith(
    t,
    words,
    probes.map(({ path }) => path),
  );
});
