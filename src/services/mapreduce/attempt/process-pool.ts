/**
 * Runs the attempts of a user module in one child process, as AttemptPool does in one thread for
 * built-in apps. The process starts on demand, is reused, and is replaced after a crash or an
 * abort.
 *
 * A thread is not enough to contain an out-of-memory error. V8 allows only a small margin above the
 * heap limit, and aborts the whole process if one allocation exceeds it.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { TaskAttempt } from '../../../../actors/mapreduce/tasks-port.js';
import type { AttemptFailure } from '../../../../machines/mapreduce/job-spec.js';
import { bundle } from '../../../runtime/platform/bundle.js';
import { signalBehind } from '../../../runtime/platform/system.js';
import { startFailure } from '../../../runtime/support/start-failure.js';
import { clearTimeout, setTimeout } from '../../../runtime/support/timers.js';
import { typescriptFlags } from '../../../runtime/support/user-module.js';
import type { JobEnvironment } from '../job-environment.js';
import { positionPath } from './attempt-files.js';
import {
  type AttemptRunner,
  heapMebibytes,
  memoryMessage,
  type RunningAttempt,
} from './attempt-pool.js';
import type { ProcessMessage, ProcessRequest } from './attempt-process.js';
import type { WorkerReply } from './attempt-worker.js';

/** How much of a crash report is kept. V8 prints the important part first. */
const DUMP_LENGTH_MAX = 16_384;
/** How long to wait for a dead process's output. Its own children may keep the pipe open. */
const DUMP_MILLIS_MAX = 200;
/** The startup timeout. A process that cannot create its threads may hang forever. */
const UP_MILLIS_MAX = 20_000;

export class ProcessPool implements AttemptRunner {
  readonly #environment: JobEnvironment;
  #process: AttemptProcess | undefined;

  constructor(environment: JobEnvironment = process.env) {
    this.#environment = environment;
  }

  run(attempt: TaskAttempt, progress: SharedArrayBuffer): RunningAttempt {
    if (this.#process?.isUsable !== true) this.#process = new AttemptProcess(this.#environment);
    const process = this.#process;
    const memory = memoryMessage(heapMebibytes(attempt));
    const cells = new Float64Array(progress);
    const ended = process.request({ attempt }, memory, cells).then((reply) => {
      if (process.isDead) readPosition(attempt, cells);
      return reply;
    });
    return { ended, kill: () => void process.kill() };
  }

  async close(): Promise<void> {
    await this.#process?.kill();
  }
}

interface PendingRequest {
  /** The buffer that receives progress updates. */
  readonly cells: Float64Array;
  /** The error message to use if the process runs out of memory. */
  readonly memory: string;
  readonly settle: (reply: WorkerReply) => void;
}

class AttemptProcess {
  readonly #child: ChildProcess;
  readonly #exited: Promise<void>;
  #pending: PendingRequest | undefined;
  #dump = '';
  #isKilled = false;
  /** The error to report if the process dies during startup. Undefined once it has started. */
  #startError: Error | undefined = new Error('it exited during startup');
  isDead = false;

