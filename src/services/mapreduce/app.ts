/**
 * The definition of an app: `map`, `reduce` and the optional functions. Built-in apps and user
 * modules have the same form once they are loaded (app-loader.ts).
 */
import type { Readable } from 'node:stream';

/**
 * Emits one key and value. The key becomes a string, and the value stays a string or a number. Any
 * other type fails the attempt. With `combine = 'sum'`, a value must be an integer, or a string
 * that spells one.
 *
 * @example
 * export function map(file: string, contents: string, emit: Emit): void {
 *   for (const word of contents.match(/\p{L}+/gu) ?? []) emit(word, 1);
 * }
 */
export type Emit = (key: string | number, value: string | number) => void;

/**
 * Emits the bytes `[start, end)` of the input as a key, with an integer count (default 1) as its
 * value. The range must not cut through a UTF-8 character.
 *
 * @example
 * export function mapBytes(file: string, bytes: Uint8Array, emit: EmitBytes): void {
 *   bytes.forEach((byte, at) => {
 *     if (byte >= 0x30 && byte <= 0x39) emit(at, at + 1); // counts each digit
 *   });
 * }
 */
export type EmitBytes = (start: number, end: number, count?: number) => void;

/**
 * The last argument of an app's map, reduce and combine functions. For `map` it is the same object
 * as `place`.
 *
 * @example
 * export function reduce(key: string, values: readonly unknown[], { count }: Counting): string {
 *   if (values.length > 1) count('repeated keys');
 *   return values.join();
 * }
 */
export interface Counting {
  /**
   * Adds an integer (default 1) to a counter of the job's report. A job may have 100 counters, with
   * names of up to 64 characters.
   */
  readonly count: (name: string, amount?: number) => void;
}

/** The position in its file of the text that `map` receives. */
export interface Place {
  /** In bytes. */
  readonly offset: number;
  /** The number of the first line, starting at 1. Undefined if the app is `splittable`. */
  readonly line: number | undefined;
}

/**
 * The `[key, value]` pairs that `map` can return instead of calling `emit`.
 *
 * @example
 * export const map = (file: string, contents: string): Pairs =>
 *   contents.split('\n').map((line) => [line, file]);
 */
export type Pairs = Iterable<readonly [string, string]>;

// biome-ignore lint/suspicious/noConfusingVoidType: `=> emit(word, 1)` is a map function too.
type Nothing = undefined | void;
/** `map` can emit its pairs, return them, or do both. */
export type MapResult = Nothing | Pairs;

/**
 * The pairs of a `map` that is an asynchronous generator.
 *
 * @example
 * export const map: MapFunction<AsyncPairs> = async function* (file, contents) {
 *   yield [file, await Promise.resolve(contents.trim())];
 * };
 */
export type AsyncPairs = AsyncIterable<readonly [string | number, string | number]>;

/**
 * An app's `map`. `contents` is the whole file, or a run of whole lines if the module exports
 * `splittable = true`.
 *
 * @example
 * export const map: MapFunction = (file, contents, emit) => emit(file, contents.length);
 */
export type MapFunction<Result extends MapResult | AsyncPairs = MapResult> = (
  file: string,
  contents: string,
  emit: Emit,
  place: Place & Counting,
) => Result | Promise<Result>;

/**
 * An alternative to `map` for files that do not fit into memory. `stream` yields one whole file as
 * buffers of UTF-8. The function must read it to its end, or destroy it, before it returns.
 *
 * @example
 * export const mapStream: MapStreamFunction = async (file, stream, emit) => {
 *   for await (const chunk of stream) emit(file, chunk.length);
 * };
 */
export type MapStreamFunction = (
  file: string,
  stream: Readable,
  emit: Emit,
  counting: Counting,
) => MapResult | AsyncPairs | Promise<MapResult | AsyncPairs>;

/**
 * An alternative to `map` that works on UTF-8 bytes. It is faster because it allocates no strings.
 *
 * @example
 * export const mapBytes: MapBytesFunction = (file, bytes, emit) => {
 *   const end = bytes.indexOf(10); // counts the first line of each file
 *   emit(0, end < 0 ? bytes.length : end);
 * };
 */
export type MapBytesFunction = (
  file: string,
  bytes: Uint8Array,
  emit: EmitBytes,
  counting: Counting,
) => Nothing | Promise<Nothing>;

/**
 * The output of `reduce` for one key. A string or a number writes one line, `null` writes no line,
 * and an array or a generator writes one line for each item.
 *
 * @example
 * export const reduce: ReduceFunction<ReduceResult> = (key, values) =>
 *   values.length > 1 ? values : null;
 */
