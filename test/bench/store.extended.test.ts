import { t as file, test } from 'tap';
import { isInstalled } from '../../bench/systems/installed.js';
import { conclave } from '../tools/cli/child.js';

file.setTimeout(0);

const withEtcd = { skip: !isInstalled('etcd') && 'etcd-server is not installed', timeout: 0 };

test('bench store: both systems pass the checks of all eight cases', withEtcd, async (t) => {
  const sizes = ['round=10', 'watchers=3', 'keys=300'].flatMap((it) => ['--option', it]);
  const ended = await conclave(['bench', 'store', '--against', 'etcd', '--json', ...sizes]);
  t.equal(ended.code, 0, ended.stderr);
  const rows: { unit: string; median: number }[] = JSON.parse(ended.stdout).benchmarks[0].rows;
  t.equal(rows.filter(({ unit, median }) => unit === '×' && median > 0).length, 8);
});
