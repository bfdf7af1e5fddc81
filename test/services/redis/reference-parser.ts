/**
 * A simple reference parser for small requests. It takes the whole input as a string with one
 * character per byte, and shares no code with the parser under test.
 */

export interface Parsed {
  readonly requests: readonly (readonly string[])[];
  /** The input goes on with something that is no request. */
  readonly isBroken: boolean;
}

const LINE_MAX = 64;
const NUMBER = /^(0|-?[1-9][0-9]{0,9})$/;

type Found = { readonly words: readonly string[]; readonly rest: string } | 'more' | 'broken';

export function parseWhole(input: string): Parsed {
  const requests: string[][] = [];
  let rest = input;
  while (rest !== '') {
    const found = rest.startsWith('*') ? multibulk(rest) : inline(rest);
    if (found === 'more') return { requests, isBroken: false };
    if (found === 'broken') return { requests, isBroken: true };
    if (found.words.length > 0) requests.push([...found.words]);
    rest = found.rest;
  }
  return { requests, isBroken: false };
}

function line(input: string): { text: string; rest: string } | 'more' | 'broken' {
  const end = input.indexOf('\n');
  if (end >= LINE_MAX || (end < 0 && input.length >= LINE_MAX)) return 'broken';
  if (end < 0) return 'more';
  if (input[end - 1] !== '\r') return 'broken';
  return { text: input.slice(1, end - 1), rest: input.slice(end + 1) };
}

function multibulk(input: string): Found {
  const head = line(input);
  if (typeof head === 'string') return head;
  if (!NUMBER.test(head.text) || Number(head.text) > 1_048_576) return 'broken';
  const words: string[] = [];
  let { rest } = head;
  for (let left = Number(head.text); left > 0; left--) {
    if (rest === '') return 'more';
    if (rest[0] !== '$') return 'broken';
    const announced = line(rest);
    if (typeof announced === 'string') return announced;
    const length = Number(announced.text);
    if (!NUMBER.test(announced.text) || length < 0 || length > 2 ** 29) return 'broken';
    const ending = announced.rest.slice(length, length + 2);
    if (!'\r\n'.startsWith(ending)) return 'broken';
    if (ending.length < 2) return 'more';
    words.push(announced.rest.slice(0, length));
    rest = announced.rest.slice(length + 2);
  }
  return { words, rest };
}

const PLAIN = /^[^ \t\r\n"']*/;
const DOUBLE = /^"((?:\\.|[^"\\])*)"/s;
const SINGLE = /^'((?:\\'|[^'\\]|\\(?!'))*)'/;
const SPACES = /^[ \t-\r]+/;

function inline(input: string): Found {
  const end = input.indexOf('\n');
  if (end < 0) return 'more';
  const words: string[] = [];
  let left = (input.slice(0, end).split('\0')[0] as string).replace(SPACES, '');
  while (left !== '') {
    const plain = (PLAIN.exec(left) as RegExpExecArray)[0];
    left = left.slice(plain.length);
    const quoted = DOUBLE.exec(left) ?? SINGLE.exec(left);
    if (quoted === null && /^["']/.test(left)) return 'broken';
    left = left.slice(quoted?.[0].length ?? 0);
    if (quoted !== null && left !== '' && !SPACES.test(left)) return 'broken';
    words.push(plain + unquoted(quoted));
    left = left.replace(SPACES, '');
  }
  return { words, rest: input.slice(end + 1) };
}

const LETTERS: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

function unquoted(quoted: RegExpExecArray | null): string {
  if (quoted === null) return '';
  const [whole, text] = quoted as unknown as [string, string];
  if (whole.startsWith("'")) return text.replaceAll("\\'", "'");
  return text.replace(/\\(x[0-9a-fA-F]{2}|.)/gs, (_, what: string) =>
    what.length === 3
      ? String.fromCharCode(Number.parseInt(what.slice(1), 16))
      : (LETTERS[what] ?? what),
  );
}
