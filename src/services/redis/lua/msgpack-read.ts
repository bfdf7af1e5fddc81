/** Decodes MessagePack onto the Lua stack. */
import type { Lua } from './lua.js';

/** The maximum nesting depth of arrays and maps. */
const DEPTH_MAX = 1000;
const STEPS_OF_VALUE = 50;

export class MsgpackReader {
  readonly #lua: Lua;
  /** A view of a Lua string, which stays valid while the string is on the stack. */
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at: number;
  #depth = 0;

  constructor(lua: Lua, bytes: Uint8Array, at: number) {
    this.#lua = lua;
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#at = at;
  }

  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.byteLength;
  }

  /** Decodes the next value and pushes it. */
  read(): void {
    const lua = this.#lua;
    lua.charge(STEPS_OF_VALUE);
    if (++this.#depth > DEPTH_MAX) lua.fail('stack overflow (nested too deep)');
    if (!lua.hasRoom(4)) {
      const advice = 'use unpack_one or unpack_limit instead.';
      lua.fail(`stack overflow (too many return values at once; ${advice})`);
    }
    const tag = this.#bytes[this.#skip(1)] as number;
    if (tag < 0x80) lua.pushNumber(tag);
    else if (tag >= 0xe0) lua.pushNumber(tag - 0x100);
    else if (tag < 0x90) this.#map(tag & 0x0f);
    else if (tag < 0xa0) this.#array(tag & 0x0f);
    else if (tag < 0xc0) this.#string(tag & 0x1f);
    else if (tag >= 0xca && tag <= 0xd3) lua.pushNumber(this.#number(tag));
    else this.#other(tag);
    this.#depth--;
  }

  /** Consumes `sizeBytes` bytes and returns their offset. */
  #skip(sizeBytes: number): number {
    const at = this.#at;
    if (this.#bytes.byteLength - at < sizeBytes) this.#lua.fail('Missing bytes in input.');
    this.#at += sizeBytes;
    return at;
  }

  #other(tag: number): void {
    const lua = this.#lua;
    // A length is encoded like an unsigned integer: 0xcc has 8 bits, 0xcd 16, and 0xce 32.
    if (tag === 0xc0) lua.api.lua_pushnil(lua.state);
    else if (tag === 0xc2 || tag === 0xc3) lua.pushBoolean(tag === 0xc3);
    else if (tag < 0xd9) lua.fail('Bad data format in input.');
    else if (tag < 0xdc) this.#string(this.#number(0xcc + tag - 0xd9));
    else if (tag < 0xde) this.#array(this.#number(0xcd + tag - 0xdc));
    else this.#map(this.#number(0xcd + tag - 0xde));
  }

  #number(tag: number): number {
    const view = this.#view;
    switch (tag) {
      case 0xca:
        return view.getFloat32(this.#skip(4));
      case 0xcb:
        return view.getFloat64(this.#skip(8));
      case 0xcc:
        return view.getUint8(this.#skip(1));
      case 0xcd:
        return view.getUint16(this.#skip(2));
      case 0xce:
        return view.getUint32(this.#skip(4));
      case 0xcf:
        return Number(view.getBigUint64(this.#skip(8)));
      case 0xd0:
        return view.getInt8(this.#skip(1));
      case 0xd1:
        return view.getInt16(this.#skip(2));
      case 0xd2:
        return view.getInt32(this.#skip(4));
      default:
        return Number(view.getBigInt64(this.#skip(8)));
    }
  }

  #string(length: number): void {
    const at = this.#skip(length);
    this.#lua.pushBytes(this.#bytes.subarray(at, at + length));
  }

  #array(length: number): void {
    const { api, state } = this.#lua;
    api.lua_createtable(state, 0, 0);
    for (let index = 1; index <= length; index++) {
      this.#lua.pushNumber(index);
      this.read();
      api.lua_settable(state, -3);
    }
  }

  #map(length: number): void {
    const { api, state } = this.#lua;
    api.lua_createtable(state, 0, 0);
    for (let left = length; left > 0; left--) {
      this.read();
      this.read();
      api.lua_settable(state, -3);
    }
  }
}
