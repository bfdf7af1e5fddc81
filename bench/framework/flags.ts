/** Turns flags such as `--loss 5%` into option values, and validates all options. */
import { usage } from '../../src/runtime/support/errors.js';
import type { Benchmark, BenchmarkOption, Flag } from './benchmark.js';

/** The flags that the user gave, with their unparsed arguments. */
export type Flags = Readonly<Partial<Record<Flag, string | undefined>>>;

type Options = Readonly<Record<string, number>>;

interface Syntax {
  /** Names the kind of argument in an error message. Default: a number. */
  readonly noun?: string;
  /** Follows the range in an error message. */
  readonly hint?: string;
  /** The accepted suffixes, each with its factor to the option's unit. */
  readonly units?: Readonly<Record<string, number>>;
}

const MILLISECONDS = { ms: 1, s: 1000, us: 0.001, µs: 0.001 };
const BYTES = { b: 1, k: 1024, kb: 1024, kib: 1024, m: 2 ** 20, mb: 2 ** 20, mib: 2 ** 20 };
const MEGABYTES: Syntax = {
  noun: 'a size',
  hint: ' MB, such as 200 or 1GB',
  units: { m: 1, mb: 1, g: 1000, gb: 1000 },
};

/** How each flag is written. Only the option's `range` defines which values are allowed. */
const SYNTAX: Readonly<Record<Flag, Syntax>> = {
  nodes: {},
  clients: {},
  groups: {},
  rate: { units: { '/s': 1, k: 1000 } },
  size: { hint: ' bytes, such as 256 or 4KB', units: BYTES },
  loss: { noun: 'a percentage', hint: ', such as 5%', units: { '%': 1 } },
  latency: { noun: 'a time', hint: ' ms, such as 10ms', units: MILLISECONDS },
  timeout: {
    noun: 'two times',
    hint: ' ms with the minimum first, such as 50-100',
    units: MILLISECONDS,
  },
  duration: {
    noun: 'a time',
    hint: ' s, such as 30s or 2m',
    units: { ms: 0.001, s: 1, m: 60, min: 60, h: 3600 },
  },
};
const DEFAULT_RANGE = [0, Number.MAX_SAFE_INTEGER] as const;

/** Returns the flag that sets an option, if there is one. */
export function flagOf({ name, flag, unit }: BenchmarkOption): Flag | undefined {
  // The `rate` of the migration benchmark is a bandwidth, not an arrival rate.
  if (name === 'rate' && unit === 'MB/s') return undefined;
  return flag ?? (name in SYNTAX ? (name as Flag) : undefined);
}

/** Whether one of the benchmark's options is set by the flag. */
export function hasFlag({ options }: Benchmark, flag: string): boolean {
  return options.some((option) => flagOf(option) === flag);
}

/** Returns NaN if the text is malformed. */
function parseFlag(flag: Flag, text: string, option: BenchmarkOption): number {
  const { units = {} } = syntaxOf(flag, option);
  const parts = flag === 'timeout' ? text.split(/[-–]|\.\./) : [text];
  const values = parts.map((part) => {
    const [, digits, suffix = ''] = /^(\d+\.?\d*|\.\d+)\s*(\D*)$/.exec(part.toLowerCase()) ?? [];
    return Number(digits) * (suffix === '' ? 1 : (units[suffix] ?? Number.NaN));
  });
  // A single timeout means "from this value to twice it", like `serve --election`.
  const [min = Number.NaN, max = 2 * min] = values;
  if (values.length > 2 || !(min <= max)) return Number.NaN;
  // A size such as 0.1MB is not a whole number of bytes.
  if (units === BYTES && min >= 1) return Math.floor(min);
  return option.name === 'to' ? max : min;
}

function syntaxOf(flag: Flag, { unit }: BenchmarkOption): Syntax {
  return unit === 'MB' ? MEGABYTES : SYNTAX[flag];
}

/** Throws `USAGE` if none of the chosen benchmarks has one of the flags or options. */
export function checkNames(
  { chosen, all }: Readonly<Record<'chosen' | 'all', readonly Benchmark[]>>,
  flags: Flags,
  options: Options,
): void {
  const namesOf = (list: readonly { name: string }[]) =>
    [...new Set(list.map(({ name }) => name))].join(', ');
  for (const [flag, text] of Object.entries(flags)) {
    if (text === undefined || chosen.some((benchmark) => hasFlag(benchmark, flag))) continue;
    const others = namesOf(all.filter((benchmark) => hasFlag(benchmark, flag)));
    throw usage(`--${flag} does not apply to ${namesOf(chosen)}; use it with: ${others}`);
  }
  const known = chosen.flatMap((benchmark) => benchmark.options);
  for (const name of Object.keys(options)) {
    if (known.some((option) => option.name === name)) continue;
    throw usage(`there is no option '${name}' here; there are: ${namesOf(known) || 'none'}`);
  }
}

/**
 * Returns the options that the user set for one benchmark. `--option` overrides a flag. A flag must
 * suit all `chosen` benchmarks, so its error gives the range that they share.
 */
export function optionsFor(
  benchmark: Benchmark,
  flags: Flags,
  options: Options,
  chosen: readonly Benchmark[] = [benchmark],
): Options {
  const values: Record<string, number> = {};
  for (const option of benchmark.options) {
    const flag = flagOf(option);
    const text = flag && flags[flag];
    if (flag && text !== undefined) values[option.name] = flagValue(flag, text, option, chosen);
    const value = options[option.name];
    if (value === undefined) continue;
    // A default outside the range, such as 0, lets the benchmark choose the value.
    const wanted = value === option.value ? undefined : violatedRule(option, value);
    if (wanted !== undefined) {
      throw usage(`${option.name} must be ${wanted} for ${benchmark.name}, not ${value}`);
    }
    values[option.name] = value;
  }
  return values;
}

function flagValue(
  flag: Flag,
  text: string,
  option: BenchmarkOption,
  chosen: readonly Benchmark[],
): number {
  const syntax = syntaxOf(flag, option);
  const isAlike = (it: BenchmarkOption) => flagOf(it) === flag && syntaxOf(flag, it) === syntax;
  const affected = chosen.filter(({ options }) => options.some(isAlike));
  const ranges = affected.map(({ options }) => options.find(isAlike)?.range ?? DEFAULT_RANGE);
  const min = Math.max(...ranges.map(([lowest]) => lowest));
  const max = Math.min(...ranges.map(([, highest]) => highest));
  const value = parseFlag(flag, text, option);
  const wanted = violatedRule({ ...option, range: [min, max] }, value, syntax);
  if (wanted === undefined) return value;
  const names = affected.map(({ name }) => name).join(', ');
  throw usage(`for ${names}, --${flag} must be ${wanted}, not '${text}'`);
}

function violatedRule(
  option: BenchmarkOption,
  value: number,
  syntax: Syntax = {},
): string | undefined {
  const { choices, range, isFractional = range === undefined } = option;
  if (choices?.includes(value) === false) return `one of ${choices.join(', ')}`;
  const [min, max] = range ?? DEFAULT_RANGE;
  if (value >= min && value <= max && (isFractional || Number.isInteger(value))) return undefined;
  const { noun = isFractional ? 'a number' : 'a whole number', hint = '' } = syntax;
  return `${noun} from ${min} to ${max}${hint}`;
}
