/**
 * The reference implementation, which runs an app over the files in one thread, with a Map. It
 * shares only the app loader with the engine, so tests can use it to check the engine's results.
 */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import type { AppOptions, AppReference } from '../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Counting, Emit } from './app.js';
import { loadApp } from './app-loader.js';
import type { Value } from './sort/record-stream.js';

/** The reference compares only output, so it ignores counters. */
const COUNTING: Counting = { count: () => {} };

/** An app in its simplest form. `map` can emit or return its pairs, and may be asynchronous. */
export interface SequentialApp {
  map?(file: string, contents: string, emit: Emit, counting: Counting): unknown;
  mapStream?(file: string, stream: Readable, emit: Emit, counting: Counting): unknown;
  mapBytes?(
    file: string,
    bytes: Uint8Array,
    emit: (start: number, end: number, count?: number) => void,
    counting: Counting,
  ): unknown;
  reduce?(key: string, values: Value[], counting: Counting): unknown;
  reduceIterator?(key: string, values: Iterable<Value>, counting: Counting): unknown;
  /** The output has only the key, once per value (`sort`). */
  readonly keysOnly?: boolean;
}

export interface SequentialFile {
  /** The file name that the app sees. */
  readonly file: string;
  readonly path: string;
}

/** Returns the job's `key value` lines, sorted by the bytes of their keys. */
export async function runSequentially(
  app: SequentialApp,
  files: readonly SequentialFile[],
): Promise<string[]> {
  const groups = new Map<string, Value[]>();
  const emit: Emit = (key, value) => {
    const values = groups.get(String(key));
    if (values === undefined) groups.set(String(key), [value]);
    else values.push(value);
  };
  for (const { file, path } of files) await mapOne(app, file, readFileSync(path), emit);
  const keys = [...groups.keys()].map((key) => ({ key, bytes: Buffer.from(key) }));
  keys.sort((a, b) => Buffer.compare(a.bytes, b.bytes));
  const lines: string[] = [];
  for (const { key } of keys) {
    const values = groups.get(key) as Value[];
    if (app.keysOnly === true) for (const _ of values) lines.push(key);
    else {
      const result = await (app.reduce === undefined
        ? app.reduceIterator?.(key, values.values(), COUNTING)
        : app.reduce(key, values, COUNTING));
      if (typeof result !== 'object') lines.push(lineOf(key, result));
      else for await (const item of (result ?? []) as unknown[]) lines.push(lineOf(key, item));
    }
  }
  return lines;
}

function lineOf(key: string, value: unknown): string {
  if (typeof value === 'string' || typeof value === 'number') return `${key} ${value}`;
  throw new TypeError(`reduce returned ${String(value)} for the key ${JSON.stringify(key)}`);
}

async function mapOne(app: SequentialApp, file: string, bytes: Buffer, emit: Emit): Promise<void> {
  const contents = bytes.toString('utf8');
  const utf8 = Buffer.from(contents);
  if (app.mapBytes !== undefined) {
    const emitBytes = (start: number, end: number, count = 1) =>
      emit(utf8.toString('utf8', start, end), count);
    await app.mapBytes(file, utf8, emitBytes, COUNTING);
    return;
  }
  const pairs = await (app.map === undefined
    ? app.mapStream?.(file, Readable.from(utf8), emit, COUNTING)
    : app.map(file, contents, emit, COUNTING));
  for await (const [key, value] of (pairs ?? []) as [Value, Value][]) emit(key, value);
}

/** Returns a simple, independent version of a built-in app, or loads a user module. */
export async function sequentialApp(
  reference: AppReference,
  { pattern }: AppOptions,
): Promise<SequentialApp> {
  if (reference.type === 'module') {
    return (await loadApp(reference, {})) as unknown as SequentialApp;
  }
  const app =
    reference.name === 'grep'
      ? grep([pattern].flat().map(String))
      : { wc, indexer, sort }[reference.name];
  if (app !== undefined) return app;
  throw new ConclaveError('USAGE', `there is no built-in app '${reference.name}'`);
}

/** A word is a run of letters with their combining marks. */
const WORD = /\p{L}[\p{L}\p{M}\u200c\u200d]*/gu;

const wc: SequentialApp = {
  map: (_file, contents) => (contents.match(WORD) ?? []).map((word) => [word, '1']),
  reduce: (_word, counts) => counts.length,
};

const indexer: SequentialApp = {
  map: (file, contents) => (contents.match(WORD) ?? []).map((word) => [word, basename(file)]),
  reduce: (_word, names) => {
    const files = [...new Set(names)].map((name) => Buffer.from(`${name}`)).sort(Buffer.compare);
    return `${files.length} ${files.join(',')}`;
  },
};

function linesOf(contents: string): string[] {
  const lines = contents.split(/\r?\n/);
  if (lines.at(-1) === '') lines.pop();
  return lines;
}

function grep(patterns: readonly string[]): SequentialApp {
  const expressions = patterns.map((pattern) => new RegExp(pattern, 'u'));
  return {
    map: (file, contents) =>
      linesOf(contents)
        .map((line, i) => [`${file}:${i + 1}`, line] as const)
        .filter(([, line]) => expressions.some((it) => it.test(line))),
    reduce: (_place, lines) => lines[0],
  };
}

const sort: SequentialApp = {
  map: (_file, contents) => linesOf(contents).map((line) => [line, '']),
  reduce: () => '',
  keysOnly: true,
};
