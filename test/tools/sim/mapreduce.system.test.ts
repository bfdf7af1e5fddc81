import { t as file } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest, test } from '../../repeats.js';
import { checkSample, seedsUpTo } from './seed-batch.js';

/** Every seed terminates, so a timeout could only fail on a busy machine. */
file.setTimeout(0);

const SEEDS = 100;

/** The rare states that the batch must reach. */
const REACHED = [
  'attempt hung for twice the timeout',
  'attempt taken back',
  'backup task given',
  'bad record skipped',
  'worker crash reported',
  'job failed permanently',
  'late or duplicate completion',
  'map output lost',
  'overtaken call',
  'reduce restarted for a new generation of a map',
  'repeated call',
  'second attempt lost',
  'second attempt won',
  'task given again after the timeout',
  'terminate repeated',
  'worker joined late',
  'worker silent for the timeout',
];

function run(seed: number, bug?: string) {
  return simulate({ scenario: 'mapreduce', seed, nodes: 3 + (seed % 5), bug });
}

scaledTest(
  'mapreduce: under chaos the output is a sequential run’s, byte for byte (S24, S25)',
  (t) => {
    const reached = REACHED.map((what) => `mapreduce: ${what}`);
    checkSample(t, { seeds: SEEDS, sample: seedsUpTo(20), run, reached });
    t.end();
  },
);

scaledTest(
  'mapreduce: a replicated coordinator survives replica failures with the same output',
  (t) => {
    const replicated = (seed: number) =>
      simulate({ scenario: 'mapreduce-replicated', seed, nodes: 4 });
    const reached = ['mapreduce: a replica took the coordinator over', 'mapreduce: repeated call'];
    checkSample(t, { seeds: 6, sample: [1, 2], run: replicated, reached });
    t.end();
  },
);

test('mapreduce: regression seeds pass', (t) => {
  // Seed 668: a worker's last call was lost under faults and failed after them, so it never came
  // back. Seed 990: one turn gave out a backup in a step and lost another task in the next; K10
  // holds of each step.
  for (const seed of [668, 990]) {
    t.same(simulate({ scenario: 'mapreduce', seed }).violations, [], `SEED=${seed}`);
  }
  t.end();
});

test('mapreduce: without faults a job ends in the time that its work takes', (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const { violations } = simulate({ scenario: 'mapreduce', seed, isCalm: true });
    t.same(violations, [], `SEED=${seed}`);
  }
  t.end();
});

test('mapreduce: the simulator catches the injected bugs', (t) => {
  for (const bug of ['reads-unchecked', 'commits-early', 'reports-before-rename']) {
    let caught = 0;
    for (let seed = 1; seed <= 20 && caught === 0; seed++)
      caught = run(seed, bug).violations.length;
    t.equal(caught, 1, bug);
  }
  t.end();
});

test('mapreduce: the same seed gives the same trace hash after another run', (t) => {
  const first = run(7).traceHash;
  run(8);
  t.equal(run(7).traceHash, first);
  t.not(run(8).traceHash, first);
  t.end();
});
