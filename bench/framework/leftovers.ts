/**
 * Removes what a benchmark leaves behind when it is killed. `directory` is the benchmark's own
 * temporary directory. Its random name marks the benchmark's processes and other directories.
 */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename } from 'node:path';

const localPrefixOf = (directory: string): string => `${basename(directory)}-bench-`;

/** Creates a directory in the working directory, because the temporary one may be in memory. */
export function localDirectory(): string {
  return mkdtempSync(localPrefixOf(tmpdir()));
}

export function removeLeftovers(directory: string): void {
  // Slurm's job steps leave the benchmark's process group, but inherit its environment.
  for (const pid of existsSync('/proc/self/environ') ? readdirSync('/proc').map(Number) : []) {
    if (!(pid > 0) || pid === process.pid) continue;
    unlessGone(() => {
      const variables = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0');
      if (variables.includes(`TMPDIR=${directory}`)) process.kill(pid, 'SIGKILL');
    });
  }
  const names = unlessGone(() => readdirSync('.')) ?? [];
  const local = names.filter((it) => it.startsWith(localPrefixOf(directory)));
  // A dying server may still create a file.
  for (const it of [directory, ...local]) {
    rmSync(it, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Kills the process group that `pid` leads. */
export function killGroup(pid: number): void {
  unlessGone(() => process.kill(-pid, 'SIGKILL'));
}

/** A process or a directory may have disappeared, or belong to another user. */
function unlessGone<T>(step: () => T): T | undefined {
  try {
    return step();
  } catch {
    return undefined;
  }
}
