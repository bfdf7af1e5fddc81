/**
 * Part of `npm run check`: what the formatter leaves alone. Lines have at most 100 columns, comments
 * and strings included, and each source file opens with a comment that says what it is for.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const COLUMNS_MAX = 100;
const FOLDERS = ['machines', 'actors', 'src', 'test', 'bench'];
/** In tests only comments are measured: names are claims in one piece, strings hold programs. */
const COMMENT = /^\s*(\/\/|\/?\*)/;
/** Tests say what they are for by their names. */
const NEEDS_HEADER = /^(?!.*\.test\.ts$)/;

/** The reader would have to look for the noun in the line below. */
const BARE_OF = /^\s*(\/\*\*|\*|\/\/) Of /;

const problems = [];
for (const folder of FOLDERS) {
  for (const entry of readdirSync(folder, { recursive: true })) {
    if (!entry.endsWith('.ts')) continue;
    const file = join(folder, entry).replaceAll('\\', '/');
    const lines = readFileSync(file, 'utf8').split('\n');
    for (const [index, line] of lines.entries()) {
      const columns = [...line].length;
      const isMeasured = folder !== 'test' || COMMENT.test(line);
      if (columns > COLUMNS_MAX && isMeasured)
        problems.push(`${file}:${index + 1}: ${columns} columns`);
      if (BARE_OF.test(line)) problems.push(`${file}:${index + 1}: begins with 'Of': say of what`);
    }
    const first = lines.find((line) => !line.startsWith('#!')) ?? '';
    if (NEEDS_HEADER.test(file) && !/^\/[*/]/.test(first)) {
      problems.push(`${file}:1: does not open with a comment that says what it is for`);
    }
  }
}
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
