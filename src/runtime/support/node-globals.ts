/** Lets a simulation decide the clocks and the random values of Node.js's own modules. */
import crypto, { webcrypto } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { hrtimeNanos } from './timers.js';

/** `getRandomValues` refuses a larger array. */
const RANDOM_BYTES_MAX = 65_536;

let isRedirected = false;

/**
 * Makes the clocks and the random functions of Node.js call `performance.now()` and the global
 * `crypto`, which a simulation replaces. The change lasts as long as the thread, because a package
 * may keep these functions. Outside a simulation, they still give real values. The functions for
 * bytes and integers first call the original, which rejects bad arguments.
 */
export function redirectBuiltIns(): void {
  if (isRedirected) return;
  isRedirected = true;
  const { randomBytes, randomFillSync, randomInt } = crypto;
  const { now } = globalThis.performance;
  const nanos = (): bigint => {
    return globalThis.performance.now === now
      ? hrtimeNanos()
      : BigInt(Math.round(1e6 * globalThis.performance.now()));
  };
  const hrtime = ([seconds, rest] = [0, 0]): number[] => {
    const elapsed = nanos() - (BigInt(seconds) * 1_000_000_000n + BigInt(rest));
    return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)];
  };
  Object.assign(process, {
    hrtime: Object.assign(hrtime, { bigint: nanos }),
    uptime: () => globalThis.performance.now() / 1000,
  });
  Object.assign(crypto, {
    randomUUID: () => webcrypto.randomUUID(),
    // biome-ignore lint/plugin: the time must follow the global, which a simulation replaces.
    randomUUIDv7: () => uuidV7(Date.now(), webcrypto.randomUUID()),
    randomBytes(size: number, callback?: () => void): unknown {
      return callback ? randomBytes(size, callback) : filled(randomBytes(size));
    },
    randomFillSync(buffer: Uint8Array<ArrayBuffer>, offset = 0, size?: number): unknown {
      randomFillSync(buffer, offset, size);
      // An `ArrayBuffer` and a `DataView` count in bytes.
      const { byteOffset = 0, BYTES_PER_ELEMENT: unit = 1 } = buffer;
      const length = size === undefined ? buffer.byteLength - offset * unit : size * unit;
      filled(Buffer.from(buffer.buffer ?? buffer, byteOffset + offset * unit, length));
      return buffer;
    },
    randomInt(...limits: [number, number]): unknown {
      // The variant with a callback returns nothing.
      if (randomInt(...limits) === undefined) return undefined;
      const [max = 0, min = 0] = limits.filter((it) => it !== undefined).reverse();
      return min + (filled(Buffer.alloc(6)).readUIntBE(0, 6) % (max - min));
    },
  });
  syncBuiltinESMExports();
}

/** Returns a UUID of version 7, with the random digits and the variant of one of version 4. */
export function uuidV7(unixMs: number, uuidV4: string): string {
  const time = unixMs.toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${uuidV4.slice(15)}`;
}

function filled(bytes: Buffer<ArrayBuffer>): Buffer {
  for (let at = 0; at < bytes.length; at += RANDOM_BYTES_MAX) {
    webcrypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES_MAX));
  }
  return bytes;
}
