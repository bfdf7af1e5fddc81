/**
 * Wraps the clocks and the random functions of this thread. During a user's `apply`, they return
 * the `EntryValues` of the operation, and at any other time they behave as before. The wrappers
 * must be in place before the user's module loads, because a module can keep such a function.
 */
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { performance } from 'node:perf_hooks';
import { uuidV7 } from '../../runtime/support/node-globals.js';
import { type Callable, Patches } from '../../runtime/support/patches.js';
import { temporalNowAt } from '../../runtime/support/temporal-now.js';
import { currentValues, type EntryValues } from './entry-values.js';

/** Computes the result of a wrapped function during `apply`. `real` calls the original function. */
type Derive = (values: EntryValues, given: unknown[], real: () => unknown) => unknown;

const UUID_PARTS = /(.{8})(.{4})(.{4})(.{4})/;
/** `crypto.randomInt` allows a range of up to 2^48. */
const INTEGER_BYTES = 6;

/** Nested wrappers would take each value twice, so all callers share one set. */
let shared: { readonly patches: Patches; callers: number } | undefined;

/** Returns a function that removes the wrappers, once every caller has called its own. */
export function wrapGlobals(): () => void {
  shared ??= { patches: patchAll(), callers: 0 };
  const wrappers = shared;
  wrappers.callers++;
  return () => {
    if (--wrappers.callers > 0) return;
    shared = undefined;
    wrappers.patches.undo();
    syncBuiltinESMExports();
  };
}

function patchAll(): Patches {
  const patches = new EntryPatches();
  wrapClocks(patches);
  wrapTemporal(patches);
  wrapFormats(patches);
  patches.wrap(Math, 'random', (values) => values.random());
  wrapCrypto(patches);
  refuseKeyGeneration(patches);
  syncBuiltinESMExports();
  return patches;
}

class EntryPatches extends Patches {
  wrap(owner: object, name: string, derive: Derive): void {
    this.intercept(owner, name, (real, self, given) => {
      const values = currentValues();
      if (values === undefined) return Reflect.apply(real, self, given);
      return derive(values, given, () => Reflect.apply(real, self, given));
    });
  }
}

function wrapClocks(patches: EntryPatches): void {
  patches.wrap(Date, 'now', (values) => values.unixMs());
  const wrapped = new Proxy(Date, {
    apply: () => Reflect.construct(wrapped, []).toString(),
    construct: (real, given, target) => {
      const values = given.length === 0 ? currentValues() : undefined;
      const newTarget = target === wrapped ? real : target;
      return Reflect.construct(real, values ? [values.unixMs()] : given, newTarget);
    },
  }) as DateConstructor;
  patches.define(Date.prototype, 'constructor', { value: wrapped });
  patches.define(globalThis, 'Date', { value: wrapped });

  const { timeOrigin } = performance;
  const get = (): number => {
    const values = currentValues();
    return values === undefined ? timeOrigin : values.offsetMicros / 1000;
  };
  patches.define(performance, 'timeOrigin', { get });
  patches.wrap(performance, 'now', (values) => values.logMicros() / 1000);
  patches.wrap(process, 'uptime', (values) => values.logMicros() / 1_000_000);
  const nanos = (values: EntryValues): bigint => 1000n * BigInt(Math.floor(values.logMicros()));
  // biome-ignore lint/plugin: this replaces the global clock, and does not read it.
  patches.wrap(process.hrtime, 'bigint', nanos);
  patches.wrap(process, 'hrtime', (values, [since = [0, 0]]) => {
    const [seconds, rest] = since as [number, number];
    const elapsed = nanos(values) - (BigInt(seconds) * 1_000_000_000n + BigInt(rest));
    return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)];
  });
}

function wrapTemporal(patches: EntryPatches): void {
  const entryNow = temporalNowAt(() => (currentValues() as EntryValues).unixMs());
  for (const [name, method] of Object.entries(entryNow)) {
    patches.wrap(globalThis.Temporal?.Now ?? {}, name, (_, given) => {
      return Reflect.apply(method, entryNow, given);
    });
  }
}

