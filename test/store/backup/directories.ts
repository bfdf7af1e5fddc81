/** Copies and compares directories. */
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function copyDirectory(from: string, to: string): void {
  cpSync(from, to, { recursive: true });
}

/** The path and the hash of every regular file in a directory. */
export function filesOf(directory: string, prefix = ''): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return filesOf(path, `${prefix}${entry.name}/`);
    if (!entry.isFile()) return [];
    return [
      `${prefix}${entry.name} ${createHash('sha1').update(readFileSync(path)).digest('hex')}`,
    ];
  });
}
