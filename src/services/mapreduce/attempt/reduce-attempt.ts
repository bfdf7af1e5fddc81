/**
 * Runs one reduce attempt: merges the sections of its partition, calls the app for each key in the
 * order of the keys' bytes, and writes the output file.
 */
import type { ReduceAttempt } from '../../../../machines/mapreduce/job-spec.js';
import { valueKind } from '../app.js';
import { asText, quoted, requireText } from '../output-line.js';
import { Groups } from '../sort/groups.js';
import { mergeSections } from '../sort/merge-sections.js';
import { copy } from '../sort/record-stream.js';
import { SectionFile } from '../sort/run-writer.js';
import type { AttemptContext, AttemptResult } from './map-attempt.js';

const LINE_FEED = 10;
const SPACE = 32;

export async function runReduceAttempt(
  attempt: ReduceAttempt,
  context: AttemptContext,
): Promise<AttemptResult> {
  const { app, job, progress, scratch, path } = context;
  const stream = mergeSections(
    attempt.inputs.map(({ file, attempt: writer }) => ({ file, writer })),
    {
      memoryBytes: Math.floor(job.memoryBytes / 2),
      scratch,
      onBytes: (bytes) => progress.addBytes(bytes),
    },
  );
  const groups = new Groups(stream, valueKind(app, job.combine));
  const output = new LineWriter(path, job.format);
  if (app.output === 'keys') writeKeys(groups, output, context);
  else await reduceAll(groups, output, context);
  output.endSection(attempt.task.index);
  return { files: output.commit(), spills: 0 };
}

/** Writes each key as often as it was counted, without calling `reduce`. */
function writeKeys(groups: Groups, output: LineWriter, { progress }: AttemptContext): void {
  while (groups.next()) {
    while (groups.nextValue()) {
      for (let count = groups.valueCount; count > 0; count--) {
        output.writeKey(groups);
        progress.addPair();
      }
    }
    progress.addRecords(1);
  }
}

async function reduceAll(
  groups: Groups,
  output: LineWriter,
  { app, job, progress }: AttemptContext,
): Promise<void> {
  const isSumming = app.combine === 'sum' && job.combine;
  const onMany = (values: number) => progress.beginFrequentKey({ key: groups.keyText, values });
  while (groups.next()) {
    const key = groups.keyText;
    // With `combine = 'sum'`, combine once more, so that `reduce` receives only the total.
    const values = isSumming ? [String(groups.sum())] : groups.values(onMany);
    const result = app.reduce(key, values);
    const value = typeof result === 'string' ? result : await result;
    output.write(
      groups,
      key,
      asText(value, `reduce returned, for the key ${quoted(key)}, a value`),
    );
    progress.endKey();
    progress.addPair();
    progress.addRecords(1);
  }
}

class LineWriter extends SectionFile {
  readonly #format: 'text' | 'jsonl';

  constructor(path: string, format: 'text' | 'jsonl') {
    super(path);
    this.#format = format;
  }

  /** `groups` holds the key as bytes, which saves encoding it again. */
  write(groups: Groups, key: string, value: string): void {
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([key, value])}\n`);
      return;
    }
    requireText(value, 'value', key);
    const buffer = this.reserve(groups.keyLength + value.length * 3 + 2);
    let at = copy(groups.key, 0, groups.keyLength, buffer, this.at);
    buffer[at++] = SPACE;
    at += buffer.write(value, at, 'utf8');
    buffer[at++] = LINE_FEED;
    this.endRecord(at);
  }

  writeKey(groups: Groups): void {
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([groups.keyText, ''])}\n`);
      return;
    }
    const buffer = this.reserve(groups.keyLength + 1);
    const at = copy(groups.key, 0, groups.keyLength, buffer, this.at);
    buffer[at] = LINE_FEED;
    this.endRecord(at + 1);
  }

  #writeText(line: string): void {
    const buffer = this.reserve(line.length * 3);
    this.endRecord(this.at + buffer.write(line, this.at, 'utf8'));
  }
}
