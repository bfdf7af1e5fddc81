/** Replaces `Date` and `Math.random` while a user's code runs in the simulator. */

/** Returns a function that calls `run` with the replacements in place. */
export function fakeGlobals(unixMs: () => number, random: () => number): <T>(run: () => T) => T {
  const fakeDate = new Proxy(Date, {
    get: (real, name) => (name === 'now' ? unixMs : Reflect.get(real, name)),
    apply: (real) => new real(unixMs()).toString(),
    construct: (real, given, target) => {
      return Reflect.construct(real, given.length === 0 ? [unixMs()] : given, target);
    },
  });
  return (run) => {
    const real = { Date, random: Math.random };
    globalThis.Date = fakeDate;
    Math.random = random;
    try {
      return run();
    } finally {
      globalThis.Date = real.Date;
      Math.random = real.random;
    }
  };
}
