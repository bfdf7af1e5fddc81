/**
 * Parses inline commands: space-separated arguments, as typed into telnet. Quoting follows Redis.
 * Double quotes support the escapes \n \r \t \b \a and \xHH, and a backslash before any other
 * character yields that character. Single quotes support only \'.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';

/** Equivalent to C's `isspace`. */
const SPACE = /[ \t-\r]/;
const UNQUOTED = /([^ \t\r\n"']*)/.source;
const DOUBLE_QUOTED = /"((?:[^"\\]|\\.)*)"/.source;
const SINGLE_QUOTED = /'((?:[^'\\]|\\'|\\(?!'))*)'/.source;
/** An argument is unquoted text, optionally followed by one quoted part. */
const ARGUMENT = new RegExp(
  `(?!${SPACE.source}|$)${UNQUOTED}(?:${DOUBLE_QUOTED}|${SINGLE_QUOTED})?`,
  'gs',
);

const ESCAPE = /\\(x[0-9a-fA-F]{2}|.)/gs;
const CONTROLS: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  a: '\x07',
};

/** Splits a line into arguments, up to the first NUL. Returns undefined for unbalanced quotes. */
export function splitInline(given: Uint8Array): Uint8Array[] | undefined {
  const nul = given.indexOf(0);
  const line = stringOf(nul < 0 ? given : given.subarray(0, nul));
  const words: Uint8Array[] = [];
  ARGUMENT.lastIndex = 0;
  for (let match = ARGUMENT.exec(line); match !== null; match = ARGUMENT.exec(line)) {
    // Any other character is an unclosed quote, or directly follows a closing quote.
    if (!SPACE.test(line[ARGUMENT.lastIndex] ?? ' ')) return undefined;
    const [, unquoted, double, single] = match;
    const quoted = double?.replace(ESCAPE, unescaped) ?? single?.replaceAll("\\'", "'") ?? '';
    words.push(bytesOf(unquoted + quoted));
  }
  return words;
}

function unescaped(_: string, code: string): string {
  if (code.length === 1) return CONTROLS[code] ?? code;
  return String.fromCharCode(Number.parseInt(code.slice(1), 16));
}
