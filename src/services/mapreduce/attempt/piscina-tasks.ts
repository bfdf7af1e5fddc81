/**
 * The production tasks port. It runs the attempts of one worker actor, one at a time, and reports
 * their progress and outcome as events. A built-in app runs in a nested thread, and a user module
 * runs in a child process.
 */

import { isDeepStrictEqual } from 'node:util';
import {
  TASKS_PORT,
  type TaskAttempt,
  type TasksPort,
} from '../../../../actors/mapreduce/tasks-port.js';
import type {
  AttemptFailure,
  AttemptId,
  JobSpec,
  Progress,
} from '../../../../machines/mapreduce/job-spec.js';
import type { AttemptEvent } from '../../../../machines/mapreduce/mr-worker.js';
import type { PortContext } from '../../../runtime/host/binding.js';
import { removeFile, removeTree } from '../../../runtime/storage/files/held-files.js';
import { clearInterval, setInterval } from '../../../runtime/support/timers.js';
import type { JobEnvironment } from '../job-environment.js';
import { type FrequentKey, withFrequentKey } from '../sort/frequent-key.js';
import { positionPath, resultPath, scratchPath } from './attempt-files.js';
import { AttemptPool, type AttemptRunner, type RunningAttempt } from './attempt-pool.js';
import { makeProgressBuffer, ProgressReader, reportMillis } from './attempt-progress.js';
import type { WorkerReply } from './attempt-worker.js';
import { ProcessPool } from './process-pool.js';

interface Current {
  readonly attempt: TaskAttempt;
  readonly running: RunningAttempt;
  readonly progress: ProgressReader;
  readonly timer: NodeJS.Timeout;
  isAborted: boolean;
}

/** The context of an actor, or the subset that a standalone task provides. */
type TasksContext = Pick<PortContext, 'complete' | 'onStop'> & Partial<PortContext>;

interface TasksOptions {
  /** The environment of a user module; default: that of this thread. */
  readonly environment?: JobEnvironment;
  /** Called if no thread or process can be started. By default it throws. */
  readonly notStarted?: (message: string) => void;
}

function crash(message: string): never {
  throw new Error(message);
}

export class PiscinaTasks implements TasksPort {
  readonly #context: TasksContext;
  readonly #notStarted: (message: string) => void;
  readonly #pools: Readonly<Record<JobSpec['app']['type'], AttemptRunner>>;
  /**
   * The directory of each attempt. It is kept so that the attempt's files can be removed if the
   * attempt is aborted after it has ended.
   */
  readonly #directories = new Map<AttemptId, string>();
  /** Attempts that wait for the thread, oldest first. */
  #queue: TaskAttempt[] = [];
  #current: Current | undefined;

  constructor(context: TasksContext, { environment, notStarted = crash }: TasksOptions = {}) {
    this.#context = context;
    this.#notStarted = notStarted;
    this.#pools = { builtin: new AttemptPool(), module: new ProcessPool(environment) };
    context.onStop(() => this.stop());
  }

  start(attempt: TaskAttempt): void {
    this.#directories.set(attempt.id, attempt.job.directory);
    this.#queue.push(attempt);
    this.#startNext();
  }

  abort(id: AttemptId): void {
    this.#queue = this.#queue.filter((waiting) => waiting.id !== id);
    const current = this.#current;
    if (current?.attempt.id === id) {
      current.isAborted = true;
      current.running.kill();
    } else this.#remove(id);
  }

  /** The frequent key that the running attempt is reducing, if any. */
  get frequentKey(): FrequentKey | undefined {
    return this.#current?.progress.frequentKey;
  }

  #startNext(): void {
    if (this.#current !== undefined) return;
    const attempt = this.#queue.shift();
    if (attempt === undefined) return;
    const buffer = makeProgressBuffer();
    const progress = new ProgressReader(buffer);
    const running = this.#pools[attempt.job.app.type].run(attempt, buffer);
    const timer = this.#watch(attempt, progress);
    const current = { attempt, running, progress, timer, isAborted: false };
    this.#current = current;
    running.ended.then((reply) => this.#end(current, reply)).catch((error) => this.#crash(error));
  }

  /** Crashes only this actor. An unhandled rejection would end all actors of a shared thread. */
  #crash(error: unknown): void {
    const { thread } = this.#context;
    if (thread === undefined) throw error;
    thread.guard(() => {
      throw error;
    });
  }

  #end(current: Current, reply: WorkerReply): void {
    const { attempt, progress, timer } = current;
    clearInterval(timer);
    this.#current = undefined;
    if (current.isAborted) {
      this.#remove(attempt.id);
    } else if (reply.type === 'finished') {
      const { files, counters } = reply;
      this.#report({ type: 'attemptFinished', attempt: attempt.id, files, counters });
    } else if (reply.type === 'failed') {
      this.#remove(attempt.id);
      const failure = withPosition(reply.failure, attempt, progress);
      this.#report({ type: 'attemptFailed', attempt: attempt.id, failure });
    } else if (reply.type === 'notStarted') {
      // Crash the worker. Other workers take over its task, and it restarts after a backoff.
      this.#notStarted(reply.message);
    }
    this.#startNext();
  }

  /** Reports that the attempt is starting, then polls its progress and reports each change. */
  #watch(attempt: TaskAttempt, reader: ProgressReader): NodeJS.Timeout {
    let last: Progress = reader.read();
    this.#report({ type: 'attemptProgress', attempt: attempt.id, progress: last });
    return setInterval(() => {
      const progress = reader.read();
      if (isDeepStrictEqual(last, progress)) return;
      last = progress;
      this.#report({ type: 'attemptProgress', attempt: attempt.id, progress });
    }, reportMillis(attempt.job));
  }

  #remove(id: AttemptId): void {
    const directory = this.#directories.get(id);
    if (directory === undefined) return;
    this.#directories.delete(id);
    const result = resultPath(directory, id);
    for (const path of [result, `${result}.tmp`, positionPath(directory, id)]) {
      removeFile(path);
    }
    removeTree(scratchPath(directory, id));
  }

  async stop(): Promise<void> {
    this.#queue = [];
    const current = this.#current;
    if (current !== undefined) this.abort(current.attempt.id);
    await current?.running.ended;
    await Promise.all(Object.values(this.#pools).map((pool) => pool.close()));
  }

  #report(event: AttemptEvent): void {
    this.#context.complete(TASKS_PORT, event);
  }
}

/** Adds the file, record or key that the attempt was processing to its failure. */
function withPosition(
  failure: AttemptFailure,
  attempt: TaskAttempt,
  reader: ProgressReader,
): AttemptFailure {
  if (attempt.task.kind !== 'map') return withFrequentKey(failure, reader.frequentKey);
  const { input, record } = reader.position;
  const split = attempt.task.splits.find((candidate) => candidate.input === input);
  return { ...failure, ...(split && { file: split.file }), ...(record && { record }) };
}
