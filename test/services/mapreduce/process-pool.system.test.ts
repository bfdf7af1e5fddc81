/** The pipes to the process that runs user code, with many messages in flight. */
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import type { TaskAttempt } from '../../../actors/mapreduce/tasks-port.js';
import {
  makeProgressBuffer,
  ProgressReader,
} from '../../../src/services/mapreduce/attempt/attempt-progress.js';
import { ProcessPool } from '../../../src/services/mapreduce/attempt/process-pool.js';
import { makeJob, scratchDirectory } from './engine.js';

file.setTimeout(90_000);

const ATTEMPTS = 60;
const LINES = 20;

/** Prints each line of its input, and at times waits to be killed. */
const SOURCE = `
  export const map = (file, contents, emit) => {
    for (const line of contents.split('\\n')) { console.log(line); emit(line, '1'); }
    if (file === 'endless') for (;;);
  };
  export const reduce = () => '';
`;

/** All that this process writes to standard error until it is given back. */
function overheard(): { readonly texts: string[]; giveBack(): void } {
  const { write } = process.stderr;
  const texts: string[] = [];
  process.stderr.write = (text: string | Uint8Array): boolean => {
    texts.push(Buffer.from(text as string).toString());
    return true;
  };
  return {
    texts,
    giveBack: () => {
      process.stderr.write = write;
    },
  };
}

test('process pool: each attempt gets its own reply and progress, and no output is lost', async (t) => {
  const directory = scratchDirectory(t);
  const module = join(directory, 'app.mjs');
  writeFileSync(module, SOURCE);
  const app = { type: 'module', url: pathToFileURL(module).href } as const;
  const job = makeJob(directory, { app, reduces: 1 });
  const pool = new ProcessPool();
  t.teardown(() => pool.close());
  const received = overheard();
  t.teardown(received.giveBack);
  const printed: string[] = [];
  for (let number = 0; number < ATTEMPTS; number++) {
    const lines = Array.from({ length: 1 + (number % LINES) }, (_, at) => `${number}é😀${at}`);
    const path = join(directory, `input-${number}`);
    writeFileSync(path, lines.join('\n'));
    const name = number % 20 === 7 ? 'endless' : 'plain';
    const split = { input: number, file: name, path, start: 0, end: statSync(path).size };
    const task = { kind: 'map', index: number, splits: [split], bytes: 1 } as const;
    const attempt: TaskAttempt = { id: `m${number}.1`, attempt: 1, task, skip: [], job };
    const buffer = makeProgressBuffer();
    const { ended, kill } = pool.run(attempt, buffer);
    const reader = new ProgressReader(buffer);
    t.equal(reader.read().isStarting, true, 'nothing runs before this turn is over');
    if (name === 'endless') {
      while (reader.emittedPairs < lines.length) await new Promise(setImmediate);
      kill();
    }
    const reply = await ended;
    if (name === 'endless') t.equal(reply.type, 'failed', 'it was killed');
    else {
      const { pairsOut } = reply.type === 'finished' ? reply.counters : { pairsOut: reply };
      t.same(pairsOut, lines.length, `attempt ${number}`);
      t.same([reader.emittedPairs, reader.read().isStarting], [lines.length, undefined]);
    }
    if (name === 'plain') printed.push(...lines);
  }
  await pool.close();
  received.giveBack();
  const plain = new Set(printed);
  const came = received.texts.join('').split('\n');
  t.same(
    came.filter((line) => plain.has(line)),
    printed,
  );
});
