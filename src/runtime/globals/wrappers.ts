/**
 * The wrappers of all clocks and random functions. A wrapper gets its result from the current
 * `GlobalSource`, and calls the real function if no source supplies that value. Stored log entries
 * of `startReplicated` depend on these formulas, and on how often each reads its source, so neither
 * may change. This file also loads in a browser and in a bare JavaScript context.
 */
import type { Callable, Patches } from './patches.js';

/** Overwrites the array with random bytes. */
export type FillBytes = (bytes: Uint8Array) => void;

/**
 * The time and the randomness that a user's code sees. If a method is absent or returns undefined,
 * the value comes from the enclosing source, or else from the real function.
 */
export interface GlobalSource {
  /** A whole number, for `Date`, `Temporal.Now` and `Intl.DateTimeFormat`. */
  unixMs?(): number | undefined;
  /** The monotonic clock, for `performance.now`, `process.hrtime` and `process.uptime`. */
  elapsedMicros?(): number | undefined;
  /** The Unix time at which the monotonic clock showed 0. */
  timeOriginMs?(): number | undefined;
  /** Like `Math.random`. */
  random?(): number | undefined;
  /** Returns the bytes for one call of `crypto`. */
  randomBytes?(): FillBytes | undefined;
  /** Returns the text of an error if keys must not be generated. No source can seed OpenSSL. */
  keyRefusal?(): string | undefined;
}

type SourceValue<Name extends keyof GlobalSource> = ReturnType<Required<GlobalSource>[Name]>;

/** The sources of the running code. The innermost one is the last. */
export const activeSources: GlobalSource[] = [];

const UUID_PARTS = /(.{8})(.{4})(.{4})(.{4})/;
/** `crypto.randomInt` allows a range of up to 2^48. */
const INTEGER_BYTES = 6;

function readSource<Name extends keyof GlobalSource>(name: Name): SourceValue<Name> | undefined {
  for (let at = activeSources.length - 1; at >= 0; at--) {
    const value = activeSources[at]?.[name]?.();
    if (value !== undefined) return value as SourceValue<Name>;
  }
  return undefined;
}

/** Returns a function that wraps a method, whose result then derives from one value of a source. */
function wrapperOf<Name extends keyof GlobalSource>(patches: Patches, read: Name) {
  type Derive = (value: NonNullable<SourceValue<Name>>, ...given: never[]) => unknown;
  return (owner: object | undefined, name: string, derive: Derive = (value) => value): void => {
    patches.intercept(owner, name, (real, self, given) => {
      const value = readSource(read);
      if (value === undefined) return Reflect.apply(real, self, given);
      return derive(value, ...(given as never[]));
    });
  };
}

/** Like `wrapperOf`, for `crypto`. The real function runs first, and validates the arguments. */
function cryptoWrapperOf(patches: Patches, owner: object | undefined) {
  return (name: string, derive: (fill: FillBytes, result: never, ...given: never[]) => unknown) => {
    patches.intercept(owner, name, (real, self, given) => {
      const result = Reflect.apply(real, self, given);
      // A call with a callback has no result.
      const fill = result === undefined ? undefined : readSource('randomBytes');
      return fill === undefined ? result : derive(fill, result as never, ...(given as never[]));
    });
  };
}

/** Wraps the functions that code reaches through a global variable. */
export function wrapGlobalObjects(patches: Patches): void {
  wrapDate(patches);
  wrapTemporal(patches);
  wrapFormats(patches);
  wrapProcess(patches);
  const { performance, crypto } = globalThis;
  wrapperOf(patches, 'elapsedMicros')(performance, 'now', (micros) => micros / 1000);
  const timeOrigin = performance?.timeOrigin;
  const get = (): number => readSource('timeOriginMs') ?? timeOrigin;
  patches.define(performance, 'timeOrigin', { get });
  wrapperOf(patches, 'random')(Math, 'random');
  const wrap = cryptoWrapperOf(patches, crypto);
  // The `getRandomValues` of `node:crypto` calls this one.
  wrap('getRandomValues', (fill, array) => filled(fill, array));
  wrap('randomUUID', uuidOf);
  // A page that is served over plain HTTP lacks this function.
  if (crypto?.randomUUID !== undefined) return;
  const value = (): string => uuidOf((bytes) => crypto.getRandomValues(bytes as never));
  patches.define(crypto, 'randomUUID', { value });
}