  constructor(env: JobEnvironment) {
    const entry = new URL(bundle('mapreduce-process') ?? './attempt-process.js', import.meta.url);
    // Pass no other flags of the parent, because --eval or --inspect would apply to the child.
    this.#child = fork(entry, [], {
      env,
      execArgv: typescriptFlags(),
      serialization: 'advanced',
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    const keep = (text: string) => {
      this.#dump = (this.#dump + text).slice(0, DUMP_LENGTH_MAX);
    };
    this.#child.stdout?.setEncoding('utf8').on('data', keep);
    this.#child.stderr?.setEncoding('utf8').on('data', keep);
    this.#child.on('message', (message) => this.#handle(message as ProcessMessage));
    const late = setTimeout(() => {
      const why = 'it cannot create enough threads, or the machine is too busy';
      this.#startError = new Error(`it did not start within ${UP_MILLIS_MAX / 1000} s: ${why}`);
      this.#child.kill('SIGKILL');
    }, UP_MILLIS_MAX);
    for (const event of ['message', 'exit', 'error']) {
      this.#child.once(event, () => clearTimeout(late));
    }
    this.#exited = new Promise((resolve) => {
      this.#child.once('exit', (code, endedBy) => {
        const died = () => {
          // On Windows a kill and an exception both exit with 1, but only an exception prints
          // output.
          const hasThrown = code === 1 && this.#dump !== '';
          const signal = hasThrown ? null : (endedBy ?? signalBehind(code));
          // Node.js aborts if it cannot create its initial threads.
          if (signal === 'SIGABRT')
            this.#startError &&= new Error('it could not create a thread (EAGAIN)');
          this.#die((pending) => this.#deathOf(code, signal, pending.memory));
          resolve();
        };
        this.#child.once('close', died);
        setTimeout(died, DUMP_MILLIS_MAX);
      });
      this.#child.on('error', (error) => {
        // With a pid, the error is from a message to an exiting process, and `exit` follows.
        if (this.#child.pid !== undefined) return;
        this.#startError = error;
        this.#die(() => ({ kind: 'exit', message: error.message }));
        resolve();
      });
    });
  }

  get isUsable(): boolean {
    return !this.isDead && !this.#isKilled;
  }

  /** Never rejects. After a kill, it resolves once the process has exited. */
  async request(
    request: ProcessRequest,
    memory: string,
    cells: Float64Array,
  ): Promise<WorkerReply> {
    const reply = await new Promise<WorkerReply>((settle) => {
      this.#pending = { settle, memory, cells };
      // A send error can be ignored, because the exit of the process follows. A process that
      // could not be started may have no `send`.
      this.#child.send?.(request, () => {});
    });
    if (this.#isKilled) await this.#exited;
    return reply;
  }

  /** Resolves when the process has exited. */
  async kill(): Promise<void> {
    this.#isKilled = true;
    this.#child.kill('SIGKILL');
    await this.#exited;
  }

  #handle(message: ProcessMessage): void {
    if (message.type === 'up') this.#startError = undefined;
    else if (message.type === 'progress') this.#pending?.cells.set(message.cells);
    else if (message.type === 'reply') this.#settle(message.reply);
    // Under `--watch`, Node.js sends its own messages on this channel.
    else if (message.type === 'output') process.stderr.write(message.text);
  }

  #settle(reply: WorkerReply): void {
    const pending = this.#pending;
    this.#pending = undefined;
    pending?.settle(reply);
  }

  #die(failureOf: (pending: PendingRequest) => AttemptFailure): void {
    this.isDead = true;
    if (this.#pending === undefined) return;
    if (this.#startError !== undefined && !this.#isKilled) {
      const message = startFailure('a process for the app', this.#startError);
      this.#settle({ type: 'notStarted', message });
    } else this.#settle({ type: 'failed', failure: failureOf(this.#pending) });
  }

  /** Classifies a death. Running out of memory shows as a V8 abort or as the kernel's SIGKILL. */
  #deathOf(code: number | null, signal: string | null, memory: string): AttemptFailure {
    const stack = this.#dump;
    if (/out of memory|allocation failed|invalid size/i.test(stack)) {
      return { kind: 'memory', message: memory, stack };
    }
    if (signal === 'SIGKILL') {
      const message = "the app's process was killed, probably because the system ran out of memory";
      return { kind: 'memory', message };
    }
    const how = signal ?? `exit code ${code}`;
    return { kind: 'exit', message: `the app ended its process (${how})`, stack };
  }
}

/** Reads a dead process's position from its file, which is newer than its last progress message. */
function readPosition(attempt: TaskAttempt, cells: Float64Array): void {
  try {
    const bytes = readFileSync(positionPath(attempt.job.directory, attempt.id));
    if (bytes.length === cells.byteLength) new Uint8Array(cells.buffer).set(bytes);
  } catch {
    // The process died before it read its first input.
  }
}
