/**
 * Runs a benchmark in a process of its own, so that Ctrl-C needs no help from the benchmark. The
 * process leads a process group, which includes its servers, and has its own temporary directory.
 * The supervisor kills that group and removes the directory.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Failure, failureError } from '../../src/runtime/host/failure.js';
import { SENDS_SIGNALS } from '../../src/runtime/platform/system.js';
import { ConclaveError } from '../../src/runtime/support/errors.js';
import { startFailure } from '../../src/runtime/support/start-failure.js';
import { killGroup, removeLeftovers } from './leftovers.js';
import type { BenchmarkReport, RunSettings } from './runner.js';

/** The argument of `supervised.ts`, as JSON. */
export interface Assignment {
  readonly name: string;
  /** The benchmark's own temporary directory. */
  readonly directory: string;
  readonly settings: Omit<RunSettings, 'progress' | 'onRun' | 'signal'>;
}

export type ChildMessage =
  | { readonly type: 'started' }
  | { readonly type: 'progress'; readonly message: string }
  | { readonly type: 'run'; readonly done: number; readonly total: number }
  | { readonly type: 'report'; readonly report: BenchmarkReport }
  | { readonly type: 'failure'; readonly failure: Failure };

const CHILD = new URL('../supervised.js', import.meta.url);
/** Node.js hangs at its start if it can create only some of its threads. */
const START_SECONDS_MAX = 45;

/** Like `runBenchmark`, for a benchmark of the registry. */
export async function runSupervised(name: string, settings: RunSettings): Promise<BenchmarkReport> {
  const { progress, onRun, signal, ...plain } = settings;
  signal.throwIfAborted();
  const directory = mkdtempSync(join(tmpdir(), 'conclave-'));
  const assignment: Assignment = { name, directory, settings: plain };
  const child = fork(CHILD, [JSON.stringify(assignment)], {
    env: { ...process.env, TMPDIR: directory, TEMP: directory },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
    detached: SENDS_SIGNALS,
  });
  const kill = (): void => killWithServers(child);
  const startTimer = setTimeout(kill, 1000 * START_SECONDS_MAX);
  let outcome: ChildMessage | undefined;
  child.on('message', (it: ChildMessage) => {
    clearTimeout(startTimer);
    if (it.type === 'progress') progress(it.message);
    else if (it.type === 'run') onRun?.(it.done, it.total);
    else outcome = it;
  });
  signal.addEventListener('abort', kill);
  try {
    const [exitCode, exitSignal] = await once(child, 'close');
    signal.throwIfAborted();
    if (outcome === undefined) throw startError(name, exitCode ?? exitSignal);
    if (outcome.type === 'report') return outcome.report;
    if (outcome.type === 'failure') throw failureError(outcome.failure);
    throw new Error(`the benchmark '${name}' exited with ${exitCode ?? exitSignal}`);
  } finally {
    clearTimeout(startTimer);
    signal.removeEventListener('abort', kill);
    kill();
    removeLeftovers(directory);
  }
}

function startError(name: string, exit: number | NodeJS.Signals): ConclaveError {
  const reasons: Record<string, string> = {
    // Node.js aborts if it cannot create its initial threads.
    SIGABRT: 'it could not create a thread (EAGAIN)',
    SIGKILL: 'it was killed or stalled; check the limit on threads (ulimit -u) and the load',
  };
  const reason = new Error(reasons[exit] ?? `it exited with ${exit}`);
  return new ConclaveError('ACTOR_FAILED', startFailure(`the benchmark '${name}'`, reason));
}

function killWithServers(child: ChildProcess): void {
  // On Windows, the children of a Node.js process end with it.
  if (SENDS_SIGNALS && child.pid !== undefined) killGroup(child.pid);
  else child.kill('SIGKILL');
}