/** Wraps the functions that code can import by name from the modules of Node.js. */
export function wrapNodeModules(patches: Patches): void {
  const crypto = globalThis.process?.getBuiltinModule('node:crypto');
  if (crypto === undefined) return;
  wrapProcess(patches);
  const wrap = cryptoWrapperOf(patches, crypto);
  wrap('randomUUID', uuidOf);
  wrap('randomUUIDv7', (fill) => {
    const time = (readSource('unixMs') ?? 0).toString(16).padStart(12, '0');
    return `${time.slice(0, 8)}-${time.slice(8)}-7${uuidOf(fill).slice(15)}`;
  });
  wrap('randomBytes', (fill, buffer) => filled(fill, buffer));
  wrap('randomFillSync', (fill, buffer, _, offset, size) => filled(fill, buffer, offset, size));
  wrap('randomInt', (fill, _, first: number, second?: number) => {
    return second === undefined ? below(fill, first) : first + below(fill, second - first);
  });
  const refuse = (owner: object, name: string): void => {
    wrapperOf(patches, 'keyRefusal')(owner, name, (reason) => {
      throw new Error(`${name}() ${reason}`);
    });
  };
  for (const name of ['generateKeySync', 'generateKeyPairSync', 'generatePrimeSync']) {
    refuse(crypto, name);
  }
  for (const { prototype } of [crypto.ECDH, crypto.DiffieHellman, crypto.DiffieHellmanGroup]) {
    refuse(prototype, 'generateKeys');
  }
}

function wrapDate(patches: Patches): void {
  wrapperOf(patches, 'unixMs')(Date, 'now');
  const wrapped: DateConstructor = new Proxy(Date, {
    apply: () => Reflect.construct(wrapped, []).toString(),
    construct: (real, given, target) => {
      const unixMs = given.length === 0 ? readSource('unixMs') : undefined;
      const newTarget = target === wrapped ? real : target;
      return Reflect.construct(real, unixMs === undefined ? given : [unixMs], newTarget);
    },
  });
  patches.define(globalThis, 'Date', { value: wrapped });
}

/** `Temporal.Now` reads the system clock without `Date.now`. Some browsers have no `Temporal`. */
function wrapTemporal(patches: Patches): void {
  const now = globalThis.Temporal?.Now;
  const wrap = wrapperOf(patches, 'unixMs');
  const instant = (unixMs: number) => Temporal.Instant.fromEpochMilliseconds(unixMs);
  const zoned = (unixMs: number, zone: Temporal.TimeZoneLike = now.timeZoneId()) => {
    return instant(unixMs).toZonedDateTimeISO(zone);
  };
  wrap(now, 'instant', instant);
  wrap(now, 'zonedDateTimeISO', zoned);
  wrap(now, 'plainDateTimeISO', (unixMs, zone) => zoned(unixMs, zone).toPlainDateTime());
  wrap(now, 'plainDateISO', (unixMs, zone) => zoned(unixMs, zone).toPlainDate());
  wrap(now, 'plainTimeISO', (unixMs, zone) => zoned(unixMs, zone).toPlainTime());
}

/** Without a date, these methods format the present time. */
function wrapFormats(patches: Patches): void {
  const { prototype } = Intl.DateTimeFormat;
  const orNow = (date: unknown) => (date === undefined ? readSource('unixMs') : date) as never;
  patches.intercept(prototype, 'formatToParts', (real, self, [date]) => {
    return real.call(self, orNow(date));
  });
  const formatOf = Object.getOwnPropertyDescriptor(prototype, 'format')?.get as () => Callable;
  patches.define(prototype, 'format', {
    get(this: Intl.DateTimeFormat) {
      const format = formatOf.call(this);
      return (date: unknown) => format(orNow(date));
    },
  });
}

function wrapProcess(patches: Patches): void {
  const { process } = globalThis;
  const wrap = wrapperOf(patches, 'elapsedMicros');
  const nanos = (micros: number): bigint => 1000n * BigInt(Math.floor(micros));
  wrap(process, 'uptime', (micros) => micros / 1_000_000);
  wrap(process?.hrtime, 'bigint', nanos);
  wrap(process, 'hrtime', (micros, [seconds, rest]: [number, number] = [0, 0]) => {
    const elapsed = nanos(micros) - (BigInt(seconds) * 1_000_000_000n + BigInt(rest));
    return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)];
  });
}

/** `offset` and `size` count the elements of a typed array. */
function filled<T>(fill: FillBytes, target: T, offset = 0, size = Infinity): T {
  const bytes = ArrayBuffer.isView(target)
    ? new Uint8Array(target.buffer, target.byteOffset, target.byteLength)
    : new Uint8Array(target as ArrayBuffer);
  const unit = (target as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  fill(bytes.subarray(unit * offset, unit * (offset + size)));
  return target;
}

/** A UUID of version 4. */
function uuidOf(fill: FillBytes): string {
  const bytes = filled(fill, new Uint8Array(16));
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40;
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80;
  return bytes.toHex().replace(UUID_PARTS, '$1-$2-$3-$4-');
}

/** A uniform integer from 0 to `range` - 1, without modulo bias. The bytes are little-endian. */
function below(fill: FillBytes, range: number): number {
  const count = 2 ** (8 * INTEGER_BYTES);
  for (;;) {
    const bytes = filled(fill, new Uint8Array(INTEGER_BYTES));
    const value = bytes.reduceRight((sum, byte) => 256 * sum + byte, 0);
    if (value < count - (count % range)) return value % range;
  }
}
