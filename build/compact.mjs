/**
 * Removes comment lines from the compiled product and indents it with tabs, which makes it a
 * quarter smaller. Names and line numbers do not change, and the source maps stay exact. The
 * compiler's `removeComments` would also remove the documentation from the declarations.
 *
 * A parser would add seconds to the build, so the source map identifies the lines to change. A line
 * of code and the first line of a comment have a mapping at the end of their indentation. A line
 * inside a template literal has none there.
 */
import { writeFileSync } from 'node:fs';
import { contentOf, filesIn, PRODUCT, ROOT } from './sources.mjs';

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const INDENT_WIDTH = 4;
/** Legal comments and comments for tools, such as `/*!` and `//#`, do not match. */
const COMMENT_START = /^(\/\/( |$)|\/\*\*)/;

/** Encodes a column as the Base64 VLQ that starts the mappings of a line. */
function encodeColumn(column) {
  let text = '';
  let rest = column * 2;
  for (; rest >= 32; rest >>= 5) text += BASE64[32 + (rest % 32)];
  return text + BASE64[rest];
}

/** Returns the number of lines from `first` on that contain one comment and no code. */
function countCommentLines(lines, first) {
  const text = lines[first].trim();
  if (!COMMENT_START.test(text)) return 0;
  if (text.startsWith('//')) return 1;
  let last = first;
  while (!lines[last].includes('*/')) last++;
  const after = lines[last].slice(lines[last].indexOf('*/') + 2);
  return after.trim() === '' ? last - first + 1 : 0;
}

function compact(file) {
  const code = String(contentOf(file));
  // An incremental build leaves most files compacted.
  if (!/^( {4}|\/\/ \S|\/\*\*)/m.test(code)) return;
  const map = JSON.parse(contentOf(`${file}.map`));
  const mappings = map.mappings.split(';');
  const lines = code.split('\n');
  // The compiler counts these characters in a template literal as line ends.
  if (/\r(?!\n)|[\u2028\u2029]/.test(code)) return;
  for (const [at, line] of lines.entries()) {
    const indent = line.search(/[^ ]/);
    if (indent % INDENT_WIDTH !== 0 || !mappings[at]?.startsWith(encodeColumn(indent))) continue;
    const tabs = indent / INDENT_WIDTH;
    lines[at] = '\t'.repeat(tabs) + line.slice(indent);
    // The other columns of a line are relative to the first one.
    mappings[at] = encodeColumn(tabs) + mappings[at].slice(encodeColumn(indent).length);
    lines.fill('', at, at + countCommentLines(lines, at));
  }
  const compacted = lines.join('\n');
  if (compacted === code) return;
  writeFileSync(ROOT + file, compacted);
  writeFileSync(`${ROOT}${file}.map`, JSON.stringify({ ...map, mappings: mappings.join(';') }));
}

export function compactProduct() {
  const files = [...PRODUCT, 'bench'].flatMap((folder) => filesIn(`dist/${folder}`));
  for (const map of files.filter((it) => it.endsWith('.map'))) {
    compact(map.slice(0, -'.map'.length));
  }
}
