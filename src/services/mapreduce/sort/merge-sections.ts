/** Merges any number of sections on disk with bounded memory and bounded open files. */
import { join } from 'node:path';
import type { AttemptId, ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { Merge } from './merge.js';
import type { RecordStream } from './record-stream.js';
import { SectionReader } from './run-reader.js';
import { makeScratch, RunWriter } from './run-writer.js';

/** The maximum number of sections that are open at once. */
const FAN_IN_MAX = 64;
const READ_BYTES_MAX = 1 << 17;
const READ_BYTES_MIN = 1 << 12;

export interface Section {
  readonly file: ResultFile;
  readonly writer: AttemptId;
}

export interface MergeOptions {
  /** The approximate total size of the read buffers. */
  readonly memoryBytes: number;
  /** The directory for the runs of intermediate passes. The caller removes it. */
  readonly scratch: string;
  /** Called with the number of bytes after each read. */
  readonly onBytes?: (bytes: number) => void;
}

/**
 * Merges the sections into one stream. Equal keys keep the order of `sections`. If there are too
 * many sections to open at once, adjacent ones are first merged into longer runs, in as many passes
 * as necessary.
 */
export function mergeSections(sections: readonly Section[], options: MergeOptions): RecordStream {
  const fanIn = Math.max(2, Math.min(FAN_IN_MAX, Math.floor(options.memoryBytes / READ_BYTES_MIN)));
  let runs = sections;
  for (let pass = 0; runs.length > fanIn; pass++) {
    runs = mergePass(runs, fanIn, { ...options, pass });
  }
  return openMerge(runs, options);
}

function mergePass(
  runs: readonly Section[],
  fanIn: number,
  options: MergeOptions & { readonly pass: number },
): Section[] {
  const merged: Section[] = [];
  makeScratch(options.scratch);
  for (let from = 0; from < runs.length;) {
    // Merge only as many runs as necessary: 65 runs need a merge of two, not a copy of all.
    const excess = merged.length + runs.length - from - fanIn;
    const group = runs.slice(from, from + Math.min(fanIn, excess + 1));
    from += group.length;
    const first = group[0] as Section;
    if (group.length === 1) {
      merged.push(first);
      continue;
    }
    const path = join(options.scratch, `merge-${options.pass}-${merged.length}.run`);
    const writer = new RunWriter(path);
    writer.writeAll(openMerge(group, options));
    const file = writer.endSection(first.file.partition);
    writer.commit();
    merged.push({ file, writer: first.writer });
  }
  return merged;
}

function openMerge(sections: readonly Section[], options: MergeOptions): RecordStream {
  const share = Math.floor(options.memoryBytes / Math.max(1, sections.length));
  const bufferBytes = Math.max(READ_BYTES_MIN, Math.min(READ_BYTES_MAX, share));
  const { onBytes } = options;
  return new Merge(sections.map((it) => new SectionReader({ ...it, bufferBytes, onBytes })));
}
