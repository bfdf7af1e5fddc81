/** Finds the lines that match a JavaScript regular expression (flag `u`), ignoring line endings. */
import type { Emit, Place } from '../app.js';

/**
 * Creates the app for the lines that match any of the patterns. The key is `file:line-number` and
 * the value is the line. Throws a SyntaxError for an invalid pattern.
 */
export function makeGrep(patterns: readonly string[]) {
  // One expression with alternatives would renumber the groups that backreferences name.
  const expressions = patterns.map((pattern) => new RegExp(pattern, 'u'));
  return {
    map(file: string, contents: string, emit: Emit, place: Place): undefined {
      let line = place.line ?? 1;
      for (let start = 0; start < contents.length; line++) {
        const lineFeed = contents.indexOf('\n', start);
        const end = lineFeed < 0 ? contents.length : lineFeed;
        const isCrlf = end === lineFeed && contents[end - 1] === '\r';
        const text = contents.slice(start, isCrlf ? end - 1 : end);
        if (expressions.some((it) => it.test(text))) emit(`${file}:${line}`, text);
        start = end + 1;
      }
    },
    reduce: (_place: string, lines: readonly unknown[]): string => String(lines[0] ?? ''),
  };
}