/** Without a date, these methods format the present time. */
function wrapFormats(patches: EntryPatches): void {
  const { prototype } = Intl.DateTimeFormat;
  const { formatToParts } = prototype;
  const formatOf = Object.getOwnPropertyDescriptor(prototype, 'format')?.get as () => Callable;
  const orNow = (date: unknown) => (date === undefined ? currentValues()?.unixMs() : date) as never;
  patches.define(prototype, 'format', {
    get(this: Intl.DateTimeFormat) {
      const format = formatOf.call(this);
      return (date: unknown) => format(orNow(date));
    },
  });
  patches.define(prototype, 'formatToParts', {
    value(this: Intl.DateTimeFormat, date: unknown) {
      return formatToParts.call(this, orNow(date));
    },
  });
}

/** Each wrapper first calls the real function, which validates the arguments. */
function wrapCrypto(patches: EntryPatches): void {
  const wrap = (owner: object, name: string, replace: Replace): void => {
    patches.wrap(owner, name, (values, given, real) => {
      const result = real();
      // Without a seed, a client could compute the values. A call with a callback has no result.
      const isReal = values.seed === undefined || result === undefined;
      return isReal ? result : replace(values, result, given);
    });
  };
  for (const owner of [crypto, crypto.webcrypto]) wrap(owner, 'randomUUID', uuidOf);
  wrap(crypto, 'randomUUIDv7', (values) => uuidV7(values.unixMs(), uuidOf(values)));
  // The `getRandomValues` of `node:crypto` calls this one.
  wrap(crypto.webcrypto, 'getRandomValues', (values, array) => filled(values, array));
  wrap(crypto, 'randomBytes', (values, buffer) => filled(values, buffer));
  wrap(crypto, 'randomFillSync', (values, buffer, [, offset, size]) => {
    return filled(values, buffer, offset as number | undefined, size as number | undefined);
  });
  wrap(crypto, 'randomInt', (values, _, given) => {
    const [first, second] = given as [number, number?];
    return second === undefined ? below(values, first) : first + below(values, second - first);
  });
}

/** OpenSSL generates keys from its own random source, so each replica would get another key. */
function refuseKeyGeneration(patches: EntryPatches): void {
  const refuse = (owner: object, name: string): void => {
    patches.wrap(owner, name, (values, _, real) => {
      // An entry without a seed may be an acknowledged one of an earlier release.
      if (values.seed === undefined) return real();
      throw new Error(
        `${name}() would give each replica another key; generate the key before submit(), and ` +
          'pass it in the operation',
      );
    });
  };
  for (const name of ['generateKeySync', 'generateKeyPairSync', 'generatePrimeSync']) {
    refuse(crypto, name);
  }
  for (const { prototype } of [crypto.ECDH, crypto.DiffieHellman, crypto.DiffieHellmanGroup]) {
    refuse(prototype, 'generateKeys');
  }
}

type Replace = (values: EntryValues, result: unknown, given: unknown[]) => unknown;

/** `offset` and `size` count the elements of a typed array. */
function filled(values: EntryValues, target: unknown, offset = 0, size = Infinity): unknown {
  const bytes = ArrayBuffer.isView(target)
    ? new Uint8Array(target.buffer, target.byteOffset, target.byteLength)
    : new Uint8Array(target as ArrayBuffer);
  const unit = (target as Partial<Uint8Array>).BYTES_PER_ELEMENT ?? 1;
  values.fill(bytes.subarray(unit * offset, unit * (offset + size)));
  return target;
}

/** A UUID of version 4. */
function uuidOf(values: EntryValues): string {
  const bytes = filled(values, Buffer.alloc(16)) as Buffer;
  bytes[6] = (bytes.readUInt8(6) & 0x0f) | 0x40;
  bytes[8] = (bytes.readUInt8(8) & 0x3f) | 0x80;
  return bytes.toString('hex').replace(UUID_PARTS, '$1-$2-$3-$4-');
}

/** A uniform integer from 0 to `range` - 1, without modulo bias. */
function below(values: EntryValues, range: number): number {
  const count = 2 ** (8 * INTEGER_BYTES);
  for (;;) {
    const bytes = filled(values, Buffer.alloc(INTEGER_BYTES)) as Buffer;
    const value = bytes.readUIntLE(0, INTEGER_BYTES);
    if (value < count - (count % range)) return value % range;
  }
}
