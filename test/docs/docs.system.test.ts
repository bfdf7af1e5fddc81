import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { checkCommandLines, checkExamples } from './check-examples.js';
import { DOCUMENTS, ROOT } from './documents.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

test('documents: each example runs and prints what it says', async (t) => {
  for (const document of DOCUMENTS) checkExamples(t, document, read(document));
});

test('documents: each command line names a command and options that exist', async (t) => {
  for (const document of DOCUMENTS) checkCommandLines(t, document, read(document));
});
