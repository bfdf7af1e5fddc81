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

/** Lists the files of the words that occur at least `MIN_COUNT` times, with the local hour. */
export const FREQUENT_WORDS = `export function map(file, text, emit) {
  for (const word of text.match(/\\w+/g)) emit(word, file);
}
export function reduce(word, files) {
  if (files.length < Number(process.env.MIN_COUNT ?? 0)) return null;
  return [...new Set(files)].map((file) => file + ' ' + new Date(0).getHours());
}`;
export const FREQUENT_ENV = { MIN_COUNT: '2.000001', TZ: 'Asia/Tokyo' };
/** The output of `FREQUENT_WORDS` for `BOOKS` and `FREQUENT_ENV`. */
export const FREQUENT_OUTPUT = ['the in/a.txt 9', 'the in/b.txt 9'];

/** Counts words with a stream, an iterator and counters. The file `fail` makes reduces throw. */
export const STREAMED_WORDS = `import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
export async function* mapStream(file, input, emit, { count }) {
  for await (const line of createInterface({ input })) {
    count('lines');
    for (const word of line.match(/\\w+/g)) yield [word, 1];
  }
}
export function reduceIterator(word, ones, { count }) {
  count('__proto__');
  if (existsSync('fail')) throw new Error('the database is down');
  return [...ones].length;
}`;
export const STREAMED_OUTPUT = ['and 1', 'cat 1', 'dog 1', 'end 1', 'the 3'];
export const STREAMED_COUNTERS = [
  ['__proto__', 5],
  ['lines', 2],
];

export const outputOf = (folder: string): string[] =>
  readdirSync(folder)
    .filter((name) => name.startsWith('mr-out-'))
    .flatMap((name) => readFileSync(join(folder, name), 'utf8').split('\n'))
    .filter((line) => line !== '')
    .sort();
