/**
 * Keeps a filter alive under Hadoop Streaming. Hadoop kills a task that neither reads, writes nor
 * reports its status for `mapreduce.task.timeout`, and the map filter writes nothing until it has
 * mapped all of its input. A separate thread reports the status, because the app may block the main
 * thread.
 *
 * The `reporter:status:` lines stop after `mapreduce_task_timeout` without progress.
 */
import { Worker } from 'node:worker_threads';
import { messageOf } from '../../../runtime/support/errors.js';

/** Hadoop Streaming exports the job's configuration as variables, with `_` instead of `.`. */
const HADOOP_VARIABLE = /^(mapred(uce)?_(task|job|map)_|map_input_file$)/;
const DEFAULT_TASK_TIMEOUT_MS = 600_000;
const INTERVAL_MS_MAX = 5_000;
const REPORTS_PER_TIMEOUT = 10;

export interface StatusThreadData {
  /** The buffer of the filter's `ProgressWriter`. */
  readonly progress: SharedArrayBuffer;
  /** What a line on standard error must start with for Hadoop to interpret it. */
  readonly prefix: string;
  readonly intervalMs: number;
  /** Reports stop after this long without progress, so that Hadoop still kills a hung task. */
  readonly stalledMs: number;
}

/** Returns `StatusThreadData.prefix`, or undefined outside of Hadoop. */
export function reporterPrefix(): string | undefined {
  const { env } = process;
  if (!Object.keys(env).some((name) => HADOOP_VARIABLE.test(name))) return undefined;
  return env['stream_stderr_reporter_prefix'] ?? 'reporter:';
}

/** Reports the status until the process exits. Does nothing outside of Hadoop. */
export function reportStatusToHadoop(
  progress: SharedArrayBuffer,
  warn: (message: string) => void,
): void {
  const { env } = process;
  const prefix = reporterPrefix();
  if (prefix === undefined) return;
  const configured = Number(env['mapreduce_task_timeout'] ?? env['mapred_task_timeout']);
  const timeoutMs = configured > 0 ? configured : DEFAULT_TASK_TIMEOUT_MS;
  const workerData: StatusThreadData = {
    progress,
    prefix,
    intervalMs: Math.min(INTERVAL_MS_MAX, timeoutMs / REPORTS_PER_TIMEOUT),
    stalledMs: timeoutMs,
  };
  const onError = (error: unknown): void => {
    warn(`cannot report status to Hadoop, which may kill a slow task: ${messageOf(error)}`);
  };
  try {
    const entry = new URL('./hadoop-status-thread.js', import.meta.url);
    new Worker(entry, { workerData }).on('error', onError).unref();
  } catch (error) {
    onError(error);
  }
}
