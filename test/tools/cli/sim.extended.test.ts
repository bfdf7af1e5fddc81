import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'tap';
import { readTrace } from '../../../src/runtime/trace/trace-file.js';
import { SimCoverage } from '../../../src/tools/cli/sim-coverage.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { conclave } from './child.js';
import { runHere } from './in-process.js';

const FAST = ['--duration', '2'];

test('sim: the hash and the failures do not depend on the number of jobs', async (t) => {
  const range = ['sim', '--seeds', '1..6', '--bug', 'adds-twice', '--json'];
  const [one, two] = await Promise.all([
    conclave([...range, '--jobs', '1']),
    conclave([...range, '--jobs', '2']),
  ]);
  t.equal(one.code, 1, 'an invariant failed');
  t.equal(two.code, 1);
  const [a, b] = [JSON.parse(one.stdout), JSON.parse(two.stdout)];
  t.match(a, { seeds: 6, firstSeed: 1, lastSeed: 6, ratio: Number, simSeconds: Number });
  t.match(a.traceHash, /^[0-9a-f]{16}$/);
  t.match(a.scenarios, [{ scenario: 'exactly-once', seeds: 6, threadSeconds: Number }]);
  const timeless = { ratio: 0, scenarios: [] };
  t.same({ ...a, ...timeless }, { ...b, ...timeless });
  const [first] = a.failures;
  const { scenario, seed, step, invariant } = first;
  t.match(first.replay, `conclave sim --scenario ${scenario} --seed ${seed}`);

  t.match(first.replay, / --bug adds-twice$/);
  const words = first.replay.split(' ').slice(1);
  const replayed = await conclave(words);
  t.equal(replayed.code, 1);
  t.match(
    replayed.stdout.split('\n')[0],
    `SEED=${seed} SCENARIO=${scenario} STEP=${step} INVARIANT=${invariant} ${first.replay}`,
  );
  t.match(
    replayed.stdout,
    /^1 seed, 1 failure; \d+ s of exactly-once simulated in .* trace hash [0-9a-f]{16}$/m,
  );
});

test('sim: --bug all reports which invariant caught each bug, and after how many seeds', async (t) => {
  const allBugs = ['sim', '--scenario', 'exactly-once', '--bug', 'all'];
  const [json, blind] = await Promise.all([
    conclave([...allBugs, '--duration', '8', '--jobs', '2', '--json']),
    conclave([...allBugs, '--duration', '0', '--seeds', '1..1']),
  ]);
  t.equal(json.code, 0);
  const { kills, survivors } = JSON.parse(json.stdout);
  t.same(survivors, []);
  t.match(kills[0], { scenario: 'exactly-once', bug: 'answers-early', invariant: String });
  t.ok(kills.every(({ seed, seeds }: Record<string, number>) => seed === seeds));
  t.equal(blind.code, 1, 'a bug that survives is a failure');
  t.match(
    blind.stdout,
    /^bug .* seeds\n(.*\n)*adds-twice +exactly-once +any +not caught in 1 seed\n/,
  );
  t.match(blind.stdout, new RegExp(`\\d of ${kills.length} bugs caught`));
});

test('sim: a seed has the same hash as in the library, and a readable trace', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-sim-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'run.jsonl');
  const [traced, random, listed] = await Promise.all([
    conclave(['sim', '--seed', '7', ...FAST, '--trace', file, '--json', '--quiet']),
    conclave(['sim', ...FAST]),
    conclave(['sim', '--list']),
  ]);
  const run = simulate({ seed: 7, durationMicros: 2_000_000 });
  t.match(traced, { code: 0, stderr: '' });
  t.match(JSON.parse(traced.stdout), { seeds: 1, failures: [], traceHash: run.traceHash });
  const trace = readTrace(readFileSync(file, 'utf8').split('\n'));
  t.match(trace.header, { seed: '7', scenario: run.scenario });
  t.match(random, { code: 0, stdout: /^seed \d+\n1 seed, 0 failures; / });
  t.match(listed, { code: 0, stdout: /^swarm +.*\n[a-z-]+ / });
});

