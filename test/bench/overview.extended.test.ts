import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { isInstalled } from '../../bench/systems/installed.js';
import { conclave } from '../tools/cli/child.js';
import { processesIn } from './processes.js';

file.setTimeout(300_000);

const skip =
  !(isInstalled('etcd') && isInstalled('redis-server')) &&
  'needs the Debian packages etcd-server and redis-server';

test('bench --overview: prints three results in 39 lines, and writes a report', {
  skip,
}, async (t) => {
  const directory = t.testdir();
  const options = { cwd: directory, env: { TMPDIR: directory } };
  const { code, stdout, stderr } = await conclave(
    ['bench', '--overview', '--duration', '1', '--option', 'warm-up=0'],
    options,
  );
  t.equal(code, 0, stderr);
  const lines = (stdout + stderr).trimEnd().split('\n');
  t.ok(Math.max(...lines.map(({ length }) => length)) <= 100, stdout);
  // The warnings and the list of losses depend on the machine's load.
  const variable = /^(Too few trials|Time ran out).*\n|^By the medians((?!Report with).+\n)+/gm;
  t.ok(stdout.replace(variable, '').trimEnd().split('\n').length <= 39, stdout);
  t.match(stdout, /Conclave .* etcd .* Redis/);
  for (const load of ['write', 'read']) {
    for (const clients of [1, 50, 256]) {
      t.match(stdout, new RegExp(`^${load}, ${clients} client.*× etcd .*× Redis$`, 'm'));
    }
  }
  t.match(stdout, /etcd \d+\.\d+\.\d+ .* Redis \d+\.\d+\.\d+/, 'the versions are named');
  t.match(stdout, /^write, first ≤\d.*× etcd .*× Redis$/m);
  t.match(stdout, /^idle, all processes( +\d[\d.,]*){6}$/m);
  t.match(stdout, /^serve, thread killed +\d/m);
  t.match(stdout, /^paper setup, 150–300 ms +\d.* 171 +181 +415 +603$/m);
  for (const fault of ['kill', 'freeze']) {
    t.match(stdout, new RegExp(`^Failover after a ${fault}.* ms .* ms +too few trials$`, 'm'));
  }
  t.match(stdout, /^By the medians, Conclave loses to /m);
  t.notMatch(stdout, /MISSED|NaN|undefined/);
  t.match(stdout, /bench-report\.html\n$/);
  const report = readFileSync(join(directory, 'bench-report.html'), 'utf8');
  for (const title of [
    'Election time',
    'Conclave, killed',
    'tuned etcd, frozen',
    'Election timeouts: Conclave 600–1,200 ms',
    'use the Redis protocol',
    'playground/index.html#elections',
    'Write throughput',
    'Read throughput',
    'Failover after a freeze',
  ]) {
    t.match(report.slice(0, report.indexOf('<table')), title);
  }
  t.notMatch(report, 'Write latency against throughput', 'a short run has too few samples');
  t.same([readdirSync(directory), processesIn(directory)], [['bench-report.html'], []]);
});
