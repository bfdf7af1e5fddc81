/** The `cjson` library. `cjson.new()` creates another instance with its own settings. */
import { JsonDecoder } from './json-decode.js';
import { JsonEncoder } from './json-encode.js';
import { defaultSettings, type JsonSettings, settingFunctions } from './json-settings.js';
import type { Lua, LuaFunction } from './lua.js';
import { GLOBALS } from './lua-api.js';

/** The pseudo-index of the first upvalue, which holds the index of the function's settings. */
const SETTINGS_NUMBER = GLOBALS - 1;

export class Json {
  #settings: JsonSettings[] = [defaultSettings()];
  #first = 0;
  #names: readonly string[] = [];
  #isChanged = false;

  /** Restores the default settings. Called before each script. */
  reset(): void {
    if (this.#settings.length > 1 || this.#isChanged) this.#settings = [defaultSettings()];
    this.#isChanged = false;
  }

  open(lua: Lua): void {
    const settingsOf = (it: Lua): JsonSettings => {
      return this.#settings[it.number(SETTINGS_NUMBER)] as JsonSettings;
    };
    const changing = settingFunctions((it) => {
      this.#isChanged = true;
      return settingsOf(it);
    });
    const functions: Readonly<Record<string, LuaFunction>> = {
      encode: (it) => {
        if (it.top !== 1) return it.failArgument(1, 'expected 1 argument');
        it.pushText(new JsonEncoder(it, settingsOf(it)).encode());
        return 1;
      },
      decode: (it) => {
        if (it.top !== 1) return it.failArgument(1, 'expected 1 argument');
        it.api.luaL_checklstring(it.state, 1, 0);
        const text = it.text(1);
        if (text.length >= 2 && (text[0] === '\0' || text[1] === '\0')) {
          return it.fail('JSON parser does not support UTF-16 or UTF-32');
        }
        new JsonDecoder(it, settingsOf(it), text).decode();
        return 1;
      },
      new: (it) => {
        this.#settings.push(defaultSettings());
        it.api.lua_createtable(it.state, 0, this.#names.length);
        this.#fill(it, this.#settings.length - 1);
        return 1;
      },
      ...changing,
    };
    this.#names = Object.keys(functions);
    this.#first = lua.register(Object.values(functions));
    lua.pushLibrary('cjson');
    this.#fill(lua, 0);
    lua.pop();
  }

  /** Adds the library's fields to the table on top of the stack. */
  #fill(lua: Lua, settings: number): void {
    for (const [at, name] of this.#names.entries()) {
      lua.pushNumber(settings);
      lua.pushFunction(this.#first + at, 1);
      lua.setField(-2, name);
    }
    lua.api.lua_pushlightuserdata(lua.state, 0);
    lua.setField(-2, 'null');
    lua.pushText('cjson');
    lua.setField(-2, '_NAME');
    lua.pushText('2.1.0');
    lua.setField(-2, '_VERSION');
  }
}
