/**
 * Patches the Lua module at build time. It adds metering, and changes the string hash to match
 * Redis's, because the iteration order of `pairs` depends on it.
 */
import { metered } from './metering.js';

/** Far below V8's own stack limit, so that every replica hits this limit first. */
const DEPTH_MAX = 2000;

/**
 * The instructions that compute the stride of Lua's string hash, `(length >> 5) + 1`. The sequence
 * `i32.const 5`, `i32.shr_u`, `local.tee 5`, `i32.gt_u` occurs only there. Redis hashes every byte.
 */
const HASH_STEP = [0x41, 5, 0x76, 0x22, 5, 0x4b];
const EVERY_BYTE = 31;

/** Returns the patched module. Called once, by the build. */
export function preparedModule(bytes: Uint8Array): Uint8Array {
  return metered(withFullHashes(bytes), DEPTH_MAX);
}

function withFullHashes(bytes: Uint8Array): Uint8Array {
  const places: number[] = [];
  const [first = 0] = HASH_STEP;
  for (let at = bytes.indexOf(first); at >= 0; at = bytes.indexOf(first, at + 1)) {
    if (HASH_STEP.every((byte, offset) => bytes[at + offset] === byte)) places.push(at);
  }
  if (places.length !== 1) throw new Error('unsupported build of the Lua 5.1 module');
  const changed = bytes.slice();
  changed[(places[0] as number) + 1] = EVERY_BYTE;
  return changed;
}
