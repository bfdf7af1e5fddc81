/**
 * Constructors for command options. An option is data: flags, help text, a default and a parser.
 * The parser rejects bad values with a message that says what is accepted. `program.ts` passes the
 * options to commander, and the types of a command's values are inferred from its option table.
 */
import { type ConclaveError, usage } from '../../runtime/support/errors.js';

export interface OptionSpec<T> {
  /**
   * The flags in commander's syntax, such as `--reduces <n>`. Two entries form a pair such as
   * `--combine` and `--no-combine`.
   */
  readonly flags: readonly string[];
  /** One line of help. For numbers, include the unit; the constructor adds the range. */
  readonly text: string;
  /** The default as shown in the help. */
  readonly shown: string;
  /** The value when the option is not given. */
  readonly initial: T;
  /**
   * Parses the option's argument, or throws a `USAGE` error. Switches have no parser. If the option
   * is repeated, `previous` is its value so far.
   */
  parse?(text: string, previous: T | undefined): T;
  /** Whether the option collects the values of all its occurrences. */
  readonly isRepeatable?: boolean;
}

export type OptionTable = Readonly<Record<string, OptionSpec<unknown>>>;

/** The parsed values of an option table, under the same keys. */
export type ValuesOf<O extends OptionTable> = {
  readonly [K in keyof O]: O[K] extends OptionSpec<infer T> ? T : never;
};

/** Returns the long name in an option's flags, such as `--reduces`. */
export function longFlag(flags: string): string {
  return flags.split(/[ ,|]+/).find((part) => part.startsWith('--')) ?? flags;
}

/** A switch, off unless given. */
export function toggle(flags: string, text: string): OptionSpec<boolean> {
  return { flags: [flags], text, shown: 'off', initial: false };
}

/**
 * A `--name` / `--no-name` pair. The value is undefined if neither is given, and `shown` describes
 * that default.
 */
export function choiceOfTwo(
  name: string,
  options: { text: string; shown: string },
): OptionSpec<boolean | undefined> {
  return { flags: [`--${name}`, `--no-${name}`], ...options, initial: undefined };
}

export interface ValueOptions<T> {
  readonly text: string;
  /** The value when the option is not given. Defaults to undefined. */
  readonly initial?: T;
  /** The default as shown in the help. Defaults to `initial`, or to `none` without one. */
  readonly shown?: string;
}

interface NumberOptions<T> extends ValueOptions<T> {
  readonly min: number;
  readonly max: number;
}

/** An integer from `min` to `max`, inclusive. */
export function integer<T extends number | undefined = undefined>(
  flags: string,
  options: NumberOptions<T>,
): OptionSpec<number | T> {
  const wanted = { noun: 'a whole number' };
  return numeric(flags, options, wanted, (text) => Number(/^[+-]?\d+$/.exec(text)?.[0]));
}

/** A TCP port. By default it may be 0, which picks a free port. */
export function port<T extends number | undefined = undefined>(
  flags: string,
  options: ValueOptions<T> & { readonly min?: number },
): OptionSpec<number | T> {
  return integer(flags, { min: 0, max: 65_535, ...options });
}

/** A decimal number from `min` to `max`, inclusive. */
export function decimal<T extends number | undefined = undefined>(
  flags: string,
  options: NumberOptions<T>,
): OptionSpec<number | T> {
  const wanted = { noun: 'a number' };
  return numeric(flags, options, wanted, (text) => Number(DECIMAL.exec(text)?.[0]));
}

const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)$/;
const UNIT_MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** A duration in whole milliseconds, or with a unit, as in `500ms`, `60s`, `5m`, `2h` or `1d`. */
export function milliseconds<T extends number | undefined = undefined>(
  flags: string,
  options: NumberOptions<T>,
): OptionSpec<number | T> {
  const wanted = { noun: 'a whole number of milliseconds', example: DURATION_EXAMPLE };
  return numeric(flags, options, wanted, (text) => {
    const value = durationMsIn(text, 'ms');
    return Number.isInteger(value) ? value : Number.NaN;
  });
}

/** A duration in seconds, or with a unit as for `milliseconds`. */
export function seconds<T extends number | undefined = undefined>(
  flags: string,
  options: NumberOptions<T>,
): OptionSpec<number | T> {
  const wanted = { noun: 'a number of seconds', example: DURATION_EXAMPLE };
  return numeric(flags, options, wanted, (text) => durationMsIn(text, 's') / 1000);
}

const DURATION_EXAMPLE = ', or such a duration with a unit: ms, s, m, h or d';

