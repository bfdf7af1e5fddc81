/** Keys and values that UTF-8 cannot encode fail the job instead of turning into U+FFFD. */
import { test } from 'tap';
import type { App } from '../../../src/services/mapreduce/app.js';
import { BadOutputError } from '../../../src/services/mapreduce/attempt-errors.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

const HALF = '😀'.slice(0, 1);
const BASE = { name: 'app', granularity: 'lines', output: 'pairs', reduce: () => '1' } as const;

const APPS: Record<string, Partial<App>> = {
  key: { map: (_file, _text, emit) => emit(HALF, 1) },
  'long key': { map: (_file, _text, emit) => emit('a'.repeat(99) + HALF, 1) },
  'summed key': { map: (_file, _text, emit) => emit(HALF, 1), combine: 'sum' },
  'returned key': { map: () => [[HALF, '1']] },
  value: { map: (_file, _text, emit) => emit('key', HALF) },
  'combined value': { map: () => [['key', '1']], combine: () => HALF },
  'range that ends in a character': { mapBytes: (_file, _bytes, emit) => emit(0, 2) },
  'range that starts in a character': { mapBytes: (_file, _bytes, emit) => emit(1, 4) },
};

test('unicode: half of a character is rejected wherever an app can produce it', async (t) => {
  const directory = scratchDirectory(t);
  const inputs = writeInputs(directory, ['😀']);
  const run = (app: Partial<App>, format: 'text' | 'jsonl') => {
    const job = { format, reduces: 1, app: { type: 'module', url: 'file:///app.js' } } as const;
    return runEngine({ app: { ...BASE, ...app }, inputs, directory, job });
  };
  const rejected = { constructor: BadOutputError, message: /UTF-8/ };
  for (const [name, app] of Object.entries(APPS)) {
    for (const format of ['text', 'jsonl'] as const) {
      await t.rejects(run(app, format), rejected, `${name}, ${format}`);
    }
  }
  const reduced: Partial<App> = {
    mapBytes: (_file, _bytes, emit) => emit(0, 4),
    reduce: () => HALF,
  };
  await t.rejects(run(reduced, 'text'), rejected);
  t.same((await run(reduced, 'jsonl')).lines, ['["😀","\\ud83d"]'], 'JSON can escape it');
});
