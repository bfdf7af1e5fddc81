/**
 * Runs one reduce attempt: merges the sections of its partition, calls the app for each key in the
 * order of the keys' bytes, and writes the output file.
 */
import type { OutputFormat, ReduceAttempt } from '../../../../machines/mapreduce/job-spec.js';
import { type Counting, valueKind } from '../app.js';
import { requireText, requireUnicode } from '../output-line.js';
import { isAsyncIterable, itemsOf, textOfItem } from '../reduce-result.js';
import { copy, textOf } from '../sort/byte-block.js';
import { Groups } from '../sort/groups.js';
import { releaseMapBuffers } from '../sort/map-output.js';
import { mergeSections } from '../sort/merge-sections.js';
import {
  type RecordStream,
  readCount,
  repeatsKey,
  type Value,
  writeText,
} from '../sort/record-stream.js';
import { SectionFile } from '../sort/run-writer.js';
import { ValueIterator } from '../value-iterator.js';
import type { AttemptContext, AttemptResult } from './map-attempt.js';
import { openReduceCounters } from './named-counters.js';

const LINE_FEED = 10;
const SPACE = 32;

export async function runReduceAttempt(
  attempt: ReduceAttempt,
  context: AttemptContext,
): Promise<AttemptResult> {
  const { app, job, progress, scratch, path } = context;
  releaseMapBuffers();
  const stream = mergeSections(
    attempt.inputs.map(({ file, attempt: writer }) => ({ file, writer })),
    {
      memoryBytes: Math.floor(job.memoryBytes / 2),
      scratch,
      onBytes: (bytes) => progress.addBytes(bytes),
    },
  );
  const output = new LineWriter(path, job.format);
  const { counting, close } = openReduceCounters(context.backgroundWork);
  if (app.output === 'keys') writeKeys(stream, output, context);
  else await reduceAll(new Groups(stream, valueKind(app, job.combine)), output, counting, context);
  const named = close();
  output.endSection(attempt.task.index);
  return { files: output.commit(), spills: 0, named };
}

/** Writes each key as often as it was counted, without calling `reduce`. */
function writeKeys(stream: RecordStream, output: LineWriter, { progress }: AttemptContext): void {
  let keys = 0;
  while (stream.next()) {
    if (keys === 0 || !repeatsKey(stream)) keys++;
    const count = readCount(stream.block.bytes, stream.valueStart, stream.valueEnd);
    for (let line = 0; line < count; line++) {
      output.writeKey(stream);
      progress.addPair();
    }
  }
  progress.addRecords(keys);
}

async function reduceAll(
  groups: Groups,
  output: LineWriter,
  counting: Counting,
  { app, job, progress }: AttemptContext,
): Promise<void> {
  const isSumming = app.combine === 'sum' && job.combine;
  const onMany = (values: number) => progress.beginFrequentKey({ key: groups.keyText, values });
  const write = (key: string, item: unknown): void => {
    output.write(groups, key, textOfItem(key, item));
    progress.addPair();
  };
  // With `combine = 'sum'`, combine once more, so that `reduce` receives only the total.
  const readAll = () => (isSumming ? [groups.sum()] : groups.values(onMany));
  const readNext = (): Value | undefined => {
    progress.addStep();
    return groups.nextValue() ? groups.value : undefined;
  };
  while (groups.next()) {
    const key = groups.keyText;
    let iterator: ValueIterator | undefined;
    try {
      let returned: unknown;
      if (app.reduceIterator === undefined) returned = app.reduce?.(key, readAll(), counting);
      else {
        iterator = isSumming ? ValueIterator.of(key, readAll()) : new ValueIterator(key, readNext);
        returned = app.reduceIterator(key, iterator, counting);
      }
      const result = typeof returned === 'string' ? returned : await returned;
      if (typeof result === 'string') write(key, result);
      else if (isAsyncIterable(result)) for await (const item of result) write(key, item);
      else for (const item of itemsOf(key, result)) write(key, item);
    } finally {
      iterator?.close();
    }
    progress.endKey();
    progress.addRecords(1);
  }
}

class LineWriter extends SectionFile {
  readonly #format: OutputFormat;

  constructor(path: string, format: OutputFormat) {
    super(path);
    this.#format = format;
  }

  /** `groups` holds the key as bytes, which saves encoding it again. */
  write(groups: Groups, key: string, value: string): void {
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([key, value])}\n`);
      return;
    }
    if (this.#format === 'values') {
      // A value may span lines, as a row of CSV does.
      this.#writeText(`${requireUnicode(value, 'value', key)}\n`);
      return;
    }
    requireText(value, 'value', key);
    const buffer = this.reserve(groups.keyLength + value.length * 3 + 2);
    let at = copy(groups.key, 0, groups.keyLength, buffer, this.at);
    buffer.bytes[at++] = SPACE;
    at = writeText(buffer.bytes, at, value);
    buffer.bytes[at++] = LINE_FEED;
    this.endRecord(at);
  }

  /** An app that outputs only keys has no values, so `values` writes the same lines as `text`. */
  writeKey({ block, keyStart, keyEnd }: RecordStream): void {
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([textOf(block, keyStart, keyEnd), ''])}\n`);
      return;
    }
    const buffer = this.reserve(keyEnd - keyStart + 1);
    const at = copy(block, keyStart, keyEnd, buffer, this.at);
    buffer.bytes[at] = LINE_FEED;
    this.endRecord(at + 1);
  }

  #writeText(line: string): void {
    const buffer = this.reserve(line.length * 3);
    this.endRecord(this.at + buffer.bytes.write(line, this.at, 'utf8'));
  }
}
