/**
 * Random Lua scripts that target likely differences between implementations: number formats, table
 * order, reply conversion, errors, JSON, MessagePack and struct packing.
 */
import type { Prng } from '../../../../src/runtime/random/prng.js';

const NUMBERS = [
  ...['0', '-0', '1', '-1', '3.99', '-3.99', '0.1', '1/3', '2^31', '2^32+5', '-2^31-1', '2^53'],
  ...['1e15', '1e100', '1e-7', '123456789.125', '0/0', '1/0', '-1/0', '255', '65536', '-129'],
];
const STRINGS = [
  ...['""', '"a"', '"hello world"', '"\\0\\255\\r\\n"', '"10"', '"0x1F"', '" 5 "', '"1e3"'],
  ...['"%d %s %%"', '"{\\"a\\":[1,2]}"', '"a/b\\"c\\\\"', '("x"):rep(40)', '"[1,2,{}]"', '"é"'],
];
const KEYS = ['a', 'b', 'name', 'id', 'zeta', 'k1', 'k2', 'opts', 'data', 'x', 'value', 'ttl'];
const DIRECTIVES = [
  ...['%d', '%i', '%5d', '%-5d|', '%05d', '%+d', '%x', '%X', '%#x', '%o', '%u', '%c'],
  ...['%s', '%q', '%.3s', '%10s', '%g', '%.14g', '%.17g', '%e', '%f', '%.2f', '%5.1f', '%%', '%5'],
];
const BITS = ['band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol', 'ror'];
const PATTERNS = ['"%d+"', '"(%w+)"', '"^%s*(.-)%s*$"', '"%b()"', '"%f[%a]%a+"', '"[^%c]"', '"."'];
const STRUCTS = [
  '>I2',
  '<i4',
  'b',
  'B',
  '>d',
  'f',
  'L',
  'i8',
  '!4 b i4',
  'c3',
  's',
  'H',
  'i3',
  'z',
];
const JSON_TEXTS = [
  ...[
    '[1,2,3]',
    '{"a":1,"b":[true,null]}',
    '[1,]',
    '{"a"}',
    '"\\u00e9\\ud83d\\ude00"',
    'nul',
    '1 2',
  ],
  ...[
    '[0x10, 1e3, -5]',
    '{"a":{"b":{"c":[]}}}',
    '"abc',
    '"\\x"',
    '[inf]',
    '',
    ' {} ',
    '[1 2]',
    '-',
  ],
];
const COMMANDS = [
  ...['"get","n0"', '"incr","n0"', '"set","n0",VALUE', '"append","k0",VALUE', '"nosuch"', '"get"'],
  ...['"strlen","k0"', '"mget","k0","n0","none"', '"ping"', '"incrby","n0",VALUE', '"echo",VALUE'],
  ...[
    '"multi"',
    '"set","k0",VALUE,"nx"',
    '"del","k0"',
    '"exists","k0","n0"',
    '"incrbyfloat","f0",1.5',
  ],
];

export class RandomScripts {
  readonly #random: Prng;

  constructor(random: Prng) {
    this.#random = random;
  }

  draw(): string {
    const kind = this.#random.below(14);
    const value = this.#value(2);
    switch (kind) {
      case 0:
        return `return ${value}`;
      case 1:
        return `return tostring(${this.#scalar()}) .. ${this.#one(STRINGS)}`;
      case 2:
        return `return string.format("${this.#one(DIRECTIVES)}", ${this.#scalar()})`;
      case 3:
        return `return cjson.encode(${value})`;
      case 4:
        return `return cjson.decode(${JSON.stringify(this.#one(JSON_TEXTS))})`;
      case 5:
        return `return cmsgpack.pack(${value}, ${this.#scalar()})`;
      case 6:
        return `return {cmsgpack.unpack(cmsgpack.pack(${value}, ${this.#scalar()}))}`;
      case 7:
        return `return struct.pack("${this.#one(STRUCTS)}", ${this.#scalar()})`;
      case 8:
        return `return bit.${this.#one(BITS)}(${this.#scalar()}, ${this.#one(NUMBERS)})`;
      case 9:
        return `return {(${this.#one(STRINGS)}):gsub(${this.#one(PATTERNS)}, "<%0>")}`;
      case 10:
        return `local o = {} for k in pairs(${value}) do o[#o+1] = tostring(k) end return o`;
      case 11:
        return `return {pcall(function() return ${this.#scalar()} ${this.#operator()} ${this.#scalar()} end)}`;
      default:
        return this.#call();
    }
  }

  #call(): string {
    const words = this.#one(COMMANDS).replace('VALUE', this.#scalar());
    const how = this.#random.bernoulli(1, 2) ? 'call' : 'pcall';
    return `return redis.${how}(${words})`;
  }

  #operator(): string {
    return this.#one(['+', '-', '*', '/', '%', '^', '..', '<', '<=', '==', '~=', 'and', 'or']);
  }

  #one<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T;
  }

  #scalar(): string {
    if (this.#random.bernoulli(1, 12)) return this.#one(['nil', 'true', 'false', '{}']);
    return this.#one(this.#random.bernoulli(1, 2) ? NUMBERS : STRINGS);
  }

  #value(depth: number): string {
    if (depth === 0 || this.#random.bernoulli(1, 4)) return this.#scalar();
    const items = Array.from({ length: this.#random.below(6) }, () => {
      const item = this.#value(depth - 1);
      if (this.#random.bernoulli(1, 2)) return item;
      return this.#random.bernoulli(1, 6)
        ? `[${1 + this.#random.below(12)}]=${item}`
        : `${this.#one(KEYS)}=${item}`;
    });
    return `{${items.join(',')}}`;
  }
}
