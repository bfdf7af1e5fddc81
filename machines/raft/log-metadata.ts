/**
 * The log without its payloads: index range, terms, configurations and approximate sizes. Terms are
 * run-length encoded, so this grows with the number of terms since the last snapshot, not with the
 * number of entries. The payloads are in the actor's log cache.
 */

import { limit } from '../limits.js';
import type { Configuration } from './configuration.js';

/** Log positions start at 1; 0 is before the first entry. */
export type Index = number;

export type Term = number;

/** The entries from index `from` up to the next run all have this term. */
export type TermRun = readonly [term: Term, from: Index];

/** A run as encoded in messages and records: `count` consecutive entries of this term. */
export type TermCount = readonly [term: Term, count: number];

export type PlacedConfiguration = readonly [index: Index, configuration: Configuration];

/** The approximate cumulative size of the entries up to `index`. */
type SizeMark = readonly [index: Index, bytes: number];

/** The last index and term that a snapshot covers, and the configuration at that index. */
export interface SnapshotMetadata {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
}

export interface LogMetadata {
  /** The oldest entry that is not compacted; `lastIndex + 1` in an empty log. */
  readonly firstIndex: Index;
  /** The term of entry `firstIndex - 1`. */
  readonly baseTerm: Term;
  readonly lastIndex: Index;
  readonly runs: readonly TermRun[];
  /** Sorted by index. The first is the snapshot's configuration, and the last is in effect. */
  readonly configurations: readonly PlacedConfiguration[];
  readonly snapshot: SnapshotMetadata;
  readonly sizes: readonly SizeMark[];
}

/** Describes a batch of entries to append, starting at index `first`. */
export interface Appended {
  readonly first: Index;
  readonly runs: readonly TermCount[];
  readonly configurations: readonly PlacedConfiguration[];
  readonly sizeBytes: number;
}

/** Size marks closer together than `MARK_BYTES` are merged, and at most `MARKS_MAX` are kept. */
const MARK_BYTES = limit('raft.markBytes', 32 * 1024, [1, 512]);
const MARKS_MAX = limit('raft.marks', 256, [4, 16]);

/** An empty log that starts right after the snapshot. */
export function logAfter(snapshot: SnapshotMetadata): LogMetadata {
  return {
    firstIndex: snapshot.index + 1,
    baseTerm: snapshot.term,
    lastIndex: snapshot.index,
    runs: [],
    configurations: [[snapshot.index, snapshot.configuration]],
    snapshot,
    sizes: [[snapshot.index, 0]],
  };
}

/** The term of an entry, or undefined if the entry is compacted or past the end of the log. */
export function termAt(log: LogMetadata, index: Index): Term | undefined {
  if (index > log.lastIndex || index < log.firstIndex - 1) return undefined;
  for (let at = log.runs.length - 1; at >= 0; at--) {
    const { 0: term, 1: from } = log.runs[at] as TermRun;
    if (from <= index) return term;
  }
  return log.baseTerm;
}

export function lastTerm(log: LogMetadata): Term {
  return log.runs.at(-1)?.[0] ?? log.baseTerm;
}

/** The terms of the entries `first … last`. */
export function runsOf(log: LogMetadata, first: Index, last: Index): readonly TermCount[] {
  const counts: TermCount[] = [];
  for (let at = 0; at < log.runs.length; at++) {
    const { 0: term, 1: from } = log.runs[at] as TermRun;
    const end = Math.min(last, (log.runs[at + 1]?.[1] ?? log.lastIndex + 1) - 1);
    const start = Math.max(first, from);
    if (start <= end) counts.push([term, end - start + 1]);
  }
  return counts;
}

/**
 * The largest index at or below `index` whose term is at most `term`, or `firstIndex - 1` if there
 * is none. Leader and follower both use it to skip whole terms after a conflict (Raft §5.3).
 */
export function lastIndexOfTermUpTo(log: LogMetadata, index: Index, term: Term): Index {
  let end = Math.min(index, log.lastIndex);
  for (let at = log.runs.length - 1; at >= 0; at--) {
    const [runTerm, from] = log.runs[at] as TermRun;
    if (runTerm <= term) break;
    end = Math.min(end, from - 1);
  }
  return end;
}

/** The first index at which the log's term differs from `runs`, or undefined if there is none. */
export function firstConflict(
  log: LogMetadata,
  first: Index,
  runs: readonly TermCount[],
): Index | undefined {
  let index = first;
  for (const [term, count] of runs) {
    for (const end = index + count; index < end; index++) {
      if (index > log.lastIndex) return undefined;
      if (termAt(log, index) !== term) return index;
      // The terms match until one of the two runs ends, so skip ahead.
      index = Math.min(end, runEnd(log, index) + 1) - 1;
    }
  }
  return undefined;
}

function runEnd(log: LogMetadata, index: Index): Index {
  for (const [, from] of log.runs) if (from > index) return from - 1;
  return log.lastIndex;
}

