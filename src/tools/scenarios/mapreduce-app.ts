/**
 * The job of the `mapreduce` scenario: random inputs, map and reduce functions, and the expected
 * output of a sequential run. That run shares only map, reduce and the partition function with the
 * system under test.
 */
import type { MapTask, RecordId } from '../../../machines/mapreduce/job-spec.js';
import type { Prng } from '../../runtime/random/prng.js';
import { itemsOf, textOfItem } from '../../services/mapreduce/reduce-result.js';

/** How a seed's job differs from a plain word count. */
type Variant =
  | 'none'
  /** The output also lists the inputs in which each word occurs. */
  | 'indexer'
  /** Reduce writes no line for a rare word, and several lines for a frequent word. */
  | 'rows'
  /** Some lines fail every attempt that reads them, and the job must skip them. */
  | 'badRecords'
  /** Like `badRecords`, but skipping is disabled, so the job must fail. */
  | 'poison'
  /** Each map attempt produces different output. All reduces must use the same attempt (K5). */
  | 'nondeterministic';

export interface Line {
  readonly offset: number;
  readonly text: string;
  readonly isBad: boolean;
}

export interface SimJob {
  readonly variant: Variant;
  readonly inputs: readonly string[];
  readonly plan: readonly MapTask[];
  readonly reduces: number;
}

const WORDS = ['a', 'be', 'sea', 'dusk', 'ember', 'fog', 'gale', 'harbour', 'isle', 'jetty'];
/** The variant `rows` drops words with a lower count, and splits higher counts over two lines. */
const ROW_COUNT = 4;
const BAD = '!';

export function drawJob(random: Prng): SimJob {
  const variant = random.pick([
    'none',
    'none',
    'rows',
    'badRecords',
    'badRecords',
    'nondeterministic',
    'nondeterministic',
    'poison',
  ] as const);
  const hasBad = variant === 'badRecords' || variant === 'poison';
  const inputs: string[] = [];
  const plan: MapTask[] = [];
  const files = random.uniform(1, 6);
  for (let input = 0; input < files; input++) {
    const contents = drawText(random, hasBad && (input === 0 || random.bernoulli(1, 4)));
    inputs.push(contents);
    for (const [start, end] of cut(random, contents)) {
      const file = `in-${input}`;
      const splits = [{ input, file, path: file, start, end }];
      plan.push({ kind: 'map', index: plan.length, splits, bytes: end - start });
    }
  }
  return { variant, inputs, plan, reduces: random.uniform(1, 5) };
}

/** Returns a word count without bad records. Each map task reads one input. */
export function plainJob(random: Prng, maps: number, reduces: number): SimJob {
  const inputs = Array.from({ length: maps }, () => drawText(random, false));
  return wordCountOf(inputs, reduces);
}

export function wordCountOf(inputs: readonly string[], reduces: number): SimJob {
  const plan = inputs.map(({ length }, index): MapTask => {
    const file = `in-${index}`;
    const splits = [{ input: index, file, path: file, start: 0, end: length }];
    return { kind: 'map', index, splits, bytes: length };
  });
  return { variant: 'none', inputs, plan, reduces };
}

function drawText(random: Prng, hasBad: boolean): string {
  const lines: string[] = [];
  const count = random.uniform(1, 20);
  const bad = hasBad ? random.below(count) : -1;
  for (let i = 0; i < count; i++) {
    const words = Array.from({ length: random.uniform(1, 6) }, () => random.pick(WORDS));
    lines.push((i === bad ? [...words, BAD] : words).join(' '));
  }
  return `${lines.join('\n')}\n`;
}

/** Cuts the contents into one to five splits of whole lines. */
function cut(random: Prng, contents: string): readonly (readonly [number, number])[] {
  const starts = linesOf(contents, 0, contents.length).map((line) => line.offset);
  const chosen = new Set([0]);
  for (let i = random.below(5); i > 0; i--) chosen.add(random.pick(starts));
  const sorted = [...chosen].sort((a, b) => a - b);
  return sorted.map((start, i) => [start, sorted[i + 1] ?? contents.length] as const);
}

/** The lines that begin in `[start, end)`. */
export function linesOf(contents: string, start: number, end: number): readonly Line[] {
  const lines: Line[] = [];
  let offset = start;
  while (offset < end) {
    const stop = contents.indexOf('\n', offset);
    const text = contents.slice(offset, stop);
    lines.push({ offset, text, isBad: text.endsWith(BAD) });
    offset = stop + 1;
  }
  return lines;
}

export type Pair = readonly [key: string, value: string];

/** A nondeterministic map also emits `tag`, which identifies its attempt. */
export function mapLine(
  { variant }: SimJob,
  text: string,
  index: number,
  tag: string | undefined,
): readonly Pair[] {
  const pairs: Pair[] = text.split(' ').map((word) => [word, '1'] as const);
  if (variant === 'indexer') for (const word of text.split(' ')) pairs.push([word, `in-${index}`]);
  if (tag !== undefined) for (const word of WORDS) pairs.push([word, `${index}=${tag}`]);
  return pairs;
}

/** Counts the ones, and lists the tags. */
function reduceKey({ variant }: SimJob, values: readonly string[]): string | number[] | null {
  const tags = [...new Set(values.filter((value) => value !== '1'))].sort();
  const count = values.filter((value) => value === '1').length;
  if (variant === 'rows' && count < ROW_COUNT) return null;
  if (variant === 'rows' && count > ROW_COUNT) return [ROW_COUNT, count - ROW_COUNT];
  return [String(count), ...tags].join(' ');
}

export function partitionOf(key: string, reduces: number): number {
  let sum = 0;
  for (let i = 0; i < key.length; i++) sum = (sum * 31 + key.charCodeAt(i)) % 65_521;
  return sum % reduces;
}

/** The output files of a sequential run, without the records to skip. */
export function sequentialRun(job: SimJob): readonly string[] {
  const groups = Array.from({ length: job.reduces }, () => new Map<string, string[]>());
  for (const [index, contents] of job.inputs.entries()) {
    for (const line of linesOf(contents, 0, contents.length)) {
      if (line.isBad) continue;
      for (const [key, value] of mapLine(job, line.text, index, undefined)) {
        const group = groups[partitionOf(key, job.reduces)] as Map<string, string[]>;
        group.set(key, [...(group.get(key) ?? []), value]);
      }
    }
  }
  return groups.map((group) => outputOf(job, [...group]));
}

/** Formats the lines of each key, sorted by key. */
export function outputOf(
  job: SimJob,
  groups: readonly (readonly [string, readonly string[]])[],
): string {
  const sorted = [...groups].sort(([a], [b]) => (a < b ? -1 : 1));
  const lines = sorted.flatMap(([key, values]) => {
    const items = [...itemsOf(key, reduceKey(job, values))];
    return items.map((item) => `${key} ${textOfItem(key, item)}\n`);
  });
  return lines.join('');
}

/** The records that a run with skipping must leave out. */
export function badRecords(job: SimJob): readonly RecordId[] {
  return job.inputs.flatMap((contents, input) =>
    linesOf(contents, 0, contents.length)
      .filter((line) => line.isBad)
      .map(({ offset }) => ({ input, offset })),
  );
}
