/** The options of SET and GETEX, as Redis reads them: which exclude which; the last time wins. */
import type { Call } from '../call.js';
import { type TimeUnit, UNITS } from '../keys/expire-time.js';

export interface SetOptions {
  /** Options without a time: `nx`, `xx`, `get`, `keepttl`, `persist`. */
  readonly has: ReadonlySet<string>;
  /** The word that is the time of expiry, and its unit. */
  readonly time: { readonly at: number; readonly unit: TimeUnit } | undefined;
}

/** What an option cannot stand beside; the same one may come again. */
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

/** The words from `first` on. Undefined: a syntax error. */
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
