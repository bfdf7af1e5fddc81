/** Turns flags such as `--loss 5%` into option values, and validates all options. */
import { usage } from '../../src/runtime/support/errors.js';
import type { Benchmark, BenchmarkOption, Flag } from './benchmark.js';

/** The flags that the user gave, with their unparsed arguments. */
export type Flags = Readonly<Partial<Record<Flag, string | undefined>>>;

type Options = Readonly<Record<string, number>>;

interface Syntax {
  /** Describes the accepted arguments in an error message. */
  readonly wanted: string;
  /** The accepted suffixes, each with its factor to the option's unit. */
  readonly units?: Readonly<Record<string, number>>;
  accepts(value: number): boolean;
}

const MILLISECONDS = { ms: 1, s: 1000, us: 0.001, µs: 0.001 };
const BYTES = { b: 1, k: 1024, kb: 1024, kib: 1024, m: 2 ** 20, mb: 2 ** 20, mib: 2 ** 20 };
const MEGABYTES = { m: 1, mb: 1, g: 1000, gb: 1000 };
const isCount = (value: number): boolean => Number.isInteger(value) && value >= 1;
const COUNT: Syntax = { wanted: 'a whole number of at least 1', accepts: isCount };

const SYNTAX: Readonly<Record<Flag, Syntax>> = {
  nodes: COUNT,
  clients: COUNT,
  groups: COUNT,
  rate: { ...COUNT, units: { '/s': 1, k: 1000 } },
  size: { wanted: 'a size above 0, such as 256 or 4KB', accepts: (size) => size > 0 },
  loss: {
    wanted: 'a percentage from 0% to 99%, such as 5%',
    units: { '%': 1 },
    accepts: (percent) => percent <= 99,
  },
  latency: { wanted: 'a time such as 10ms', units: MILLISECONDS, accepts: (ms) => ms >= 0 },
  timeout: {
    wanted: 'a range in ms with the minimum first, such as 50-100',
    units: MILLISECONDS,
    accepts: (ms) => ms > 0,
  },
  duration: {
    wanted: 'a time above 0, such as 30s or 2m',
    units: { ms: 0.001, s: 1, m: 60, min: 60, h: 3600 },
    accepts: (seconds) => seconds > 0,
  },
};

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

function parseFlag(flag: Flag, text: string, option: BenchmarkOption): number {
  const { wanted, accepts, units = option.unit === 'MB' ? MEGABYTES : BYTES } = SYNTAX[flag];
  const suffixes: Syntax['units'] = SYNTAX[flag] === COUNT ? {} : units;
  const parts = flag === 'timeout' ? text.split(/[-–]|\.\./) : [text];
  const values = parts.map((part) => {
    const [, digits, suffix = ''] = /^(\d+\.?\d*|\.\d+)\s*(\D*)$/.exec(part.toLowerCase()) ?? [];
    return Number(digits) * (suffix === '' ? 1 : (suffixes[suffix] ?? Number.NaN));
  });
  // A single timeout means "from this value to twice it", like `serve --election`.
  const [min = Number.NaN, max = 2 * min] = values;
  if (values.length <= 2 && values.every(accepts) && min <= max) {
    return option.name === 'to' ? max : min;
  }
  throw usage(`--${flag} must be ${wanted}, not '${text}'`);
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

/** Returns the options that the user set for one benchmark. `--option` overrides a flag. */
export function optionsFor(benchmark: Benchmark, flags: Flags, options: Options): Options {
  const values: Record<string, number> = {};
  for (const option of benchmark.options) {
    const flag = flagOf(option);
    const text = flag === undefined ? undefined : flags[flag];
    const flagged = text === undefined ? undefined : parseFlag(flag as Flag, text, option);
    const value = options[option.name] ?? flagged;
    if (value === undefined) continue;
    const wanted = violatedRule(option, value);
    if (wanted !== undefined) {
      const label = option.name in options ? option.name : `--${flag}`;
      throw usage(`${label} must be ${wanted} for ${benchmark.name}, not ${value}`);
    }
    values[option.name] = value;
  }
  return values;
}

function violatedRule(option: BenchmarkOption, value: number): string | undefined {
  const { choices, range, isFractional = false } = option;
  if (choices?.includes(value) === false) return `one of ${choices.join(', ')}`;
  if (range === undefined) return undefined;
  const [min, max] = range;
  if (value >= min && value <= max && (isFractional || Number.isInteger(value))) return undefined;
  return `${isFractional ? 'a number' : 'a whole number'} from ${min} to ${max}`;
}
