/**
 * Runs the compiled tests, and prints the counts, the failures and the skipped tests.
 *
 *     node dist/test/run.js [system | extended | long] [OPTION…] [FILE | FOLDER…]
 *
 *     --except PATH         leave out a file or folder; may be repeated
 *     --jobs N              the number of test processes at a time
 *     --one-process         run all files as one batch, to repeat a batch that has failed
 *     --record-durations    update `test/durations.json` from this run
 *
 * The counts are saved in `dist/test/results.json`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { recordDurations } from './durations.js';
import { runJobs } from './job-queue.js';
import { endAllOnSignal } from './run-file.js';
import { COMPILED, compiledPathOf, concurrencyOf, filesAt, filesOf } from './suites.js';
import { TestRun } from './test-run.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    except: { type: 'string', multiple: true },
    jobs: { type: 'string' },
    'one-process': { type: 'boolean' },
    'record-durations': { type: 'boolean' },
  },
});
const [first, ...more] = positionals;
const suite = first === 'system' || first === 'extended' || first === 'long' ? first : 'quick';
const named = suite === 'quick' ? positionals : more;
const filesNamed = (given: string): string[] => filesAt(compiledPathOf(given), suite);
const included = named.length > 0 ? named.flatMap(filesNamed) : filesOf(suite);
const excluded = new Set(values.except?.flatMap(filesNamed));
const paths = included.filter((it) => !excluded.has(it));

endAllOnSignal();
const testRun = new TestRun();
const jobs = testRun.jobsFor(paths, suite, values['one-process'] ? Infinity : undefined);
await runJobs(jobs, Number(values.jobs ?? concurrencyOf(suite)));
const counts = testRun.finish();
writeFileSync(join(COMPILED, 'results.json'), `${JSON.stringify(counts)}\n`);
if (values['record-durations']) recordDurations(testRun.runs, suite);
process.exitCode = counts.failed === 0 && testRun.runs.length > 0 ? 0 : 1;
