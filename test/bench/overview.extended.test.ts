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

test('bench --overview: prints one table in 24 lines, and writes a report', {
  skip,
}, async (t) => {
  const directory = t.testdir();
  const options = { cwd: directory, env: { TMPDIR: directory } };
  const { code, stdout, stderr } = await conclave(
    ['bench', '--overview', '--duration', '1', '--option', 'warm-up=0'],
    options,
  );
  t.equal(code, 0, stderr);
  t.match(stdout, /^(.{0,80}\n){1,24}$/);
  t.match(stdout, /^Writes, 50 clients.*× etcd\nReads, 50 clients.*× etcd$/m);
  t.match(stdout, /on threads:\nElection time of plain Raft.* Raft paper: 171 ms/);
  for (const time of ['Election time', 'Failover']) {
    for (const fault of ['kill', 'freeze']) {
      const line = `^${time} after a ${fault}.* ms .* ms +too few trials\\n +tuned etcd`;
      t.match(stdout, new RegExp(line, 'm'));
    }
  }
  t.match(stdout, /^The report lists \d+ more losses/m);
  t.notMatch(stdout, /MISSED|NaN|undefined/);
  t.match(stdout, /bench-report\.html\n$/);
  const report = readFileSync(join(directory, 'bench-report.html'), 'utf8');
  for (const title of [
    'Election time after a freeze',
    'A typical trial',
    'Conclave, killed',
    'tuned etcd, frozen',
    'timeouts: Conclave 600–1,200 ms',
    'Redis protocol against',
    'playground/index.html#elections',
    'Write throughput',
    'Read throughput',
    'Failover after a freeze',
  ]) {
    t.match(report.slice(0, report.indexOf('<table')), title);
  }
  const tables = report.replaceAll('<tr><td>', '\n').replace(/(<[^>]*>)+/g, ' ');
  for (const load of ['write', 'read']) {
    for (const clients of [1, 50, 256]) {
      t.match(tables, new RegExp(`^${load}, ${clients} client.*× etcd .*× Redis`, 'm'));
    }
  }
  t.match(tables, /etcd \d+\.\d+\.\d+ .*Redis \d+\.\d+\.\d+/, 'the versions are named');
  t.match(tables, /^write, first ≤\d.*× etcd .*× Redis/m);
  t.match(tables, /^idle, all processes( +\d[\d.,]*){6}/m);
  t.match(tables, /^serve, thread killed +\d.*\nserve, thread frozen +\d/m);
  t.match(tables, /^paper setup, 150–300 ms +\d.* 171 +181 +415 +603/m);
  t.match(tables, /Where Conclave loses.*--latency.*--nodes.*--timeout.*--runs 3 --compare/s);
  t.notMatch(report, 'Write latency against throughput', 'a short run has too few samples');
  t.same(
    [readdirSync(directory), processesIn(directory)],
    [['bench-report.html', 'bench-results.json'], []],
  );
});

test("bench election: the cards show the user's settings, and not the paper", async (t) => {
  const cwd = t.testdir();
  const words = 'bench election --latency 100ms --timeout 600-1200 --nodes 3 --html r.html';
  const options = ['--option', 'trials=1', '--option', 'systems=1'];
  const { code, stderr } = await conclave([...words.split(' '), ...options], { cwd });
  t.equal(code, 0, stderr);
  const cards = readFileSync(join(cwd, 'r.html'), 'utf8').match(/"card">.*?<\/p>/g) ?? [];
  t.equal(cards.length, 3);
  for (const card of cards) {
    t.match(card, 'on 3 threads, timeouts 600–1200 ms, 100 ms latency');
    t.ok(Number(/<b>(.*?)</.exec(card)?.[1]?.replace(',', '')) >= 200, 'a vote takes a round trip');
    t.notMatch(card, 'paper');
  }
});
