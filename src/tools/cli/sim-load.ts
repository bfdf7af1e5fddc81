/** Loads a user's system on a thread of `conclave sim`, with simulated clocks and randomness. */
import { relative } from 'node:path';
import { framesOf, isConclave, isLibrary } from '../../runtime/loader/frames.js';
import { loadModule } from '../../runtime/loader/load.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { type LoadInput, loadSimulated } from '../system-sim/clock.js';
import type { LoadReads } from '../system-sim/exhaustive/exploration.js';

/** These packages read the clock for their own purposes while they load a module. */
const LOADER = /[\\/]node_modules[\\/](jiti|piscina)[\\/]/;
/** Enough frames to pass the simulator's own functions and those of a package. */
const STACK_FRAMES = 30;

/** A thread runs a module only once, so only the first call for a URL can return any `reads`. */
export async function loadSystem(url: string): Promise<{ module: UserModule; reads: LoadReads }> {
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