function durationMsIn(text: string, defaultUnit: keyof typeof UNIT_MS): number {
  const [, digits = '', unit = defaultUnit] = /^(.*?)(ms|[smhd])?$/.exec(text) ?? [];
  const durationMs = Number(DECIMAL.exec(digits)?.[0]) * UNIT_MS[unit as keyof typeof UNIT_MS];
  // In floating point, 1.1 hours are not a whole number of milliseconds.
  return Number(durationMs.toFixed(6));
}

const UNITS: Readonly<Record<string, number>> = { '': 1, k: 2 ** 10, m: 2 ** 20, g: 2 ** 30 };

/** A size in bytes; a suffix K, M or G (also KiB, MB, …) multiplies by 1024, 1024², 1024³. */
export function bytes<T extends number | undefined = undefined>(
  flags: string,
  options: NumberOptions<T>,
): OptionSpec<number | T> {
  const wanted = {
    noun: 'a size in bytes',
    example: ', such as 1048576 or 64M',
    format: compactBytes,
  };
  return numeric(flags, options, wanted, (text) => {
    const [, digits, unit] = /^(\d+(?:\.\d+)?)\s*([kmg]?)(?:i?b)?$/i.exec(text) ?? [];
    const value = Number(digits) * (UNITS[(unit ?? '?').toLowerCase()] ?? Number.NaN);
    return Number.isInteger(value) ? value : Number.NaN;
  });
}

/** Formats a size with the largest suffix that represents it exactly. */
function compactBytes(size: number): string {
  for (const unit of ['G', 'M', 'K']) {
    const count = size / (UNITS[unit.toLowerCase()] ?? 1);
    if (count >= 1 && Number.isInteger(count)) return `${count}${unit}`;
  }
  return String(size);
}

interface NumberWording {
  readonly noun: string;
  readonly example?: string;
  readonly format?: (value: number) => string;
}

/** `read` returns NaN for text that is not a number. */
function numeric<T extends number | undefined>(
  flags: string,
  options: NumberOptions<T>,
  { noun, example = '', format = String }: NumberWording,
  read: (text: string) => number,
): OptionSpec<number | T> {
  const range = `${format(options.min)} to ${format(options.max)}`;
  // The range follows the first clause of the help text.
  const help = options.text.replace(/(?=;)|$/, `, ${range}`);
  return parsed(flags, { ...options, text: help }, `${noun} from ${range}${example}`, (text) => {
    const value = read(text);
    return value >= options.min && value <= options.max ? value : undefined;
  });
}

/** An option with an argument. `read` returns undefined unless the argument is as `wanted`. */
export function parsed<V, T>(
  flags: string,
  { text, initial, shown = String(initial ?? 'none') }: ValueOptions<T>,
  wanted: string,
  read: (text: string) => V | undefined,
): OptionSpec<V | T> {
  const parse = (argument: string): V => {
    const value = read(argument);
    if (value === undefined) throw refused(flags, wanted, argument);
    return value;
  };
  return { flags: [flags], text, shown, initial: initial as T, parse };
}

/** A string. The empty string is accepted only if `mayBeEmpty` is set. */
export function text<T extends string | undefined = undefined>(
  flags: string,
  options: ValueOptions<T> & { mayBeEmpty?: boolean },
): OptionSpec<string | T> {
  const read = (value: string) => (value !== '' || options.mayBeEmpty ? value : undefined);
  return parsed(flags, options, 'a non-empty string', read);
}

/** One word from a fixed list. */
export function oneOf<const W extends string, T extends W | undefined = undefined>(
  flags: string,
  options: ValueOptions<T> & { words: readonly W[] },
): OptionSpec<W | T> {
  const read = (value: string) => options.words.find((word) => word === value);
  return parsed(flags, options, `one of ${options.words.join(', ')}`, read);
}

/** A repeatable string option. */
export function texts(
  flags: string,
  options: { text: string; shown: string },
): OptionSpec<readonly string[]> {
  const parse = (value: string, previous?: readonly string[]) => [...(previous ?? []), value];
  return { flags: [flags], ...options, initial: [], parse, isRepeatable: true };
}

/** A repeatable `name=number` option. A later value replaces an earlier one of the same name. */
export function assignments(
  flags: string,
  options: { text: string; shown: string },
): OptionSpec<Readonly<Record<string, number>>> {
  return {
    flags: [flags],
    ...options,
    initial: {},
    isRepeatable: true,
    parse: (value, previous) => {
      const [, name, number] = /^([^=]+)=(-?\d+(?:\.\d+)?)$/.exec(value) ?? [];
      if (name !== undefined) return { ...previous, [name]: Number(number) };
      throw refused(flags, 'name=number, such as size=50', value);
    },
  };
}

/** Returns the `USAGE` error for an invalid option value. */
function refused(flags: string, wanted: string, text: string): ConclaveError {
  return usage(`${longFlag(flags)} must be ${wanted}, not '${text}'`);
}
