/** Runs the built CLI as a child process, as a user would. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';

export const MAIN = fileURLToPath(new URL('../../../src/cli/main.js', import.meta.url));
export const START = fileURLToPath(new URL('../../../src/cli/start.js', import.meta.url));

/** A program that runs JavaScript files, with its arguments. */
export type Runtime = readonly [command: string, ...args: string[]];

export const NODE: Runtime = [process.execPath];

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  /** Default: this Node.js. */
  readonly runtime?: Runtime;
  readonly entry?: string;
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  /** The standard input. Default: empty. */
  readonly stdin?: string;
  /** The encoding of standard output; default UTF-8. */
  readonly encoding?: BufferEncoding;
  /** Called with each piece of standard error; may send signals. */
  readonly onStderr?: (text: string, kill: (signal: NodeJS.Signals) => void) => void;
  /** The same of all that came on standard output. */
  readonly onStdout?: (text: string, kill: (signal: NodeJS.Signals) => void) => void;
  /** Sends the signal once the file exists. */
  readonly killWhen?: { readonly exists: string; readonly signal: NodeJS.Signals };
  /** Stop reading standard output after its first piece, as `| head -1` does. */
  readonly closeStdout?: boolean;
}

/** Nothing that a terminal or a CI machine has set may leak into what is tested. */
const CLEAN = {
  CI: undefined,
  NO_COLOR: undefined,
  FORCE_COLOR: undefined,
  NODE_OPTIONS: undefined,
};

export function conclave(words: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const [command, ...args] = options.runtime ?? NODE;
  const child = spawn(command, [...args, options.entry ?? MAIN, ...words], {
    cwd: options.cwd,
    env: { ...process.env, ...CLEAN, ...options.env },
    stdio: [options.stdin === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  }) as ChildProcessByStdio<Writable | null, Readable, Readable>;
  child.stdin?.end(options.stdin);
  let stdout = '';
  let stderr = '';
  child.stdout.setEncoding(options.encoding ?? 'utf8').on('data', (text: string) => {
    stdout += text;
    options.onStdout?.(stdout, (signal) => child.kill(signal));
    if (options.closeStdout === true) child.stdout.destroy();
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
    options.onStderr?.(text, (signal) => child.kill(signal));
  });
  const { killWhen } = options;
  const watch =
    killWhen &&
    setInterval(() => {
      if (!existsSync(killWhen.exists)) return;
      clearInterval(watch);
      child.kill(killWhen.signal);
    }, 20);
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code, signal) => {
      clearInterval(watch);
      resolve({ code, signal, stdout, stderr });
    });
  });
}
