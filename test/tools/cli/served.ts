/** Runs `conclave serve` as a child process until the test stops it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { MAIN, NODE, type Runtime } from './child.js';

export interface Served {
  readonly child: ChildProcess;
  readonly port: number;
  /** The first line of standard output. */
  readonly line: string;
  /** Resolves with how it ended. */
  ended(): Promise<{ code: number | null; stdout: string; stderr: string }>;
  /** Sends the signal, and resolves with the same. */
  stop(signal: NodeJS.Signals): ReturnType<Served['ended']>;
}

/**
 * Resolves when it is ready; rejects with what it said when it ended before. `runtime` is what runs
 * the entry point; default: this Node.js.
 */
export async function served(
  words: readonly string[],
  cwd?: string,
  runtime: Runtime = NODE,
): Promise<Served> {
  // Other tests run concurrently.
  const http = words.includes('--no-http') ? [] : ['--http-port', '0'];
  const [command, ...args] = runtime;
  const child = spawn(command, [...args, MAIN, 'serve', ...http, ...words], {
    cwd,
    env: { ...process.env, CI: '', NODE_OPTIONS: '' },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let stdout = '';
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  const closed = once(child, 'close') as Promise<[number | null]>;
  const ready = new Promise<void>((resolve) => {
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout += text;
      if (stdout.includes('\n')) resolve();
    });
  });
  await Promise.race([ready, closed]);
  if (!stdout.includes('\n')) throw new Error(`exit ${child.exitCode}: ${stderr}`);
  const [line = ''] = stdout.split('\n');
  const ended = async () => {
    const [code] = await closed;
    return { code, stdout, stderr };
  };
  return {
    child,
    line,
    port: Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]),
    ended,
    stop: (signal) => {
      child.kill(signal);
      return ended();
    },
  };
}
