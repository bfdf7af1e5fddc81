/**
 * Reduces the source text of a function to the parts that two builds of it have in common. Two
 * processes may run different builds of one machine forever, so formatting must not look like an
 * edit. A minifier rewrites too much for that, so its output is not compared at all.
 */

/** Minified spacing, and the names that compilers generate for imports, helpers and coverage. */
const REWRITTEN = /\S=>|=>\S|\)\{|\(0, ?[\w$]+\.|(?<![.\w])_\w|_\d+\.|\b(import|cov)_/;
const COMMENT = /\/\/.*|\/\*[\s\S]*?\*\//;
const STRING = /'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`(?:\\[\s\S]|[^`\\])*`/;
const NUMBER = /0[box][\da-f_]+|(?:\d[\d_]*\.?[\d_]*|\.\d+)(?:e[+-]?\d+)?/;
/** A property, or a variable. `void 0` is how some compilers write `undefined`. */
const WORD = /void 0|\.\.\.|\.?[a-z_$][\w$]*/;
const OPERATOR = /=>|[!=]==?|[<>]=?|&&|\|\||\?\?|[-+*/%!]/;
const TOKEN = new RegExp(
  [COMMENT, STRING, NUMBER, WORD, OPERATOR].map(({ source }) => source).join('|'),
  'gi',
);
/** Escapes, quotes and the variables in a template depend on the compiler. */
const UNSTABLE_IN_STRING = /\\(?:u\{\w+\}|u\w{4}|x\w{2}|.)|\$\{[^}]*\}|\W/g;

/** Returns the literals, properties and operators, or undefined if a tool has rewritten them. */
export function essenceOfSource(source: string): string | undefined {
  const code = source.replace(TOKEN, (token) => (/^(['"`]|\/[/*])/.test(token) ? ' ' : token));
  if (REWRITTEN.test(code)) return undefined;
  return (source.match(TOKEN) ?? []).flatMap(essenceOfToken).join(' ');
}

function essenceOfToken(token: string): string[] {
  if (/^(\/[/*]|=>|\.\.\.)/.test(token)) return [];
  if (/^['"`]/.test(token)) return [`'${token.replace(UNSTABLE_IN_STRING, '')}`];
  if (/^\.?\d/.test(token)) return [String(Number(token.replaceAll('_', '')))];
  const isVariable = /^[a-z_$]/i.test(token) && !['true', 'false', 'null'].includes(token);
  return isVariable ? [] : [token];
}
