/**
 * Loads a user's module in a child process, where it cannot exit, block or modify the caller. A
 * thread is not enough: it shares standard output, and cannot be stopped in a blocking system call.
 */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { interrupted, onAbort } from '../support/aborted.js';
import { ConclaveError, type ErrorCode, usage } from '../support/errors.js';
import { startFailure } from '../support/start-failure.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import {
  type InspectMessage,
  type InspectReply,
  type InspectRequest,
  REPORT_MS,
  TIMEOUT_VARIABLE,
  timedOut,
} from './protocol.js';

export interface InspectOptions {
  /** A module whose export `inspect(url)` returns plain data about the loaded module. */
  readonly inspector: URL;
  /** If present, the inspector gets this second argument, and runs the module itself. */
  readonly input?: object;
  /** The start of an error's message, such as `cannot draw FILE`. */
  readonly prefix: string;
  /** Returns an error's code, given the code that the inspector threw. */
  readonly code: (thrown: ErrorCode | undefined) => ErrorCode;
  readonly signal: AbortSignal | undefined;
  /** The flags for Node.js. By default, the child inherits all but those of the debugger. */
  readonly flags?: readonly string[];
  /** The child's environment; default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** The default timeout. It includes compiling TypeScript, and any data that the module reads. */
const SECONDS = 30;
const SECONDS_MAX = 86_400;
/** The time for the process to start, which does not count towards the module's timeout. */
const STARTUP_MS = 20_000;
/** How long to wait for a dead process's output. Its own children may keep the pipes open. */
const OUTPUT_MS = 200;

/**
 * Returns the inspector's result, or rejects with an error that has the user's file and line. The
 * module's output goes to standard error.
 */
export async function inspectModule<Result>(url: string, options: InspectOptions): Promise<Result> {
  const { inspector, prefix, signal } = options;
  const hasInput = options.input !== undefined;
  const request = { url, inspector: inspector.href, hasInput, timeoutMs: timeoutSeconds() * 1000 };
  const reply = signal?.aborted ? undefined : await runProcess(request, options);
  if (reply === undefined || signal?.aborted) throw interrupted('loading was aborted', signal);
  if (reply.type === 'result') return reply.result as Result;
  const { describeLoadFailure } = await import('./diagnosis.js');
  const message = `${prefix}: ${describeLoadFailure(fileURLToPath(url), reply)}`;
  const cause = Object.assign(new Error(reply.message), { stack: reply.stack });
  throw new ConclaveError(options.code(reply.code), message, { cause });
}

function timeoutSeconds(): number {
  const given = process.env[TIMEOUT_VARIABLE];
  const seconds = Number(given || SECONDS);
  if (seconds > 0 && seconds <= SECONDS_MAX) return seconds;
  throw usage(`${TIMEOUT_VARIABLE} is '${given}'; give a positive number up to ${SECONDS_MAX}`);
}

/** Resolves when the process has exited. */
function runProcess(request: InspectRequest, options: InspectOptions): Promise<InspectReply> {
  const { flags = process.execArgv } = options;
  const child = fork(new URL('./inspect-process.js', import.meta.url), [JSON.stringify(request)], {
    execArgv: flags.filter((it) => !it.startsWith('--inspect')),
    env: options.env,
    serialization: 'advanced',
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  if (options.input !== undefined) child.send?.(options.input, () => {});
  const pipes = [child.stdout, child.stderr];
  for (const pipe of pipes) pipe?.on('data', (bytes: Buffer) => process.stderr.write(bytes));
  let reply: InspectReply | undefined;
  const stop = (first?: InspectReply): void => {
    reply ??= first;
    child.kill('SIGKILL');
  };
  const { timeoutMs } = request;
  const expire = (): void => stop(timedOut(timeoutMs, ''));
  let timer = setTimeout(expire, timeoutMs + STARTUP_MS);
  child.on('message', ({ isLoading, inspected }: InspectMessage) => {
    if (inspected !== undefined) stop(inspected);
    if (isLoading !== true) return;
    clearTimeout(timer);
    timer = setTimeout(expire, timeoutMs + REPORT_MS);
  });
  const unsubscribe = onAbort(options.signal, stop);
  child.once('exit', () => {
    for (const pipe of pipes) setTimeout(() => pipe?.destroy(), OUTPUT_MS).unref();
  });
  return new Promise((resolve) => {
    const end = (message: string): void => {
      clearTimeout(timer);
      unsubscribe();
      resolve(reply ?? { type: 'failed', message, stack: '' });
    };
    child.on('error', (error) => end(startFailure('a process for the module', error)));
    child.once('close', (code, signal) => {
      const advice = 'check whether it ran out of memory or threads';
      end(`the process that loads the module ended (${signal ?? `exit code ${code}`}); ${advice}`);
    });
  });
}
