/** Runs the guide's recipes on a real PySpark in local mode, and compares them with local jobs. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { t as file, test } from 'tap';
import { conclave, MAIN } from '../../tools/cli/child.js';
import { workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

const { PATH = '' } = process.env;
const BIN = PATH.split(delimiter).find((it) => existsSync(join(it, 'spark-submit'))) ?? '';
const skip = BIN === '' && 'needs spark-submit (conda-forge: pyspark and openjdk)';

const GUIDE = readFileSync(
  new URL('../../../../docs/reference/mapreduce.md', import.meta.url),
  'utf8',
);
const [RECIPE = '', SPLITTING = ''] = GUIDE.match(/(?<=^```python\n)[^`]+/gm) ?? [];

/** Runs all jobs in one Spark context, because a context takes long to start. */
const DRIVER = `
import json, os, runpy, sys
for job in json.loads(sys.argv[1]):
    sys.argv = job
    os.environ['CALLS'] = os.path.abspath(job[2] + '.calls')
    try:
        runpy.run_path(job[0], run_name='__main__')
    except Exception as error:
        print(job, error, file=sys.stderr)
`;
const COMMAND = `#!/bin/sh
echo "$2" >> "$CALLS"
exec '${process.execPath}' '${MAIN}' "$@"
`;
const APPS = { wc: [], sort: [], indexer: [], grep: ['--pattern', 'error |^$'] };

function logOf(name: string): string {
  const lines = Array.from({ length: 40 }, (_, n) => `error ${name} ${n % 7}\n${n}\tok\n${n}0 \\t`);
  return `${lines.join('\n')}\n\n😀\n\uff21\u2028über\n`;
}

function runSpark(cwd: string, jobs: readonly string[][]) {
  writeFileSync(join(cwd, 'conclave'), COMMAND, { mode: 0o755 });
  const settings = [
    'log.level=ERROR',
    'ui.enabled=false',
    'driver.host=127.0.0.1',
    'default.parallelism=3',
  ];
  const options = ['--master=local[1]', ...settings.flatMap((it) => ['--conf', `spark.${it}`])];
  const env = {
    ...process.env,
    PATH: [cwd, BIN, PATH].join(delimiter),
    SPARK_LOCAL_IP: '127.0.0.1',
    SPARK_LOCAL_DIRS: cwd,
  };
  const words = [...options, 'driver.py', JSON.stringify(jobs)];
  return spawnSync('spark-submit', words, { cwd, env, encoding: 'utf8', maxBuffer: 1 << 26 });
}

test('mapreduce: on PySpark, each built-in app gives the local result or fails', {
  skip,
}, async (t) => {
  const cwd = workshop(t, {
    'in/a.log': logOf('alpha'),
    'in/b 1.log': logOf('beta').replaceAll('\n', '\r'),
    'whole.py': RECIPE,
    'split.py': RECIPE.replace(/^pairs = .*\n/m, SPLITTING),
    'driver.py': DRIVER,
  });
  writeFileSync(join(cwd, 'in/c.log.gz'), gzipSync(logOf('gamma').replaceAll('\n', '\r\n')));
  const read = (...names: string[]) => readFileSync(join(cwd, ...names), 'utf8');
  const jobs = Object.entries(APPS).flatMap(([app, more]) =>
    ['whole', 'split'].map((recipe) => [`${recipe}.py`, 'in', `${recipe}-${app}`, app, ...more]),
  );
  const { status, stderr } = runSpark(cwd, jobs);
  t.equal(status, 0, 'spark-submit succeeds', { stderr });
  for (const [app, more] of Object.entries(APPS)) {
    const local = ['mapreduce', app, join(cwd, 'in'), ...more, '--reduces', '1', '--out', app];
    t.match(await conclave(local, { cwd }), { code: 0 });
    const needsNames = app === 'grep' || app === 'indexer';
    for (const out of needsNames ? [`whole-${app}`] : [`whole-${app}`, `split-${app}`]) {
      t.ok(existsSync(join(cwd, out, '_SUCCESS')), `${out} succeeds`, { stderr });
      const parts = readdirSync(join(cwd, out)).filter((name) => name.startsWith('part-'));
      t.equal(parts.length, 3);
      const texts = parts.sort().map((part) => read(out, part));
      t.equal(texts.join(''), read(app, 'mr-out-0'), out);
    }
    t.equal(read(`whole-${app}.calls`).match(/map/g)?.length, 3, 'each file is mapped once');
    if (!needsNames) continue;
    t.notOk(existsSync(join(cwd, `split-${app}`, '_SUCCESS')));
    t.match(stderr, `${app} needs to know the file of each line`);
  }
});