test('sim: --coverage counts seeds, whatever the number of jobs, and changes no run', async (t) => {
  const run = (seeds: string, ...words: readonly string[]) => {
    return conclave(['sim', '--scenario', 'mapreduce', '--seeds', seeds, ...FAST, ...words]);
  };
  const [plain, one, two, text, ...halves] = await Promise.all([
    run('1..4', '--json'),
    run('1..4', '--json', '--coverage'),
    run('1..4', '--json', '--coverage', '--jobs', '2'),
    run('1..4', '--coverage'),
    run('1..2', '--json', '--coverage'),
    run('3..4', '--json', '--coverage'),
  ]);
  const [a, b] = [JSON.parse(one.stdout), JSON.parse(two.stdout)];
  t.equal(a.traceHash, JSON.parse(plain.stdout).traceHash);
  t.match(a, { scenario: 'mapreduce', firstSeed: 1, lastSeed: 4 });
  t.same(a.coverage, b.coverage);
  const joined = new SimCoverage();
  for (const { stdout } of halves) joined.addReport(JSON.parse(stdout).coverage);
  t.same(joined.report(), a.coverage, 'the halves of the range make the whole');
  const { idleCharts, transitions } = a.coverage;
  t.ok(idleCharts.includes('raft') && !idleCharts.includes('mr-worker'));
  const start = { chart: 'mr-worker', state: 'configuring', event: 'configReceived' };
  const found = transitions.filter((way: typeof start) => {
    return way.state === start.state && way.event === start.event;
  });
  t.match(found, [{ ...start, guard: null, taken: 4, refused: null }]);
  t.match(
    text.stdout,
    /\nseeds 1\.\.4 of mapreduce: \d+ of \d+ outcomes of transitions covered; not covered: \d+ transitions,/,
  );
});

test('sim: an interrupted run reports its progress', async (t) => {
  let isStopped = false;
  const words = ['sim', '--seeds', '1..1000000', '--bug', 'answers-early', '--duration', '8'];
  const { code, stderr } = await conclave(words, {
    onStdout: (_, kill) => {
      if (!isStopped) kill('SIGINT');
      isStopped = true;
    },
  });
  t.equal(code, 130);
  const [, last, next] =
    /seeds 1\.\.(\d+) have run; failed: \d.*\n.*--seeds (\d+)\.\./.exec(stderr) ?? [];
  t.equal(Number(next), Number(last) + 1);
});

test('sim: bad options are refused before anything runs', async (t) => {
  const cases: [string, RegExp][] = [
    ['--seed 1 --seeds 1..2', /cannot be combined/],
    ['--seeds 5..3', /--seeds must be A\.\.B .* such as 1\.\.1000, not '5\.\.3'/],
    ['--scenario drills', /no scenario 'drills'; there are swarm, /],
    ['--bug nope', /unknown bug 'nope'; the available bugs are: /],
    ['--seeds 1..2 --trace x', /--trace needs one seed/],
    ['--nodes 0', /--nodes must be a whole number from 1 to 64, not '0'/],
    ['--duration -1', /--duration must be a number of seconds from 0 to 86400, .* not '-1'/],
  ];
  for (const [words, message] of cases) {
    await t.rejects(runHere(['sim', ...words.split(' ')]), { code: 'USAGE', message }, words);
  }
  const trace = await conclave(['sim', '--seed', '1', '--trace', '/nope/run.jsonl']);
  t.match(trace, {
    code: 1,
    stdout: '',
    stderr: /cannot write the trace '\/nope\/run.jsonl': ENOENT/,
  });
  t.notOk(existsSync('x'));
});

test('sim: it stops on a signal, with that exit code, and on a closed pipe', async (t) => {
  const endless = ['sim', '--seeds', '1..100000000', '--bug', 'adds-twice'];
  const killer = (signal: NodeJS.Signals) => {
    let isSent = false;
    return (_: string, kill: (signal: NodeJS.Signals) => void) => {
      if (!isSent) kill(signal);
      isSent = true;
    };
  };
  const [int, term, head] = await Promise.all([
    conclave(endless, { onStderr: killer('SIGINT') }),
    conclave([...endless, '--json'], { onStderr: killer('SIGTERM') }),
    conclave(endless, { closeStdout: true }),
  ]);
  t.match(int, { code: 130, signal: null, stderr: /\nerror: stopped by SIGINT\n$/ });
  t.match(term, { code: 143, signal: null });
  t.same(JSON.parse(term.stdout), {
    error: { code: 'INTERRUPTED', message: 'stopped by SIGTERM' },
  });
  t.match(head, { code: 0, stdout: /^SEED=/ });
  t.notMatch(head.stderr, /EPIPE|\n +at /);
});
