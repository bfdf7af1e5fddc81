/** The process in which `framework/supervisor.ts` runs one benchmark. */
import { ConclaveError } from '../src/runtime/support/errors.js';
import type { Benchmark } from './framework/benchmark.js';
import { runBenchmark } from './framework/runner.js';
import type { Assignment, ChildMessage } from './framework/supervisor.js';
import { BENCHMARKS } from './registry.js';

const { name, settings } = JSON.parse(process.argv[2] as string) as Assignment;
const send = (message: ChildMessage, done = (): void => {}): void => {
  process.send?.(message, undefined, undefined, done);
};

// If the supervisor is killed, the benchmark must clean up by itself.
const orphaned = new AbortController();
process.on('disconnect', () => orphaned.abort());

const outcome = await runBenchmark(BENCHMARKS.find((it) => it.name === name) as Benchmark, {
  ...settings,
  signal: orphaned.signal,
  progress: (message) => send({ type: 'progress', message }),
  onRun: (done, total) => send({ type: 'run', done, total }),
}).then(
  (report): ChildMessage => ({ type: 'report', report }),
  (error): ChildMessage => {
    return {
      type: 'failure',
      error,
      code: error instanceof ConclaveError ? error.code : undefined,
    };
  },
);
send(outcome, () => process.exit());
