/**
 * Makes the library's timers and clocks follow a simulation. The library captures them when it is
 * first imported, so load this module first, and the library with a dynamic import.
 */
import type { Prng } from '../../../src/runtime/random/prng.js';
import type { Simulation } from '../../../src/tools/sim/simulation.js';

let current: { readonly sim: Simulation; readonly random: Prng } | undefined;

export function useVirtualTime(sim: Simulation): void {
  current = { sim, random: sim.stream('virtual-timers') };
}

/** A seeded replacement for `Math.random`. */
export function virtualRandom(): number {
  return (current?.random.uint32() ?? 0) / 2 ** 32;
}

class VirtualTimer {
  isCleared = false;

  constructor(run: () => void, delayMs: number, repeats = false) {
    const schedule = (): void => {
      current?.sim.after(Math.ceil(1000 * delayMs), () => {
        if (this.isCleared) return;
        if (repeats) schedule();
        run();
      });
    };
    schedule();
  }

  unref(): this {
    return this;
  }
}

function clear(timer: VirtualTimer | undefined): void {
  if (timer !== undefined) timer.isCleared = true;
}

const now = (): number => (current?.sim.now ?? 0) / 1000;
const fakes = {
  setTimeout: (run: () => void, ms: number) => new VirtualTimer(run, Math.max(1, ms)),
  setInterval: (run: () => void, ms: number) => new VirtualTimer(run, ms, true),
  setImmediate: (run: () => void) => new VirtualTimer(run, 0.01),
  clearTimeout: clear,
  clearInterval: clear,
  performance: { now },
  Date: { now },
};
const real = Object.fromEntries(Object.keys(fakes).map((it) => [it, Reflect.get(globalThis, it)]));
Object.assign(globalThis, fakes);
const { unixMs } = await import('../../../src/runtime/support/timers.js');
Object.assign(globalThis, real);
if (unixMs !== now) throw new Error('the library was imported before the virtual timers');
