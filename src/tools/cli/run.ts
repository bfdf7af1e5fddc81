/**
 * Parses the command line, runs the command and turns the outcome into an exit code. This is the
 * only place that exits the process. On a normal exit it flushes the output first.
 */

import { packageVersion } from '../../runtime/platform/package-version.js';
import { SENDS_SIGNALS } from '../../runtime/platform/system.js';
import { isCorruption } from '../../runtime/storage/corruption.js';
import { sleep } from '../../runtime/support/timers.js';
import { type CommandSpec, exitCodeOf, type Invocation } from './command.js';
import { Interruption } from './interruption.js';
import { watchShell } from './npm-shell.js';
import { Output, type OutputSettings } from './output.js';
import { asksForJson, parseCommandLine } from './program.js';

/** A stopped server waits this long for the reader of its log, and then drops the unread lines. */
const LOG_DRAIN_MS = 2_000;

/** Runs the command line `words` (without the program name) and exits the process. */
export async function runToExit(
  words: readonly string[],
  specs: readonly CommandSpec[],
): Promise<never> {
  const interruption = new Interruption();
  let output = outputFor({
    json: asksForJson(words),
    quiet: false,
    verbose: words.includes('--verbose'),
    plain: words.includes('--no-color'),
  });
  const end = (exitCode: number): never => {
    output.close();
    process.exit(exitCode);
  };
  survivePipes(interruption, () => output.isLog);
  for (const event of ['uncaughtException', 'unhandledRejection'] as const) {
    process.on(event, (error: unknown) => {
      output.fail(error);
      end(1);
    });
  }
  interruption.listen(process, {
    hasTerminal: process.stdout.isTTY === true || process.stderr.isTTY === true,
    onFirst: () => output.interrupted(),
    onSecond: (exitCode, name) => {
      output.close();
      // `process.exit` waits for worker threads, which may be blocked on a slow disk, so re-raise
      // the signal instead. PID 1 in a container ignores that signal and falls back to `exit`.
      process.removeAllListeners(name);
      process.kill(process.pid, SENDS_SIGNALS ? name : 'SIGKILL');
      process.exit(exitCode);
    },
  });
  watchShell(() => {
    if (!interruption.isHungUp) process.emit('SIGTERM', 'SIGTERM');
  });
  const exitCode = await run().catch(reportFailure);
  // A server has closed its store by now. Other commands print results, which must arrive whole.
  await (output.isLog ? Promise.race([drained(), sleep(LOG_DRAIN_MS)]) : drained());
  return end(exitCode);

  async function run(): Promise<number> {
    const request = parseCommandLine(words, {
      specs,
      version: packageVersion(),
      colours: output.colours,
      columns: Math.min(100, process.stdout.columns || 80),
    });
    if (request.kind === 'text') {
      // Only whole commands are respelled, because the help's prose is already wrapped.
      output.write(`${request.text.replace(/^ {2}conclave .*/gm, (it) => output.pasteable(it))}\n`);
      return 0;
    }
    output = outputFor(request.settings);
    const { operands, values, given, spec } = request;
    const invocation = { operands, values, given, output, signal: interruption.signal };
    return await spec.run(invocation as unknown as Invocation<never>);
  }

  function reportFailure(error: unknown): number {
    // A signal's exit code would hide that the shutdown has lost data.
    if (isCorruption(error)) {
      output.fail(error);
      return exitCodeOf(error);
    }
    const { signal, exitCode } = interruption;
    // An abort without a signal means that the reader closed standard output. That is no error.
    if (signal.aborted && exitCode === undefined) return 0;
    output.fail(signal.aborted ? signal.reason : error);
    return exitCode ?? exitCodeOf(error);
  }
}

function outputFor(settings: OutputSettings): Output {
  return new Output({ stdout: process.stdout, stderr: process.stderr, env: process.env }, settings);
}

/** The error codes for a closed pipe (`EOF` on Windows) and a closed terminal. */
const CLOSED = ['EPIPE', 'EOF', 'EIO'];

/**
 * Stops the command quietly if its output is closed, as in `conclave … | head -1`. A message that
 * cannot be logged, for example because the log's disk is full, is dropped.
 */
function survivePipes(interruption: Interruption, isLog: () => boolean): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (CLOSED.includes(error.code ?? '')) interruption.abandon();
    else if (!isLog()) throw error;
  });
  process.stderr.on('error', () => {});
}

/** Resolves when standard output and standard error are flushed or closed. */
async function drained(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise<void>((resolve) => {
      if (stream.destroyed) resolve();
      else stream.write('', () => resolve());
    });
  }
}