export type ReduceResult =
  string | number | null | Iterable<string | number> | AsyncIterable<string | number>;

/**
 * An app's `reduce`, which returns the output value for a key. `values` are the strings and numbers
 * that `map` emitted. They are ordered by input file and position, and must all fit into memory.
 * Use `ReduceFunction<ReduceResult>` to write no line or several lines for a key.
 *
 * @example
 * export const reduce: ReduceFunction = (key, values) =>
 *   String(values.reduce<number>((sum, value) => sum + Number(value), 0));
 */
export type ReduceFunction<Result extends ReduceResult = string> = (
  key: string,
  values: readonly (string | number)[],
  counting: Counting,
) => Result | Promise<Result>;

/**
 * An alternative to `reduce` for keys whose values do not fit into memory. `values` has the same
 * order, and allows one pass, which may stop early.
 *
 * @example
 * export const reduceIterator: ReduceIteratorFunction = (key, values) => {
 *   let sum = 0;
 *   for (const value of values) sum += Number(value);
 *   return sum;
 * };
 */
export type ReduceIteratorFunction = (
  key: string,
  values: IterableIterator<string | number>,
  counting: Counting,
) => ReduceResult | Promise<ReduceResult>;

/**
 * An app's combiner, which shrinks the output of each map task. It is either a function like
 * `reduce` that returns one value, or `'sum'`, which adds up integer values and is much faster.
 *
 * @example
 * export const combine: Combine = 'sum';
 */
export type Combine = 'sum' | ReduceFunction<string | number>;

export const BUILTIN_APPS: readonly string[] = ['wc', 'indexer', 'grep', 'sort'];

export interface App {
  readonly name: string;
  /** An app has one of `map`, `mapBytes` and `mapStream`. */
  readonly map?: (
    file: string,
    contents: string,
    emit: Emit,
    place: Place & Counting,
  ) => ReturnType<MapStreamFunction>;
  readonly mapStream?: MapStreamFunction;
  /** Works on bytes instead of text: much faster when keys are parts of the input. */
  readonly mapBytes?: MapBytesFunction;
  /**
   * For built-in apps: the value of every key that `mapBytes` emits for a file, instead of a count.
   * The engine drops most repetitions of a key within the file.
   */
  readonly valueOfFile?: (file: string) => string;
  /** An app has either `reduce` or `reduceIterator`. */
  readonly reduce?: ReduceFunction<ReduceResult>;
  readonly reduceIterator?: ReduceIteratorFunction;
  /** Shrinks a map's output before it is written. It may run any number of times, or never. */
  readonly combine?: Combine;
  /** Replaces the hash of the key. Returns a partition from 0 to `partitions` - 1. */
  readonly partition?: (key: string, partitions: number) => number;
  /**
   * How much input one call of `map` receives:
   *
   * - `lines`: any run of whole lines, so a file can be split among tasks.
   * - `chunks`: runs of whole lines, in order and within one task, so line numbers are known.
   * - `files`: a whole file.
   */
  readonly granularity: 'lines' | 'chunks' | 'files';
  /**
   * With `keys`, the output repeats each key as often as it was counted. `reduce` is not called.
   */
  readonly output: 'pairs' | 'keys';
  /** A warning for each export of a module that has no effect, but was probably meant to. */
  readonly exportWarnings?: readonly string[];
}

/** How a job stores values between map and reduce: as strings and numbers, or as integer counts. */
export type ValueKind = 'values' | 'counts';

export function valueKind(app: App, isCombining: boolean): ValueKind {
  if (app.valueOfFile !== undefined) return 'values';
  if (app.combine === 'sum' && isCombining) return 'counts';
  return app.mapBytes !== undefined && (app.combine === undefined || !isCombining)
    ? 'counts'
    : 'values';
}

/** The properties of an app that the planner needs. */
export interface AppTraits {
  readonly splittable: boolean;
  readonly combines: boolean;
  /** The output is sorted across files, so keys are partitioned by sampled ranges. */
  readonly sorts: boolean;
  /** `map` gets each file as one string. */
  readonly takesWholeTexts: boolean;
  /** The app has `mapStream`. */
  readonly streamsFiles: boolean;
  readonly exportWarnings: readonly string[];
}

export function traitsOf(app: App): AppTraits {
  return {
    splittable: app.granularity === 'lines',
    combines: app.combine !== undefined,
    sorts: app.output === 'keys',
    takesWholeTexts: app.granularity === 'files' && app.map !== undefined,
    streamsFiles: app.mapStream !== undefined,
    exportWarnings: app.exportWarnings ?? [],
  };
}
