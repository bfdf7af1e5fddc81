/**
 * Parses the options of `SET` and `GETEX`. As in Redis, if an option is repeated, the last
 * occurrence applies.
 */
import type { Call } from '../call.js';
import { type TimeUnit, UNITS } from '../keys/expire-time.js';

export interface SetOptions {
  /** The options that were given, in lower case, such as `nx` or `keepttl`. */
  readonly has: ReadonlySet<string>;
  /** The position of the expiry argument, and its unit. */
  readonly time: { readonly at: number; readonly unit: TimeUnit } | undefined;
}

/** For each option, the options that conflict with it. Repeating an option is allowed. */
const EXCLUDES: Readonly<Record<'set' | 'getex', ReadonlyMap<string, readonly string[]>>> = {
  set: new Map([
    ['nx', ['xx']],
    ['xx', ['nx']],
    ['get', []],
    ['keepttl', ['ex', 'px', 'exat', 'pxat']],
    ...timesExcept('keepttl'),
  ]),
  getex: new Map([['persist', ['ex', 'px', 'exat', 'pxat']], ...timesExcept('persist')]),
};

const NO_OPTIONS: SetOptions = { has: new Set(), time: undefined };

/** Parses the arguments from position `first`. Returns undefined on a syntax error. */
export function parseOptions(
  call: Call,
  first: number,
  command: 'set' | 'getex',
): SetOptions | undefined {
  if (call.argv.length === first) return NO_OPTIONS;
  const has = new Set<string>();
  let time: SetOptions['time'];
  for (let at = first; at < call.argv.length; at++) {
    const option = call.option(at);
    const excluded = EXCLUDES[command].get(option);
    if (excluded === undefined || excluded.some((it) => has.has(it))) return undefined;
    has.add(option);
    if (!isUnit(option)) continue;
    if (++at >= call.argv.length) return undefined;
    time = { at, unit: UNITS[option] };
  }
  return { has, time };
}

function timesExcept(other: string): (readonly [string, readonly string[]])[] {
  const all = [...Object.keys(UNITS), other];
  return Object.keys(UNITS).map((unit) => [unit, all.filter((it) => it !== unit)] as const);
}

function isUnit(option: string): option is keyof typeof UNITS {
  return Object.hasOwn(UNITS, option);
}
