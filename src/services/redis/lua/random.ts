/**
 * `math.random` as in Redis: the 48-bit POSIX `lrand48` generator, which is the same on every
 * platform. Each script run is seeded from its request, so all replicas get the same numbers.
 */
import type { Lua } from './lua.js';

const FACTOR = 0x5deece66dn;
const SUMMAND = 11n;
const BITS = (1n << 48n) - 1n;
const LOW_BITS = 0x330en;
const LARGEST = 2 ** 31 - 1;

export class ScriptRandom {
  #state = 0n;

  /** `seed` is an unsigned 32-bit integer. */
  seed(seed: number): void {
    this.#state = (BigInt(seed) << 16n) | LOW_BITS;
  }

  /** Returns a number in [0, 1). */
  #draw(): number {
    this.#state = (this.#state * FACTOR + SUMMAND) & BITS;
    return (Number(this.#state >> 17n) % LARGEST) / LARGEST;
  }

  open(lua: Lua): void {
    lua.pushLibrary('math');
    lua.setFunctions({
      random: (it) => this.#random(it),
      randomseed: (it) => {
        this.seed(it.api.luaL_checkinteger(it.state, 1) >>> 0);
        return 0;
      },
    });
    lua.pop();
  }

  #random(lua: Lua): number {
    const drawn = this.#draw();
    const given = lua.top;
    if (given > 2) return lua.fail('wrong number of arguments');
    if (given === 0) lua.pushNumber(drawn);
    else {
      const low = given === 1 ? 1 : lua.api.luaL_checkinteger(lua.state, 1);
      const high = lua.api.luaL_checkinteger(lua.state, given);
      if (low > high) return lua.failArgument(given, 'interval is empty');
      lua.pushNumber(Math.floor(drawn * (high - low + 1)) + low);
    }
    return 1;
  }
}
