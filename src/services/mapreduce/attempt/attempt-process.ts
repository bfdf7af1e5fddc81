/**
 * The child process that runs the attempts of a user module. Its main thread only supervises: it
 * passes each attempt to a thread (attempt/attempt-pool.ts), reports progress to the worker actor,
 * and exits immediately if that actor is gone. If V8 aborts because the thread is out of memory,
 * only this process dies. attempt/process-pool.ts is the parent's side.
 */

import type { TaskAttempt } from '../../../../actors/mapreduce/tasks-port.js';
import { STOP_SIGNALS } from '../../../runtime/platform/system.js';
import { clearInterval, setInterval } from '../../../runtime/support/timers.js';
import { withUserLine } from '../user-line.js';
import { AttemptPool } from './attempt-pool.js';
import { makeProgressBuffer, reportMillis } from './attempt-progress.js';
import type { WorkerReply } from './attempt-worker.js';

/** A request to the process, which handles one at a time. */
export interface ProcessRequest {
  readonly attempt: TaskAttempt;
}

export type ProcessMessage =
  /** The process has started. */
  | { readonly type: 'up' }
  /** A copy of the progress buffer, sent when it has changed. */
  | { readonly type: 'progress'; readonly cells: Float64Array }
  | { readonly type: 'reply'; readonly reply: WorkerReply }
  /** Output that user code printed. */
  | { readonly type: 'output'; readonly text: string | Uint8Array };

const pool = new AttemptPool();

function send(message: ProcessMessage): void {
  // The callback suppresses the error if the parent is gone. The `disconnect` handler then exits.
  process.send?.(message, undefined, undefined, () => {});
}

async function handle({ attempt }: ProcessRequest): Promise<WorkerReply> {
  const buffer = makeProgressBuffer();
  const shared = new Float64Array(buffer);
  let last = shared.slice();
  const report = () => {
    const cells = shared.slice();
    if (cells.every((value, i) => value === last[i])) return;
    last = cells;
    send({ type: 'progress', cells });
  };
  // The actor's own polling adds a second delay, so report at twice the polling rate to keep the
  // total delay low.
  const timer = setInterval(report, reportMillis(attempt.job) / 2);
  const reply = await pool.run(attempt, buffer).ended;
  clearInterval(timer);
  report();
  if (reply.type !== 'failed') return reply;
  const { failure } = reply;
  const message = withUserLine(failure.message, failure.stack);
  return { ...reply, failure: { ...failure, message } };
}

// Send the output of user code to the actor. The real standard error is for V8's crash reports.
process.stderr.write = (text: string | Uint8Array, ...rest: unknown[]): boolean => {
  send({ type: 'output', text });
  const callback = rest.find((argument) => typeof argument === 'function');
  if (callback !== undefined) process.nextTick(callback as () => void);
  return true;
};

// Ctrl-C signals every process of the terminal, but only the parent decides how the job stops.
for (const signal of Object.keys(STOP_SIGNALS)) process.on(signal, () => {});

// Use SIGKILL, because a normal exit could wait for user code.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));

process.on('message', (request: ProcessRequest) => {
  void handle(request).then((reply) => send({ type: 'reply', reply }));
});

send({ type: 'up' });
