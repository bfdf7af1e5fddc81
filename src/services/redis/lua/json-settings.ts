/** The settings of the `cjson` library, as in lua-cjson 2.1. They are reset for each script. */
import type { Lua, LuaFunction } from './lua.js';
import { TYPE } from './lua-api.js';

export interface JsonSettings {
  /** Encode an excessively sparse array as an object instead of raising an error. */
  isSparseConverted: boolean;
  /**
   * An array is too sparse if its length exceeds `sparseRatio` times its number of items. 0
   * disables the check.
   */
  sparseRatio: number;
  /** Arrays up to this length are never too sparse. */
  sparseLength: number;
  encodeDepthMax: number;
  decodeDepthMax: number;
  /** The number of significant digits in encoded numbers. */
  precision: number;
  /** How NaN and infinity are encoded: as an error, as themselves, or as null. */
  encodeInvalid: 'off' | 'on' | 'null';
  decodeInvalid: 'off' | 'on';
  /** Accepted for compatibility. It has no effect. */
  keepBuffer: 'off' | 'on';
}

export function defaultSettings(): JsonSettings {
  return {
    isSparseConverted: false,
    sparseRatio: 2,
    sparseLength: 10,
    encodeDepthMax: 1000,
    decodeDepthMax: 1000,
    precision: 14,
    encodeInvalid: 'off',
    decodeInvalid: 'on',
    keepBuffer: 'on',
  };
}

type SettingsOf = (lua: Lua) => JsonSettings;

const INTEGER_MAX = 2 ** 31 - 1;

function takeArguments(lua: Lua, count: number): void {
  if (lua.top > count) lua.failArgument(count + 1, 'found too many arguments');
  lua.api.lua_settop(lua.state, count);
}

function integer(lua: Lua, at: number, now: number, [least, most]: readonly number[]): number {
  if (lua.type(at) === TYPE.nil) return now;
  const value = lua.api.luaL_checkinteger(lua.state, at);
  if (value >= (least as number) && value <= (most as number)) return value;
  return lua.failArgument(1, `expected integer between ${least} and ${most}`);
}

/** Reads an enum argument. `true` means `on` and `false` means `off`. */
function choice<T extends string>(lua: Lua, at: number, now: T, options: readonly T[]): T {
  if (lua.type(at) === TYPE.nil) return now;
  if (lua.type(at) === TYPE.boolean) {
    return options[lua.api.lua_toboolean(lua.state, at)] as T;
  }
  lua.api.luaL_checklstring(lua.state, at, 0);
  const given = lua.text(at);
  const found = options.find((it) => it === given);
  return found ?? lua.failArgument(at, `invalid option '${given}'`);
}

const SWITCH = ['off', 'on'] as const;
const nameOf = (isOn: boolean) => (isOn ? 'on' : 'off');

/** The Lua functions that change a setting. Each returns the setting's current value. */
export function settingFunctions(settingsOf: SettingsOf): Readonly<Record<string, LuaFunction>> {
  const number =
    (name: 'encodeDepthMax' | 'decodeDepthMax' | 'precision', most: number): LuaFunction =>
    (lua) => {
      takeArguments(lua, 1);
      const settings = settingsOf(lua);
      settings[name] = integer(lua, 1, settings[name], [1, most]);
      lua.pushNumber(settings[name]);
      return 1;
    };
  const option =
    <N extends 'keepBuffer' | 'encodeInvalid' | 'decodeInvalid'>(
      name: N,
      options: readonly JsonSettings[N][],
    ): LuaFunction =>
    (lua) => {
      takeArguments(lua, 1);
      const settings = settingsOf(lua);
      settings[name] = choice(lua, 1, settings[name], options);
      if (settings[name] === 'null') lua.pushText('null');
      else lua.pushBoolean(settings[name] === 'on');
      return 1;
    };
  return {
    encode_sparse_array: (lua) => {
      takeArguments(lua, 3);
      const it = settingsOf(lua);
      it.isSparseConverted = choice(lua, 1, nameOf(it.isSparseConverted), SWITCH) === 'on';
      it.sparseRatio = integer(lua, 2, it.sparseRatio, [0, INTEGER_MAX]);
      it.sparseLength = integer(lua, 3, it.sparseLength, [0, INTEGER_MAX]);
      lua.pushBoolean(it.isSparseConverted);
      lua.pushNumber(it.sparseRatio);
      lua.pushNumber(it.sparseLength);
      return 3;
    },
    encode_max_depth: number('encodeDepthMax', INTEGER_MAX),
    decode_max_depth: number('decodeDepthMax', INTEGER_MAX),
    encode_number_precision: number('precision', 14),
    encode_keep_buffer: option('keepBuffer', SWITCH),
    encode_invalid_numbers: option('encodeInvalid', [...SWITCH, 'null']),
    decode_invalid_numbers: option('decodeInvalid', SWITCH),
  };
}
