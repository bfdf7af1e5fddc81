/** The process in which `framework/supervisor.ts` runs one benchmark. */
import { describeFailure } from '../src/runtime/host/failure.js';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';
import type { Benchmark } from './framework/benchmark.js';
import { killGroup, removeLeftovers } from './framework/leftovers.js';
import { runBenchmark } from './framework/runner.js';
import type { Assignment, ChildMessage } from './framework/supervisor.js';
import { BENCHMARKS } from './registry.js';

const { name, directory, settings } = JSON.parse(process.argv[2] as string) as Assignment;
const send = (message: ChildMessage, done = (): void => {}): void => {
  process.send?.(message, undefined, undefined, done);
};

/** If the supervisor is killed, the benchmark must clean up by itself. */
function endAsOrphan(): void {
  try {
    removeLeftovers(directory);
  } finally {
    if (SENDS_SIGNALS) killGroup(process.pid);
    process.exit(1);
  }
}

if (!process.connected) endAsOrphan();
process.on('disconnect', endAsOrphan);
// On Windows, Ctrl-C reaches this process too. Its exit must not look like a crash.
if (!SENDS_SIGNALS) for (const key of ['SIGINT', 'SIGBREAK']) process.on(key, () => {});

send({ type: 'started' });
const outcome = await runBenchmark(BENCHMARKS.find((it) => it.name === name) as Benchmark, {
  ...settings,
  signal: new AbortController().signal,
  progress: (message) => send({ type: 'progress', message }),
  onRun: (done, total) => send({ type: 'run', done, total }),
}).then(
  (report): ChildMessage => ({ type: 'report', report }),
  (error): ChildMessage => ({ type: 'failure', failure: describeFailure(error) }),
);
send(outcome, () => process.exit());
