import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { loadModule } from '../../../src/runtime/loader/load.js';
import { projectWith } from '../../tools/cli/user-project.js';

test('JavaScript imports TypeScript', async (t) => {
  const entries = {
    'by-source.js': "export { word } from './words.ts';",
    'by-output.js': "export { word } from './words.js';",
    'required.cjs': "exports.word = require('./other.ts').word;",
  };
  const words = "import { Word, FISH } from './fish.js'; export const word: Word = FISH;";
  const folder = projectWith(t, {
    ...entries,
    'package.json': '{ "type": "module" }',
    'words.ts': words,
    'other.ts': words,
    'fish.ts': "export type Word = string; export const FISH: Word = 'fish';",
  });
  for (const name of Object.keys(entries)) {
    const module = await loadModule(pathToFileURL(join(folder, name)).href);
    t.equal(module.named('word'), 'fish', name);
  }
});
