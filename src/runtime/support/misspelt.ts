/**
 * Checks the options that public functions receive. A call that ignored an unknown or invalid
 * option could change the wrong data: `list({ match })` would yield every key to a cleanup loop.
 * Every function therefore refuses such an option before it has any effect.
 */
import { usage } from './errors.js';

/**
 * An object with a key for every option. The compiler checks that none is missing. If the key's
 * value is a `ValueRule`, `checkOptions` applies it. Otherwise the function validates the option.
 */
export type NamesOf<Options> = { readonly [Name in keyof Required<Options>]: unknown };

/** The valid values of an option. */
export class ValueRule {
  /** Describes the valid values in an error message, after "must be". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;

  constructor(expected: string, accepts: (value: unknown) => boolean) {
    this.expected = expected;
    this.accepts = accepts;
  }
}

export const BOOLEAN = new ValueRule('a boolean', (it) => typeof it === 'boolean');
export const STRING = new ValueRule('a string', (it) => typeof it === 'string');
export const FUNCTION = new ValueRule('a function', (it) => typeof it === 'function');
export const OBJECT = new ValueRule('an object', (it) => {
  return typeof it === 'object' && it !== null && !Array.isArray(it);
});
export const NUMBER = new ValueRule(
  'a number',
  (it) => typeof it === 'number' && !Number.isNaN(it),
);
export const TIMEOUT = new ValueRule('a number of milliseconds', (it) => {
  return it === null || NUMBER.accepts(it);
});
/** The rule of every option that is named `signal`. As in `fetch`, null means no signal. */
const SIGNAL = new ValueRule('an AbortSignal', (it) => {
  return it === null || typeof (it as AbortSignal).addEventListener === 'function';
});

/** Shorter option names are not checked for typos, because too many words resemble them. */
const LENGTH_MIN = 5;
/** Separators and unit suffixes are ignored: `data_dir` matches `dataDir`. */
const UNSAID = /[-_]|(ms|bytes)$/g;

/** Each warning is emitted once. After this many different ones, no more are emitted. */
const WARNINGS_MAX = 1_000;
const warned = new Set<string>();

/**
 * Throws `USAGE` for an unknown or invalid option, and for options that are not an object. An
 * option whose value is undefined counts as absent. `where` names the function or the nested object
 * that has the options.
 */
export function checkOptions<Options extends object>(
  where: string,
  options: Options | undefined,
  names: NamesOf<Options>,
): void {
  // False comes from an argument such as `isUrgent && { timeoutMs: 100 }`.
  if (options === undefined || options === null || (options as unknown) === false) return;
  if (!['Object', 'Module'].includes(kindOf(options))) {
    throw usage(`${where} takes ${shapeOf(names)}, not ${shown(options)}`);
  }
  for (const name in options) {
    const value = options[name];
    if (value === undefined) continue;
    if (!Object.hasOwn(names, name)) {
      throw usage(`${where} has no option '${name}'; ${adviceFor(name, Object.keys(names))}`);
    }
    const rule = name === 'signal' ? SIGNAL : (names as Record<string, unknown>)[name];
    if (rule instanceof ValueRule && !rule.accepts(value)) {
      throw usage(`${name} must be ${rule.expected}, not ${shown(value)}`);
    }
  }
}

/** Like `checkOptions`, for a method that `Array.map` may call with an index as its options. */
export function checkCallOptions<Options extends object>(
  where: string,
  options: Options | undefined,
  names: NamesOf<Options>,
): void {
  if (typeof options !== 'number') checkOptions(where, options, names);
}

/** Rules that require each boolean or numeric option to have the type of its default value. */
export function rulesOf<Options extends object>(defaults: Options): NamesOf<Options> {
  const rules: Partial<Record<string, ValueRule>> = { boolean: BOOLEAN, number: NUMBER };
  const entries = Object.entries(defaults).map(([name, value]) => [name, rules[typeof value]]);
  return Object.fromEntries(entries);
}

function shapeOf(names: object): string {
  const known = Object.keys(names);
  return known.length === 0 ? 'no options' : `{ ${known.join(', ')} }`;
}

function shown(value: unknown): string {
  if (typeof value === 'string') return `'${value}'`;
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Promise) return 'a promise: await it first';
  if (Array.isArray(value)) return 'an array';
  return kindOf(value) === 'Object' ? 'an object' : `an instance of ${kindOf(value)}`;
}

/** Such as `Date` or `Map`, whose lack of fields would look like empty options. */
function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/** Suggests an option that `name` misspells, or else the only one that is longer or shorter. */
function adviceFor(name: string, known: readonly string[]): string {
  const alike = known.filter((it) => it.startsWith(name) || name.startsWith(it));
  const nearest = known.find((it) => isNear(name, it)) ?? (alike.length === 1 && alike[0]);
  if (nearest) return `did you mean '${nearest}'?`;
  return known.length === 0 ? 'it takes no options' : `its options are: ${known.join(', ')}`;
}

/** Emits a process warning, unless this thread has already emitted the same message. */
export function warnOnce(code: string, message: string): void {
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  // The simulator also runs in a browser, which has no `process`.
  globalThis.process?.emitWarning(message, { type: 'ConclaveWarning', code });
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
