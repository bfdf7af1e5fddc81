/** Loads a user's system on a thread of `conclave sim`, with simulated clocks and randomness. */
import crypto, { webcrypto } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { relative } from 'node:path';
import { framesOf } from '../../runtime/loader/diagnosis.js';
import { loadModule } from '../../runtime/loader/load.js';
import { isConclave, isLibrary } from '../../runtime/loader/sources.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { type LoadInput, loadSimulated } from '../system-sim/clock.js';
import type { LoadReads } from '../system-sim/exhaustive/exploration.js';

/** These packages read the clock for their own purposes while they load a module. */
const LOADER = /[\\/]node_modules[\\/](jiti|piscina)[\\/]/;
/** `getRandomValues` refuses a larger array. */
const RANDOM_BYTES_MAX = 65_536;
/** Enough frames to pass the simulator's own functions and those of a package. */
const STACK_FRAMES = 30;

let isRedirected = false;

/** A thread runs a module only once, so only the first call for a URL can return any `reads`. */
export async function loadSystem(url: string): Promise<{ module: UserModule; reads: LoadReads }> {
  if (!isRedirected) redirectBuiltIns();
  isRedirected = true;
  const reads: Partial<Record<LoadInput, string>> = {};
  const onRead = (input: LoadInput): void => {
    const place = reads[input] ?? placeOfCaller();
    if (place !== undefined) reads[input] = place;
  };
  return { module: await loadSimulated(() => loadModule(url), onRead), reads };
}

/**
 * Returns the file and line that has read a clock or a random value. If a package has read it for
 * the user's code, that is the user's line. Returns undefined if the loader itself has read it.
 */
function placeOfCaller(): string | undefined {
  // The module may have lowered the limit, and a read without a place would not be reported.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = STACK_FRAMES;
  const { stack = '' } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  const frames = framesOf(stack).filter(({ path }) => !isConclave(path));
  const [caller] = frames;
  if (caller === undefined || LOADER.test(caller.path)) return undefined;
  const { path, line } = frames.find((frame) => !isLibrary(frame.path)) ?? caller;
  return `${relative('.', path)}:${line}`;
}

/**
 * Makes the clocks and the random functions of Node.js call `performance.now()` and the global
 * `crypto`, which a simulation replaces. The change lasts as long as the thread, because a package
 * may keep these functions. Outside a simulation, they still give real values. The functions for
 * bytes and integers first call the original, which rejects bad arguments.
 */
function redirectBuiltIns(): void {
  const { randomBytes, randomFillSync, randomInt } = crypto;
  const nanos = (): bigint => BigInt(Math.round(1e6 * performance.now()));
  const hrtime = ([seconds, rest] = [0, 0]): number[] => {
    const elapsed = nanos() - (BigInt(seconds) * 1_000_000_000n + BigInt(rest));
    return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)];
  };
  Object.assign(process, {
    hrtime: Object.assign(hrtime, { bigint: nanos }),
    uptime: () => performance.now() / 1000,
  });
  Object.assign(crypto, {
    randomUUID: () => webcrypto.randomUUID(),
    randomBytes(size: number, callback?: () => void): unknown {
      return callback ? randomBytes(size, callback) : filled(randomBytes(size));
    },
    randomFillSync(buffer: Uint8Array, offset = 0, size?: number): unknown {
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

function filled(bytes: Buffer): Buffer {
  for (let at = 0; at < bytes.length; at += RANDOM_BYTES_MAX) {
    webcrypto.getRandomValues(bytes.subarray(at, at + RANDOM_BYTES_MAX));
  }
  return bytes;
}
