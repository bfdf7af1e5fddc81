/** The `bit` library (Lua BitOp): operations on the low 32 bits of numbers. */
import type { Lua, LuaFunction } from './lua.js';

/** Adding 2^52 + 2^51 rounds a double to an integer and puts its low 32 bits in the low word. */
const BIAS = 2 ** 52 + 2 ** 51;
const NUMBER = new Float64Array(1);
const WORDS = new Uint32Array(NUMBER.buffer);

function argument(lua: Lua, at: number): number {
  const value = lua.api.luaL_checknumber(lua.state, at);
  NUMBER[0] = value + BIAS;
  return (WORDS[0] as number) | 0;
}

function result(lua: Lua, value: number): number {
  lua.pushNumber(value | 0);
  return 1;
}

function folding(combine: (a: number, b: number) => number): LuaFunction {
  return (lua) => {
    let value = argument(lua, 1);
    for (let at = lua.top; at > 1; at--) value = combine(value, argument(lua, at));
    return result(lua, value);
  };
}

function shifting(shift: (value: number, count: number) => number): LuaFunction {
  return (lua) => result(lua, shift(argument(lua, 1), argument(lua, 2) & 31));
}

function swapped(value: number): number {
  return (value >>> 24) | ((value >>> 8) & 0xff00) | ((value & 0xff00) << 8) | (value << 24);
}

/** `bit.tohex`. A negative digit count selects upper case. */
function toHex(lua: Lua): number {
  const value = argument(lua, 1) >>> 0;
  const asked = lua.top < 2 ? 8 : argument(lua, 2);
  const count = Math.min(8, Math.abs(asked));
  const digits = value
    .toString(16)
    .padStart(8, '0')
    .slice(8 - count);
  lua.pushText(asked < 0 ? digits.toUpperCase() : digits);
  return 1;
}

export function openBit(lua: Lua): void {
  lua.pushLibrary('bit');
  lua.setFunctions({
    tobit: (it) => result(it, argument(it, 1)),
    bnot: (it) => result(it, ~argument(it, 1)),
    band: folding((a, b) => a & b),
    bor: folding((a, b) => a | b),
    bxor: folding((a, b) => a ^ b),
    lshift: shifting((value, count) => value << count),
    rshift: shifting((value, count) => value >>> count),
    arshift: shifting((value, count) => value >> count),
    rol: shifting((value, count) => (value << count) | (value >>> (32 - count))),
    ror: shifting((value, count) => (value << (32 - count)) | (value >>> count)),
    bswap: (it) => result(it, swapped(argument(it, 1))),
    tohex: toHex,
  });
  lua.pop();
}
