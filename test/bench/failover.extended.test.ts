import { t as file, test } from 'tap';
import { CASES } from '../../bench/peers/failover-cases.js';
import { isInstalled } from '../../bench/systems/installed.js';
import { conclave } from '../tools/cli/child.js';

file.setTimeout(0);

const withEtcd = { skip: !isInstalled('etcd') && 'etcd-server is not installed', timeout: 0 };

test('bench failover: writes resume in every case, on real servers', withEtcd, async (t) => {
  const sizes = ['trials=1', 'load=1'].flatMap((it) => ['--option', it]);
  const ended = await conclave(['bench', 'failover', '--json', ...sizes]);
  t.equal(ended.code, 0, ended.stderr);
  const [{ rows, notes }] = JSON.parse(ended.stdout).benchmarks;
  const medianOf = (name: string) => rows.find((it: { name: string }) => it.name === name)?.median;
  for (const { name } of Object.values(CASES))
    t.ok(medianOf(`conclave: ${name}, median`) > 0, name);
  t.ok(medianOf('tuned etcd: SIGSTOP after a pause, median') > 0);
  for (const system of ['conclave', 'etcd', 'tuned etcd']) {
    for (const signal of ['SIGKILL', 'SIGSTOP']) {
      t.ok(medianOf(`${system}: ${signal} election, median`) > 0, `${system}, ${signal}`);
    }
    t.ok(medianOf(`${system}: full load, writes`) > 0, system);
    t.ok(medianOf(`${system}: full load, elections`) >= 0, system);
  }
  t.match(notes[0], /Conclave 600–1,200 ms.*etcd 1,000–2,000 ms; tuned etcd 100–200 ms/);
});
