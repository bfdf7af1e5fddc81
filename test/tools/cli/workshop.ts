/** Runs small MapReduce jobs through the CLI, in a folder with input files. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'tap';

/** A folder with these files, to run commands in. */
export function workshop(t: Test, files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-mr-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, 'in'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

export const BOOKS = { 'in/a.txt': 'the cat and the dog', 'in/b.txt': 'the end\n' };

export const outputOf = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => name.startsWith('mr-out-'))
    .flatMap((name) => readFileSync(join(folder, name), 'utf8').split('\n'))
    .filter((line) => line !== '')
    .sort();
