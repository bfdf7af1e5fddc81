import { test } from 'tap';
import type { ClientNews, JobStatusResult } from '../../../machines/mapreduce/messages.js';
import { type SimJob, sequentialRun } from '../../../src/tools/scenarios/mapreduce-app.js';
import { checkJob } from '../../../src/tools/scenarios/mapreduce-verdict.js';

const FULL: ClientNews = { type: 'commitFailed', message: 'the disk is full' };

function verdictOf(
  phase: string,
  news: ClientNews,
  more: { failure?: string; variant?: string } = {},
) {
  const { failure = null, variant = 'none' } = more;
  const status = { phase, failure: failure && { message: failure }, report: { skipped: [] } };
  const job = { variant, inputs: [], plan: [], reduces: 0 } as unknown as SimJob;
  const ending = { job, news, committed: [], sometimes: () => {} };
  return checkJob(status as unknown as JobStatusResult, ending);
}

test('mapreduce: the outcome of a job must match its input and its user’s actions', (t) => {
  t.equal(verdictOf('succeeded', { type: 'committed' }), undefined);
  t.match(verdictOf('succeeded', { type: 'cancel' }), /without its output/);
  t.equal(verdictOf('cancelled', { type: 'cancel' }), undefined);
  t.match(verdictOf('cancelled', { type: 'committed' }), /cancelled without a request/);
  t.equal(verdictOf('failed', FULL, { failure: 'the disk is full' }), undefined);
  t.match(
    verdictOf('failed', FULL, { failure: 'map task 3 failed' }),
    /the job failed: map task 3/,
  );
  t.equal(
    verdictOf('failed', FULL, { failure: 'map task 3 failed', variant: 'poison' }),
    undefined,
  );
  t.match(
    verdictOf('succeeded', { type: 'committed' }, { variant: 'poison' }),
    /in spite of a poisoned/,
  );
  t.end();
});

test('mapreduce: a wrong output is reported by its first differing line', (t) => {
  const job: SimJob = { variant: 'none', inputs: ['a be be\n'], plan: [], reduces: 1 };
  const report = { skipped: [], named: [['reduce', 1]] };
  const status = { phase: 'succeeded', report } as unknown as JobStatusResult;
  const check = (...committed: string[]) => {
    return checkJob(status, {
      job,
      news: { type: 'committed' },
      committed,
      sometimes: () => {},
    });
  };
  t.equal(check(...sequentialRun(job)), undefined);
  t.equal(
    check('a 1\nbe 1\n'),
    'S24: mr-out-0 has "be 1" in line 2, but a sequential run produces "be 2"',
  );
  t.match(check(''), 'has nothing in line 1');
  t.match(check('a 1\nbe 2'), '"be 2" without a newline in line 2');
  t.match(check('a 1\nbe 2\nsea 1\n'), /"sea 1" in line 3, .* nothing$/);
  t.match(check(), 'the number of output files is 0');
  report.named = [['reduce', 2]];
  t.match(check(...sequentialRun(job)), 'the counters show 0 maps and 2 reduces');
  t.end();
});
