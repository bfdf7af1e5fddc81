import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { DOCUMENTS, ROOT } from './documents.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

/** The code blocks and inline code of the pages for users. */
const code = DOCUMENTS.filter((it) => /^(README|docs\/(?!inside\/).+)\.md$/.test(it))
  .flatMap((it) => read(it).match(/^```[\s\S]*?^```$|`[^`\n]+`/gm) ?? [])
  .join('\n');

const isDocumented = (name: string): boolean => new RegExp(`\\b${name}\\b`).test(code);

test('exports: every exported value is on a page', async (t) => {
  const { exports } = JSON.parse(read('package.json')) as {
    exports: Record<string, string | { default: string }>;
  };
  for (const [subpath, entry] of Object.entries(exports)) {
    if (typeof entry === 'string') continue;
    const names = Object.keys(await import(pathToFileURL(join(ROOT, entry.default)).href));
    const missing = names.filter((name) => !isDocumented(name));
    t.same(missing, [], subpath);
  }
});
