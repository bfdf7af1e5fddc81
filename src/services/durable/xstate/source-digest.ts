/**
 * Reduces the source text of a function for the deploy ids of cluster version 4. Shards still store
 * such ids, and a host must recognize its own (`earlier-shape.ts`), so the results must never
 * change.
 */

/** Minified spacing, and the names that compilers generate for imports, helpers and coverage. */
const REWRITTEN = /\S=>|=>\S|\)\{|\(0, ?[\w$]+\.|_\d+\.|\b(import|cov)_/;
/** Compilers generate such names too. In handwritten code, they mark unused parameters. */
const UNDERSCORED = /(?<![.\w])_\w+([.([]?)/g;
const COMMENT = /\/\/.*|\/\*[\s\S]*?\*\//;
const STRING = /'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"|`(?:\\[\s\S]|[^`\\])*`/;
const NUMBER = /0[box][\da-f_]+|(?:\d[\d_]*\.?[\d_]*|\.\d+)(?:e[+-]?\d+)?/;
/** A property, or a variable. `void 0` is how some compilers write `undefined`. */
const WORD = /void 0|\.\.\.|\.?[a-z_$][\w$]*/;
/** The name of a field with a value. `{ a: b }` is left out, because it may stand for `{ a }`. */
const FIELD =
  /(?<=[{,]\s*)[a-z_$][\w$]*:(?![\s(]*(?!true|false|null)(?:void 0|[a-z_$][\w$]*)[\s)]*[,}=])/;
const OPERATOR = /=>|[!=]==?|[<>]=?|&&|\|\||\?\?|[-+*/%!]/;
const TOKEN = new RegExp(
  [COMMENT, STRING, NUMBER, FIELD, WORD, OPERATOR].map(({ source }) => source).join('|'),
  'gi',
);
/** Escapes, quotes and the variables in a template depend on the compiler. */
const UNSTABLE_IN_STRING = /\\(?:u\{\w+\}|u\w{4}|x\w{2}|.)|\$\{[^}]*\}|\W/g;

/** Returns the literals, properties and operators, or undefined if a tool has rewritten them. */
export function essenceOfSource(source: string): string | undefined {
  const code = source.replace(TOKEN, (token) => (/^(['"`]|\/[/*])/.test(token) ? ' ' : token));
  if (REWRITTEN.test(code) || hasGeneratedName(code)) return undefined;
  const uncommented = source.replace(TOKEN, (token) => (/^\/[/*]/.test(token) ? ' ' : token));
  return (uncommented.match(TOKEN) ?? []).flatMap(essenceOfToken).join(' ');
}

/** Whether the code uses a variable whose name starts with an underscore. */
function hasGeneratedName(code: string): boolean {
  const found = [...code.matchAll(UNDERSCORED)];
  return found.some(([, use]) => use !== '') || new Set(found.map(String)).size < found.length;
}

function essenceOfToken(token: string): string[] {
  if (token === '=>' || token === '...') return [];
  if (/^['"`]/.test(token)) return [`'${token.replace(UNSTABLE_IN_STRING, '')}`];
  if (/^\.?\d/.test(token)) return [String(Number(token.replaceAll('_', '')))];
  if (token.endsWith(':')) return [`'${token.replace(UNSTABLE_IN_STRING, '')}`];
  const isVariable = /^[a-z_$]/i.test(token) && !['true', 'false', 'null'].includes(token);
  return isVariable ? [] : [token];
}
