/** Turns test files into jobs, prints each file's result, and adds up the results of a run. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { type NamedRun, planBatches, runBatch, secondsOf } from './batches.js';
import { expectedSeconds } from './durations.js';
import type { Job } from './job-queue.js';
import { COMPILED, nameOf, runsAlone, SILENT_MS, type Suite, suiteOf } from './suites.js';

/**
 * The expected duration of a full batch. Larger batches save little more, and take longer to repeat
 * after a failure. Each file of the slow suites has its own process.
 */
const BATCH_SECONDS: Record<Suite, number> = {
  quick: 25,
  system: 100,
  extended: 0,
  windows: 0,
  long: 0,
};

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export class TestRun {
  readonly runs: NamedRun[] = [];

  jobsFor(paths: readonly string[], suite: Suite, batchSeconds = BATCH_SECONDS[suite]): Job[] {
    const env = {
      ...(suite === 'extended' && { REPEATS: 'only' }),
      // Loading the source maps takes a quarter of a small file's time.
      ...(paths.length === 1 && { CONCLAVE_TEST_SOURCE_MAPS: '1' }),
    };
    const files = paths.map((path) => {
      return { path, name: nameOf(path), expectedSeconds: expectedSeconds(path, suite) };
    });
    const alone = files.filter(({ path }) => runsAlone(path));
    const others = planBatches(
      files.filter((it) => !alone.includes(it)),
      batchSeconds,
    );
    return [...alone.map((it) => [it]), ...others].map((batch, at) => ({
      expectedSeconds: secondsOf(batch),
      isAlone: at < alone.length,
      run: async () => {
        const silentMs = Math.max(...batch.map(({ path }) => SILENT_MS[suiteOf(path)]));
        for (const run of await runBatch(batch, silentMs, { env })) this.#add(run);
      },
    }));
  }

  /** Prints the summary, and saves tap's output in `dist/test/results.tap`. */
  finish(): Counts {
    const { runs } = this;
    const passed = runs.reduce((sum, run) => sum + run.passed, 0);
    const failed = runs.reduce((sum, run) => sum + run.failed, 0);
    const skipped = runs.flatMap((run) => run.skipped);
    // A reader looks at the end of the output, so the failures are listed again.
    for (const { name } of runs.flatMap((run) => run.failures)) console.log(`not ok: ${name}`);
    for (const { name, reason } of skipped) console.log(`skipped: ${name}: ${reason}`);
    writeFileSync(join(COMPILED, 'results.tap'), runs.map(({ tap }) => tap).join('\n'));
    const total = passed + failed + skipped.length;
    console.log(
      `${total} tests in ${runs.length} files: ${failed} not ok, ${skipped.length} skipped`,
    );
    return { passed, failed, skipped: skipped.length };
  }

  #add(run: NamedRun): void {
    this.runs.push(run);
    const { name, passed, failed, failures, skipped, seconds } = run;
    const notes = [
      `${passed} passed`,
      ...(failed > 0 ? [`${failed} failed`] : []),
      ...(skipped.length > 0 ? [`${skipped.length} skipped`] : []),
    ];
    console.log(resultLine(failed === 0, seconds, `${name}: ${notes.join(', ')}`));
    // A test file passes a line to the reader with `t.comment('note: …')`.
    for (const [, note] of run.tap.matchAll(/^# (note: .*)$/gm)) console.log(note);
    for (const { name, details } of failures) {
      console.log(`\nnot ok: ${name}\n${inspect(details, { depth: 6, breakLength: 100 })}\n`);
    }
  }
}

export function resultLine(isOk: boolean, seconds: number, text: string): string {
  return `${isOk ? 'ok    ' : 'not ok'} ${`${seconds.toFixed(1)} s`.padStart(8)}  ${text}`;
}
