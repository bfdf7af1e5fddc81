/** The procedures "Logs" and "Monitoring" of the operations guide, on real servers. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { t as file, type Test, test } from 'tap';
import { isInstalled } from '../../../bench/systems/installed.js';
import type { LogRecord } from '../../../src/index.js';
import {
  makeAuthority,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';
import { ROOT } from '../../docs/documents.js';
import { blocksUnder, commandsUnder } from '../../docs/procedures.js';
import { conclave } from '../../tools/cli/child.js';
import { until } from '../../until.js';
import { ask, Fleet, freePorts, ServerProcess } from '../bootstrap/fleet.js';
import { sumIn, valuesIn } from './scrape.js';

file.setTimeout(0);

const skip = !isInstalled('promtool') && 'no promtool: install the package prometheus';
const ALERTS = join(ROOT, 'docs/monitoring/alerts.yml');
const SLOW_SYNCS = `--import=${new URL('../../fixtures/slow-syncs.js', import.meta.url)}`;
const TEXT_LINE = /^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z (DEBUG|INFO |WARN |ERROR) \[\w+\] .+: .+$/;
const run = promisify(execFile);

function recordsIn(text: string): LogRecord[] {
  const lines = text.split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as LogRecord);
}

async function get(port: number | undefined, path: string): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}${path}`)).text();
}

test('Logs: the procedure finds the elections in a JSON log', async (t) => {
  const cwd = t.testdir();
  const [serve = '', grep = ''] = commandsUnder('Logs');
  const [, words = '', log = ''] = /^conclave serve (.*) 2> (\S+)$/.exec(serve) ?? [];
  const data = ['--data', join(cwd, 'data'), '--port', '0', '--no-http'];
  const server = new ServerProcess([...words.split(' '), ...data]);
  t.teardown(() => server.end('SIGKILL'));
  await server.ready();
  const locked = await conclave(['serve', ...words.split(' '), ...data]);
  t.match(recordsIn(locked.stderr), [{ level: 'error', event: 'fatal', code: 'DATA_LOCKED' }]);
  t.equal(await server.end('SIGTERM'), 0);
  const events = recordsIn(server.stderr).map(({ event }) => event);
  // A busy machine causes slow writes and further elections.
  t.same(
    events.filter((it) => !/^(leader_|election_|cpu_starved|slow_disk)/.test(String(it))),
    ['starting', 'started', 'stopping', 'stopped'],
  );
  writeFileSync(join(cwd, log), server.stderr);
  const found = recordsIn((await run('sh', ['-c', grep], { cwd })).stdout);
  t.match(
    found.find(({ group }) => group === 1),
    { term: Number, leader: /^g1n/, durationMs: Number },
  );
  const sample = blocksUnder('Logs', 'text').join('').trimEnd();
  for (const line of sample.split('\n')) t.match(line, TEXT_LINE);
});

test('Logs: the level comes from the flag, --verbose, --quiet or the config file', async (t) => {
  const config = join(t.testdir({ 'c.json': '{"log-level": "warn", "replicas": 1}' }), 'c.json');
  const levelsWith = async (...words: string[]): Promise<string> => {
    const own = ['--memory', '--port', '0', '--no-http', '--config', config];
    const server = new ServerProcess([...own, ...words]);
    await server.ready();
    await server.end('SIGTERM');
    const lines = server.stderr.split('\n').slice(0, -1);
    return [...new Set(lines.map((line) => TEXT_LINE.exec(line)?.[1]?.trim() ?? line))]
      .sort()
      .join();
  };
  const cases = [[], ['--verbose'], ['--quiet', '--log-level', 'info']];
  t.same(await Promise.all(cases.map((it) => levelsWith(...it))), ['', 'DEBUG,INFO', 'INFO']);
});

test('Monitoring: each alert fires on its problem, and not before', { skip }, async (t) => {
  const cases = join(ROOT, 'test/store/telemetry/alerts-test.yml');
  t.match((await run('promtool', ['test', 'rules', cases])).stdout, 'SUCCESS');
  for (const [, name] of readFileSync(ALERTS, 'utf8').matchAll(/alert: (\w+)/g)) {
    t.match(readFileSync(cases, 'utf8'), `alertname="${name}"`);
  }
});

/** Runs the procedure against the servers, and starts Prometheus. Returns a query function. */
async function monitor(t: Test, cwd: string, ports: readonly number[]) {
  const here = (text: string) =>
    text.replace(/([abc])\.example:6390/g, (_, name) => `127.0.0.1:${ports['abc'.indexOf(name)]}`);
  const config = blocksUnder('Prometheus and Grafana', 'yaml').join('').replaceAll('15s', '1s');
  writeFileSync(join(cwd, 'prometheus.yml'), here(config));
  copyFileSync(ALERTS, join(cwd, 'alerts.yml'));
  const commands = commandsUnder('Prometheus and Grafana');
  t.equal(commands.length, 3);
  const env = { ...process.env, no_proxy: '127.0.0.1' };
  for (const command of commands) {
    await t.resolves(run('bash', ['-o', 'pipefail', '-c', here(command)], { cwd, env }), command);
  }
  const [port] = await freePorts(1);
  const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=tsdb'];
  const listen = `--web.listen-address=127.0.0.1:${port}`;
  const prometheus = spawn('prometheus', [...flags, listen], { cwd, stdio: 'ignore' });
  const exited = once(prometheus, 'exit');
  t.teardown(() => prometheus.kill('SIGKILL') && exited);
  await until(async () => /is Ready/.test(await get(port, '/-/ready').catch(() => '')));
  return async (query: string): Promise<readonly unknown[]> => {
    const answer = JSON.parse(await get(port, `/api/v1/query?${new URLSearchParams({ query })}`));
    if (answer.status !== 'success') throw new Error(`${query}: ${answer.error}`);
    return answer.data.result;
  };
}

