/** Replaces the clocks, the time zone and `Math.random` while a simulation runs a user's code. */
import { replaceTemporalNow, temporalNowAt } from '../../runtime/support/temporal-now.js';
import type { TimeZone } from './time-zone.js';

/**
 * Returns a function that calls `run` with the replacements in place. Without `zone`, the host's
 * time zone applies.
 */
export function fakeGlobals(
  unixMs: () => number,
  random: () => number,
  zone?: TimeZone,
): <T>(run: () => T) => T {
  const fakeDate = new Proxy(Date, {
    get: (real, name) => {
      if (name === 'now') return unixMs;
      return name === 'parse' && zone ? zone.parse : Reflect.get(real, name);
    },
    apply: (real) => new real(unixMs()).toString(),
    construct: (real, given, target) => {
      if (given.length === 0) return Reflect.construct(real, [unixMs()], target);
      return Reflect.construct(real, zone ? [zone.resolve(given)] : given, target);
    },
  });
  const fakeNow = temporalNowAt(unixMs, zone?.name);
  return (run) => {
    const real = { Date, random: Math.random };
    globalThis.Date = fakeDate;
    Math.random = random;
    const restoreNow = replaceTemporalNow(fakeNow);
    try {
      return zone ? inZone(zone, run) : run();
    } finally {
      globalThis.Date = real.Date;
      Math.random = real.random;
      restoreNow();
    }
  };
}

/** Changes the real prototype, because dates in operations and snapshots inherit from it too. */
function inZone<T>({ dateMethods, DateTimeFormat }: TimeZone, run: () => T): T {
  const { prototype } = Date;
  // Libraries copy a date with `new date.constructor(…)`.
  const methods = { ...dateMethods, constructor: Date };
  const realMethods = Object.keys(methods).map((it) => [it, Reflect.get(prototype, it)]);
  const realFormat = Intl.DateTimeFormat;
  Object.assign(prototype, methods);
  Intl.DateTimeFormat = DateTimeFormat;
  try {
    return run();
  } finally {
    Object.assign(prototype, Object.fromEntries(realMethods));
    Intl.DateTimeFormat = realFormat;
  }
}
