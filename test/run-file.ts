/**
 * Runs tests in a child process. If the process hangs, it gets the signal that makes tap print the
 * running test and the open handles. If it crashes, its output is reported.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';
import { type Ended, type FileReport, readReport } from './tap-report.js';

/** For tap's last words, and for what is to be closed. */
const GRACE_MS = 15_000;

const BEFORE = `--import=${new URL('test-process.js', import.meta.url).href}`;

/** A file and the processes that it started are a group, so that none of them outlives it. */
const groups = new Set<number>();

function endGroup(leader: number): void {
  groups.delete(leader);
  try {
    process.kill(-leader, 'SIGKILL');
  } catch {
    // The processes have already exited, or the OS has no process groups.
  }
}

/** Kills all running test files when the runner is stopped. */
export function endAll(): void {
  for (const leader of groups) endGroup(leader);
}

export function endAllOnSignal(): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      endAll();
      process.exit(1);
    });
  }
}

export interface FileRun extends FileReport {
  readonly seconds: number;
  /** The output of tap. */
  readonly tap: string;
}

export interface RunOptions {
  readonly cwd?: string;
  /** Additional environment variables. */
  readonly env?: NodeJS.ProcessEnv;
  /** Kills the file at once. */
  readonly signal?: AbortSignal;
}

/** Runs one file alone. It counts as hung when it has printed nothing for `silentMs`. */
export async function runFile(
  path: string,
  name: string,
  silentMs: number,
  options: RunOptions = {},
): Promise<FileRun> {
  const began = performance.now();
  const ended = await runProcess(path, silentMs, options);
  const seconds = (performance.now() - began) / 1000;
  return { ...readReport({ ...ended, name }), tap: ended.tap, seconds };
}

export async function runProcess(
  path: string,
  silentMs: number,
  options: RunOptions,
): Promise<Omit<Ended, 'name'>> {
  const child = spawn(process.execPath, [BEFORE, path], {
    // The end of a file that takes too long is up to this one alone.
    env: { ...process.env, ...options.env, TAP_TIMEOUT: '0' },
    cwd: options.cwd,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: SENDS_SIGNALS,
  });
  const leader = child.pid as number;
  groups.add(leader);
  child.once('exit', () => endGroup(leader));
  options.signal?.addEventListener('abort', () => child.kill('SIGKILL'));
  let tap = '';
  let stderr = '';
  let problem = '';
  let timer: NodeJS.Timeout | undefined;
  const giveUp = (): void => {
    problem = 'it hung';
    child.kill(SENDS_SIGNALS ? 'SIGALRM' : 'SIGKILL');
    timer = setTimeout(() => child.kill('SIGKILL'), GRACE_MS);
  };
  const watch = (): void => {
    if (problem !== '') return;
    clearTimeout(timer);
    timer = setTimeout(giveUp, silentMs);
  };
  watch();
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    tap += text;
    watch();
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null];
  clearTimeout(timer);
  if (problem === '' && signal !== null) problem = `killed by ${signal}`;
  if (problem === '' && code !== 0) problem = `exit code ${code}`;
  return { tap, problem, stderr };
}