/** Replaces the log from `first` onward with new entries (Raft Figure 2, receiver rules 3, 4). */
export function appendTo(log: LogMetadata, appended: Appended): LogMetadata {
  const { first } = appended;
  const kept = first <= log.lastIndex ? truncateFrom(log, first) : log;
  if (first !== kept.lastIndex + 1) {
    throw new RangeError(`entry ${first} does not follow entry ${kept.lastIndex}`);
  }
  let { runs } = kept;
  let next = first;
  for (const { 0: term, 1: count } of appended.runs) {
    if (runs.at(-1)?.[0] !== term) runs = [...runs, [term, next]];
    next += count;
  }
  return {
    firstIndex: kept.firstIndex,
    baseTerm: kept.baseTerm,
    lastIndex: next - 1,
    runs,
    configurations:
      appended.configurations.length === 0
        ? kept.configurations
        : [...kept.configurations, ...appended.configurations],
    snapshot: kept.snapshot,
    sizes: withSize(kept.sizes, next - 1, appended.sizeBytes),
  };
}

/** Drops entry `first` and all later ones, which also reverts any configurations among them. */
function truncateFrom(log: LogMetadata, first: Index): LogMetadata {
  const lastIndex = first - 1;
  return {
    firstIndex: log.firstIndex,
    baseTerm: log.baseTerm,
    lastIndex,
    runs: log.runs.filter(([, from]) => from <= lastIndex),
    configurations: log.configurations.filter(([index], at) => at === 0 || index <= lastIndex),
    snapshot: log.snapshot,
    sizes: [...log.sizes.filter(([at]) => at < lastIndex), [lastIndex, bytesUpTo(log, lastIndex)]],
  };
}

/**
 * Records a snapshot and drops the entries up to `upTo`. If `upTo` is below the snapshot's index,
 * the log keeps some entries for followers that lag slightly.
 */
export function compactTo(
  log: LogMetadata,
  snapshot: SnapshotMetadata,
  upTo = snapshot.index,
): LogMetadata {
  const drop = Math.max(upTo, log.firstIndex - 1);
  const isAfter = ([index]: PlacedConfiguration) => index > snapshot.index;
  const runs = log.runs.filter(([, from], at) => {
    return Math.max(from, (log.runs[at + 1]?.[1] ?? log.lastIndex + 1) - 1) > drop;
  });
  return {
    firstIndex: drop + 1,
    baseTerm: termAt(log, drop) ?? snapshot.term,
    lastIndex: log.lastIndex,
    runs: runs.map(([term, from]) => [term, Math.max(from, drop + 1)]),
    configurations: [
      [snapshot.index, snapshot.configuration],
      ...log.configurations.filter(isAfter),
    ],
    snapshot,
    sizes: [[drop, bytesUpTo(log, drop)], ...log.sizes.filter(([index]) => index > drop)],
  };
}

/** The latest configuration. It takes effect when appended, even before it commits (Raft §6). */
export function effectiveConfiguration(log: LogMetadata): Configuration {
  return (log.configurations.at(-1) as PlacedConfiguration)[1];
}

/** The log index of the latest configuration. */
export function configurationIndex(log: LogMetadata): Index {
  return (log.configurations.at(-1) as PlacedConfiguration)[0];
}

/** The configuration in effect at `index`, which must not be below the snapshot's index. */
export function configurationAt(log: LogMetadata, index: Index): Configuration {
  let found = (log.configurations[0] as PlacedConfiguration)[1];
  for (const [at, configuration] of log.configurations) if (at <= index) found = configuration;
  return found;
}

/** Whether a log ending at (`term`, `index`) is at least as up to date as `log` (Raft §5.4.1). */
export function isUpToDate(log: LogMetadata, term: Term, index: Index): boolean {
  const own = lastTerm(log);
  return term > own || (term === own && index >= log.lastIndex);
}

/** The approximate size in bytes of entries `first … last`. */
export function bytesOf(log: LogMetadata, first: Index, last: Index): number {
  return last < first ? 0 : bytesUpTo(log, last) - bytesUpTo(log, first - 1);
}

/**
 * Returns the highest index n, at most `last`, such that the entries `first … n` fit in `bytes`. If
 * the range is not empty, the result includes at least one entry.
 */
export function lastWithin(log: LogMetadata, first: Index, last: Index, bytes: number): Index {
  if (bytesOf(log, first, last) <= bytes) return last;
  let low = first;
  let high = last;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (bytesOf(log, first, middle) <= bytes) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Interpolates linearly between size marks, which is accurate enough for flow control. */
function bytesUpTo(log: LogMetadata, index: Index): number {
  for (let at = log.sizes.length - 1; at >= 0; at--) {
    const mark = log.sizes[at] as SizeMark;
    if (mark[0] > index) continue;
    const above = log.sizes[at + 1];
    if (above === undefined) return mark[1];
    const share = (index - mark[0]) / (above[0] - mark[0]);
    return mark[1] + Math.floor(share * (above[1] - mark[1]));
  }
  return (log.sizes[0] as SizeMark)[1];
}

function withSize(sizes: readonly SizeMark[], index: Index, bytes: number): readonly SizeMark[] {
  const total = (sizes.at(-1) as SizeMark)[1];
  const mark: SizeMark = [index, total + bytes];
  const before = sizes.at(-2);
  const isNear = before !== undefined && mark[1] - before[1] < MARK_BYTES();
  const marks = sizes.slice();
  marks[isNear ? sizes.length - 1 : sizes.length] = mark;
  if (marks.length <= MARKS_MAX()) return marks;
  // Drop every other mark in the older half. Followers that far behind need less precision.
  return marks.filter((_, at) => at > MARKS_MAX() / 2 || at % 2 === 0);
}
