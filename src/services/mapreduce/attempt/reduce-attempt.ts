/**
 * Runs one reduce attempt: merges the sections of its partition, calls the app for each key in the
 * order of the keys' bytes, and writes the output file.
 */
import type { ReduceAttempt } from '../../../../machines/mapreduce/job-spec.js';
import { valueKind } from '../app.js';
import { asText, quoted, requireText } from '../output-line.js';
import { Groups } from '../sort/groups.js';
import { mergeSections } from '../sort/merge-sections.js';
import { AtomicFile } from '../sort/run-writer.js';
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
  return { files: [output.commit(attempt.task.index)], spills: 0 };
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

class LineWriter {
  readonly #file: AtomicFile;
  readonly #path: string;
  readonly #format: 'text' | 'jsonl';
  #lines = 0;

  constructor(path: string, format: 'text' | 'jsonl') {
    this.#path = path;
    this.#format = format;
    this.#file = new AtomicFile(path);
  }

  /** `groups` holds the key as bytes, which saves encoding it again. */
  write(groups: Groups, key: string, value: string): void {
    this.#lines++;
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([key, value])}\n`);
      return;
    }
    requireText(value, 'value', key);
    const buffer = this.#file.reserve(groups.keyLength + value.length * 3 + 2);
    let at = this.#writeKeyBytes(groups, buffer);
    buffer[at++] = SPACE;
    at += buffer.write(value, at, 'utf8');
    buffer[at++] = LINE_FEED;
    this.#file.advance(at);
  }

  writeKey(groups: Groups): void {
    this.#lines++;
    if (this.#format === 'jsonl') {
      this.#writeText(`${JSON.stringify([groups.keyText, ''])}\n`);
      return;
    }
    const buffer = this.#file.reserve(groups.keyLength + 1);
    const at = this.#writeKeyBytes(groups, buffer);
    buffer[at] = LINE_FEED;
    this.#file.advance(at + 1);
  }

  commit(partition: number): AttemptResult['files'][number] {
    const checksum = this.#file.takeChecksum();
    const bytes = this.#file.size;
    this.#file.commit();
    return { partition, path: this.#path, offset: 0, bytes, records: this.#lines, checksum };
  }

  #writeKeyBytes(groups: Groups, buffer: Buffer): number {
    const { key, keyLength } = groups;
    let at = this.#file.at;
    for (let i = 0; i < keyLength; i++) buffer[at++] = key[i] as number;
    return at;
  }

  #writeText(line: string): void {
    const buffer = this.#file.reserve(line.length * 3);
    this.#file.advance(this.#file.at + buffer.write(line, this.#file.at, 'utf8'));
  }
}
