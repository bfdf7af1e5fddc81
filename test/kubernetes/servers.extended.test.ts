/**
 * Validates the systemd unit and the Kubernetes manifests in `examples/deploy`, and runs their
 * commands with all three servers on this machine.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, type Test, test } from 'tap';
import { isInstalled } from '../../bench/systems/installed.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../src/runtime/gateway/make-certificates.js';
import { blocksUnder, runCommand } from '../docs/procedures.js';
import { install, ROOT } from '../libraries/install.js';
import { WireClient } from '../services/redis/wire-client.js';
import { askOn, freePorts, ServerProcess, until } from '../store/bootstrap/fleet.js';

file.setTimeout(0);

const PAGE = readFileSync(join(ROOT, 'docs/operating/cluster.md'), 'utf8');
const MOUNT = '/var/lib/conclave';
const skip = !isInstalled('systemd-analyze') && 'no systemd-analyze: install the package systemd';

type Container = Record<'command' | 'args', string[]> &
  Record<
    'startupProbe' | 'livenessProbe' | 'readinessProbe',
    { httpGet: { path: string; port: number } }
  >;

/** The fields of an object that the test reads. Only a StatefulSet has all of `spec`. */
interface Described {
  apiVersion: string;
  kind: string;
  metadata: { name: string };
  spec: { serviceName: string; replicas: number; template: { spec: { containers: [Container] } } };
}

function deployed(name: string): string {
  return readFileSync(join(ROOT, 'examples/deploy', name), 'utf8');
}

/** Creates a folder with the servers' password and certificate. */
async function secretsFolder(t: Test): Promise<string> {
  const folder = t.testdir({ 'secret.txt': 'secret\n' });
  await makeAuthority(folder, 90);
  const hosts = ['127.0.0.1', 'conclave-redis'];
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

/** Checks that servers with these flags require TLS, and answer at the paths. */
async function serveWith(t: Test, words: readonly string[], paths: readonly string[]) {
  const folder = await secretsFolder(t);
  const servers = await startServers(t, folder, words);
  const port = servers[0]?.port ?? 0;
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
  await t.test("the unit's command starts a server", (t) =>
    serveWith(t, words.split(/ +/), ['/readyz']),
  );
});

/** Reads a manifest, and checks its objects against the schema. */
async function validated(t: Test, name: string): Promise<Described[]> {
  // Use a separate folder, because another test file may be installing at the same time.
  const folder = join(ROOT, 'dist/kubernetes-servers');
  await install(join(ROOT, 'test/kubernetes'), folder);
  const { parse } = createRequire(join(folder, 'package.json'))('yaml');
  const objects = deployed(name)
    .split('---\n')
    .map((text): Described => parse(text));
  for (const object of objects) {
    const { apiVersion, kind } = object;
    const entry = join(folder, 'node_modules/kubernetes-models', apiVersion, `${kind}.js`);
    const Model = (await import(pathToFileURL(entry).href))[kind];
    t.doesNotThrow(() => new Model(object).validate(), kind);
    const wrong = { ...object, spec: { ...object.spec, selector: 1, containers: 1 } };
    t.throws(() => new Model(wrong).validate(), 'the schema looks at it');
  }
  return objects;
}

test('examples/deploy: the manifest matches the schema, and its probes succeed', async (t) => {
  const objects = await validated(t, 'kubernetes.yaml');
  const { metadata, spec } = objects.find(({ kind }) => kind === 'StatefulSet') as Described;
  const [{ command, args, startupProbe, livenessProbe, readinessProbe }] =
    spec.template.spec.containers;
  const pods = Array.from({ length: spec.replicas }, (_, at) => {
    return `${metadata.name}-${at}.${spec.serviceName}`;
  });
  t.same([...command, args[0]], ['conclave', 'serve', `--join=${pods}`]);
  t.ok(
    PAGE.includes(`cert server ${pods.join(' ')} conclave-redis`),
    'the certificate names the pods and the Service',
  );
  t.match(spec, { updateStrategy: { type: 'OnDelete' } }, 'only the script replaces pods');
  t.match(
    objects.find(({ kind }) => kind === 'PodDisruptionBudget'),
    { spec: { maxUnavailable: 1 } },
  );
  const { port: healthPort, path: readyPath } = readinessProbe.httpGet;
  t.match(deployed('rolling-update.sh'), `:${healthPort}${readyPath}`);
  const probes = [startupProbe.httpGet, livenessProbe.httpGet, readinessProbe.httpGet];
  for (const { port } of probes) t.ok(args.includes(`--health-port=${port}`));
  const words = args.flatMap((it) => it.split('='));
  await serveWith(
    t,
    words,
    probes.map(({ path }) => path),
  );
});

/** Replaces `kubectl`: a pod's command runs locally, and a volume is a folder. */
const LOCAL_KUBECTL = `kubectl() {
  case "$1 $2" in
    exec*) while [ "$1" != -- ]; do shift; done; shift; "$@" ;;
    'delete pvc') rm -r volume-? ;;
  esac
}`;

test('restoring on Kubernetes: all pods get the backup, and a bad one deletes nothing', async (t) => {
  const set = (await validated(t, 'kubernetes.yaml')).at(-1) as Described;
  const [claim, pod] = await validated(t, 'restore.yaml');
  t.equal(claim?.metadata.name, `data-${set.metadata.name}-0`);
  t.match(set.spec, { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim?.spec }] });
  const mounts = { containers: [{ volumeMounts: [{ name: 'data', mountPath: MOUNT }] }] };
  t.match([set.spec.template.spec, pod?.spec], [mounts, mounts]);

  const folder = await secretsFolder(t);
  const ca = readFileSync(join(folder, 'ca.crt'));
  const ask = async (server: ServerProcess | undefined, ...words: string[]) => {
    const wire = new WireClient(server?.port ?? 0, '127.0.0.1', { ca });
    await wire.ask('AUTH', 'secret');
    return askOn(wire, words);
  };
  const words = set.spec.template.spec.containers[0].args.flatMap((it) => it.split('='));
  const old = await startServers(t, folder, words);
  const [backup = '', restore = ''] = blocksUnder('Restoring on Kubernetes', 'sh').map((block) => {
    return `${LOCAL_KUBECTL}\n${block}`
      .replace('conclave admin', `$& --port ${old[0]?.port}`)
      .replace('/etc/conclave', 'certs')
      .replace(MOUNT, 'volume-0');
  });
  t.equal(await ask(old[0], 'SET', 'key', 'saved'), 'OK');
  await runCommand(backup, folder);
  t.equal(await ask(old[0], 'SET', 'key', 'later'), 'OK');
  await Promise.all(old.map((it) => it.end('SIGKILL')));
  // A failed backup must keep the previous file.
  await t.rejects(runCommand(backup, folder));

  await runCommand('mv store.backup whole && head -c -1 whole > store.backup', folder);
  await t.rejects(runCommand(restore, folder), { code: 1, stderr: /truncated/ });
  t.ok(existsSync(join(folder, 'volume-1')));
  await runCommand(`mv whole store.backup\n${restore}`, folder);
  for (const server of await startServers(t, folder, words)) {
    t.equal(await ask(server, 'GET', 'key'), 'saved');
  }
});
