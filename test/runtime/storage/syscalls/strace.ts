/** Runs a Node.js program under `strace`, and returns its successful calls on files. */
import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';

export const NO_STRACE =
  spawnSync('strace', ['-V']).status !== 0 && 'no strace: install the package strace';

const CALLS = {
  open: ['open', 'openat'],
  mkdir: ['mkdir', 'mkdirat'],
  rename: ['rename', 'renameat', 'renameat2'],
  remove: ['unlink', 'unlinkat', 'rmdir'],
  write: ['write', 'writev', 'pwrite64', 'pwritev'],
  copy: ['copy_file_range', 'sendfile'],
  sync: ['fsync', 'fdatasync'],
} as const;

type Kind = keyof typeof CALLS;

/** The trace shows this much of each write, which covers a block of a snapshot. */
const DATA_BYTES_MAX = 140_000;
const UNFINISHED = ' <unfinished ...>';

export interface Syscall {
  readonly kind: Kind;
  readonly name: string;
  readonly thread: string;
  /** As `strace` prints them. A descriptor is followed by its path, as in `17</data/file>`. */
  readonly args: string;
  readonly result: number;
  /** The lines of the trace at which the call started and returned. */
  readonly start: number;
  readonly end: number;
}

export async function traceNode(args: readonly string[], output: string): Promise<Syscall[]> {
  // A question mark allows a call that this architecture lacks.
  const names = Object.values(CALLS).flatMap((it) => it.map((name) => `?${name}`));
  const options = ['-f', '-y', '--seccomp-bpf', '-s', `${DATA_BYTES_MAX}`, '-e', `trace=${names}`];
  // Calls through io_uring would be invisible.
  const env = { ...process.env, NODE_OPTIONS: '', UV_USE_IO_URING: '0' };
  const command = [...options, '-o', output, process.execPath, ...args];
  await promisify(execFile)('strace', command, { env });
  return parseTrace(readFileSync(output, 'latin1'));
}

export function parseTrace(trace: string): Syscall[] {
  const calls: Syscall[] = [];
  /** A call takes two lines if another thread makes a call before it returns. */
  const unfinished = new Map<string, { text: string; start: number }>();
  for (const [end, line] of trace.split('\n').entries()) {
    const [prefix = '', thread = '', resumed] = /^(\d+) +(<\.\.\. \w+ resumed>)?/.exec(line) ?? [];
    if (line.endsWith(UNFINISHED)) {
      unfinished.set(thread, { text: line.slice(prefix.length, -UNFINISHED.length), start: end });
      continue;
    }
    const first = resumed === undefined ? undefined : unfinished.get(thread);
    const text = (first?.text ?? '') + line.slice(prefix.length);
    const name = text.slice(0, text.indexOf('('));
    const kind = (Object.keys(CALLS) as Kind[]).find((it) => CALLS[it].some((of) => of === name));
    const resultAt = text.lastIndexOf(' = ');
    const result = Number.parseInt(text.slice(resultAt + 3), 10);
    if (kind === undefined || !(result >= 0)) continue;
    const args = text.slice(name.length + 1, resultAt);
    calls.push({ kind, name, thread, args, result, start: first?.start ?? end, end });
  }
  return calls;
}