function dashboardQueries(): readonly string[] {
  const text = readFileSync(join(ROOT, 'docs/monitoring/dashboard.json'), 'utf8');
  const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] };
  const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
  return queries.map((it) => it.replace(/\$(job|instance)/g, '.*').replace(/\$__rate\w+/g, '1m'));
}

test('Monitoring: three servers through a failover and a restart', { skip }, async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  const folder = fleet.dataOf('');
  await makeAuthority(folder, 90);
  await makeServerCertificate(folder, join(folder, 'certs'), { hosts: ['127.0.0.1'], days: 60 });
  const ports = await freePorts(3);
  const portOf = (name: string) => ports['abc'.indexOf(name)];
  const metricsOf = (name: string) => get(portOf(name), '/metrics');
  const start = (name: string, nodeOptions = '') => {
    const words = ['--health-port', `${portOf(name)}`, '--certs', join(folder, 'certs')];
    return fleet.start(name, { words: [...words, '--log-format', 'json'], nodeOptions });
  };
  const ready = (name: string) =>
    until(async () => (await get(portOf(name), '/readyz').catch(() => '')) === 'ok\n');
  const a = start('a');
  await a.until(() => a.stderr.includes('waiting for other servers'));
  t.same(valuesIn(await metricsOf('a'), 'serving'), [0], 'a scrape does not wait for the peers');
  await Promise.all([a, start('b'), start('c')].map((it) => it.ready()));
  await Promise.all([...'abc'].map(ready));
  await ask(a.port, 'SET', 'k', 'v');

  const query = await monitor(t, folder, ports);
  await until(async () => (await query('count_over_time(conclave_peer_up[1m]) > 2')).length === 6);
  for (const expr of dashboardQueries()) t.not((await query(expr)).length, 0, expr);
  // A Redis server exports no metrics of durable statecharts.
  const names = readFileSync(ALERTS, 'utf8').match(/conclave_(?!durable)\w+/g);
  for (const name of new Set(names)) t.not((await query(name)).length, 0, name);
  const expiries = valuesIn(await metricsOf('a'), 'certificate_expiry_timestamp_seconds');
  t.same(expiries.map((it) => Math.round((it - Date.now() / 1000) / 86_400)).sort(), [60, 90]);

  const scrapes = await Promise.all([...'abc'].map(metricsOf));
  const at = scrapes.findIndex((it) => sumIn(it, 'replica_is_leader', 'group="1"') === 1);
  const [lost, other] = ['abc'.charAt(at), 'abc'.charAt((at + 1) % 3)];
  const term = sumIn(scrapes[at] ?? '', 'replica_term', 'group="1"');
  const survivor = fleet.get(other);
  const logged = (server: ServerProcess, isIt: (record: LogRecord) => boolean) =>
    server.until(() => recordsIn(server.stderr).some(isIt));
  const killedAt = new Date().toISOString();
  await fleet.get(lost).end('SIGKILL');
  await logged(survivor, (it) => it.event === 'peer_unreachable' && it['server'] === lost);
  await logged(survivor, (it) => it.event === 'leader_elected' && Number(it['term']) > term);
  t.same(valuesIn(await metricsOf(other), 'peer_up', `"${lost}"`), [0]);
  await until(async () => (await query('ALERTS{alertname="ConclavePeerUnreachable"}')).length >= 2);
  const outages = recordsIn(survivor.stderr).filter((it) => it.event === 'peer_unreachable');
  t.equal(outages.filter(({ time }) => time >= killedAt).length, 1, 'one warning per outage');

  // The server misses 10 MB of writes, and then catches up on a slow disk.
  const value = 'v'.repeat(100_000);
  for (let n = 0; n < 100; n++) await ask(survivor.port, 'SET', `k${n}`, value);
  const missed = sumIn(await metricsOf(other), 'replica_commit_index', 'group="1"');
  const restarted = start(lost, SLOW_SYNCS);
  await ready(lost);
  const applied = sumIn(await metricsOf(lost), 'replica_applied_index', 'group="1"');
  t.ok(applied >= missed, `ready with ${applied} of ${missed} entries applied`);
  await logged(restarted, (it) => it.event === 'slow_disk' && Number(it['durationMs']) >= 250);
});
