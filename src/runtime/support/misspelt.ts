/**
 * Checks the option names that public functions receive. An unknown option has no effect, which is
 * easy to miss. For example, a store started with `datadir` instead of `dataDir` would keep its
 * data in memory. Unknown options therefore produce a process warning. The start functions throw if
 * an unknown name closely resembles a known one.
 */
import { ConclaveError } from './errors.js';

/** An object with a key for every option. The compiler checks that none is missing. */
export type NamesOf<Options> = { readonly [Name in keyof Required<Options>]: unknown };

/** Shorter option names are not checked for typos, because too many words resemble them. */
const LENGTH_MIN = 5;
/** Separators and unit suffixes are ignored: `data_dir` matches `dataDir`. */
const UNSAID = /[-_]|(ms|bytes)$/g;

/** Each warning is emitted once. After this many different ones, no more are emitted. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();

interface UnknownOption {
  readonly name: string;
  /** The option with a similar name, if the caller has not passed that one too. */
  readonly meant: string | undefined;
}

/**
 * Throws `USAGE` for a misspelt option, and warns of other unknown ones. `where` names the function
 * or the nested object that has the options.
 */
export function refuseMisspelt<Options extends object>(
  where: string,
  options: Options | undefined,
  names: NamesOf<Options>,
): void {
  for (const { name, meant } of unknownOptions(options, names)) {
    // Never reject a name for resembling `signal`. That option was added later, and existing
    // callers may already pass a similar name.
    if (meant === undefined || meant === 'signal') continue;
    throw new ConclaveError('USAGE', `${where} has no option '${name}'; did you mean '${meant}'?`);
  }
  warnOfUnknownOptions(where, options, names);
}

/** Emits a process warning with the code `CONCLAVE_UNKNOWN_OPTION` for each unknown option. */
export function warnOfUnknownOptions<Options extends object>(
  where: string,
  options: Options | undefined,
  names: NamesOf<Options>,
): void {
  for (const { name, meant } of unknownOptions(options, names)) {
    const known = Object.keys(names).join(', ');
    const list = known === '' ? 'it takes no options' : `its options are: ${known}`;
    const advice = meant === undefined ? list : `did you mean '${meant}'?`;
    const message = `${where} has no option '${name}' and ignores it; ${advice}`;
    warnOnce('CONCLAVE_UNKNOWN_OPTION', message);
  }
}

/** Emits a process warning, unless this thread has already emitted the same message. */
export function warnOnce(code: string, message: string): void {
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  // The simulator also runs in a browser, which has no `process`.
  globalThis.process?.emitWarning(message, { type: 'ConclaveWarning', code });
}

function unknownOptions(options: unknown, names: object): UnknownOption[] {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) return [];
  const given = options as Readonly<Record<string, unknown>>;
  return Object.keys(given)
    .filter((name) => !Object.hasOwn(names, name) && given[name] !== undefined)
    .map((name) => {
      const meant = Object.keys(names).find((it) => given[it] === undefined && isNear(name, it));
      return { name, meant };
    });
}

/** Whether a name is probably a misspelling of the option. */
export function isNear(name: string, option: string): boolean {
  const [a, b] = [name, option].map((it) => it.toLowerCase().replace(UNSAID, '')) as [
    string,
    string,
  ];
  return a === b || (option.length >= LENGTH_MIN && isOneSlip(a, b));
}

/**
 * Returns true if the names differ by one typo: a missing, added or replaced letter, or two swapped
 * letters. Their first letters must match.
 */
function isOneSlip(a: string, b: string): boolean {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  let end = 0;
  const rest = Math.min(a.length, b.length) - start;
  while (end < rest && a.at(-1 - end) === b.at(-1 - end)) end++;
  const [left, right] = [a.slice(start, a.length - end), b.slice(start, b.length - end)];
  if (start === 0) return false;
  const isSwapped = left.length === 2 && right === `${left[1]}${left[0]}`;
  return isSwapped || Math.max(left.length, right.length) === 1;
}
