/**
 * Templates for random valid and invalid commands. Words in capitals are replaced by random values.
 * Expiry times are far in the future or in the past, except in `pause`, so that two servers a few
 * milliseconds apart agree on which keys exist.
 */

import type { Prng } from '../../../../src/runtime/random/prng.js';
import { dumpOf } from '../../../../src/services/redis/store/keys/dump-format.js';

export type Argv = readonly Uint8Array[];

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

export const KEYS: readonly Buffer[] = [
  ...['k0', 'k1', 'k2', 'k3', 'k4', 'k5', 'n0', 'n1', 'f0', 'f1', '{t}a', '{t}b', '__proto__', ''],
  'bin\x00\xff\r\nx',
  'a*b[c]',
].map(latin1);

export const VALUES = ['', 'v', 'hello world', '\x00\xff\r\n', 'x'.repeat(300), '0', '-1', 'true'];
const INTEGERS = [
  ...['0', '1', '-1', '2', '7', '-3', '10', '100', '-100', '5', '3'],
  ...['2147483647', '-2147483649', '9007199254740993', '999999999999999', '-1000000000000000'],
  ...['9223372036854775807', '-9223372036854775808', '9223372036854775806'],
];
const NO_INTEGERS = [
  ...['9223372036854775808', '-9223372036854775809', '99999999999999999999', 'abc', '', ' 1', '1 '],
  ...['+1', '01', '-0', '1.0', '1e3', '0x10', '-', '1\x00', '٣'],
];
const FLOATS = [
  ...['0', '1', '-1', '0.1', '0.2', '3.0e3', '-1.5', '1e-5', '5.0e-18', '1e17', '1e18', '123.456'],
  ...['10.50', '.5', '5.', '-.5', '+1.5', '0x1p3', '0x1.8', '0X.8P-1', '1e300', '-1e300', '1e-20'],
  ...['0.30000000000000004', '1.7976931348623157e308', '9007199254740993', '18446744073709551617'],
  ...['1E5', '-0', '-0.0', '00012.5', '3.14159265358979323846', '1e4000', '-1e4000', '1e-4940'],
];
const NO_FLOATS = [
  ...['abc', '', ' 1', '1 ', '1.2.3', '1e', 'e5', '.', '--1', 'nan', '-nan', 'inf', '-inf'],
  ...['Infinity', '0x', '0xg', '1e5000', '1e-5000', '1,5', '1\x00', '1e+', 'infinit'],
];
const SMALL = ['0', '1', '2', '5', '-1', '-2', '-5', '100', '-100', '4', '3', '299', '300'];
const PAST = ['1', '1000', '1700000000', '5'];
/** Not positive, or at an edge of 64 bits: itself, or as milliseconds. */
const NO_TIMES = [
  ...['0', '-1', '-9223372036854775808', '9223372036854775807', '9223372036854775808'],
  ...['9223372036854776', '-9223372036854775', '-9223372036854776'],
];
const PATTERNS = [
  ...[
    '*',
    'k*',
    '*0',
    'k?',
    '[kn]0',
    'k[0-3]',
    'k[^0-3]',
    'k[3-0]',
    '**',
    'nothing',
    '',
    '?',
    '??',
  ],
  ...[
    '\\k0',
    'a\\*b*',
    'a\\*b\\[c\\]',
    'k[',
    'k[^',
    'k[0',
    '[\\k]0',
    'k\\',
    '*\\',
    '{t}?',
    '*[0-9]',
  ],
  ...['bin*', '[^k]*', '*k*0*', 'k[]0', '[a-', '*\xff*', '[\x80-\xff]', 'bin?[\xf0-\x7f]*', '*['],
  ...['[k-', '*[^a]', 'k0*', '*?*?*', '__*__'],
];

const SCRIPTS = [
  "return redis.call('get', KEYS[1])",
  "return redis.call('append', KEYS[1], ARGV[1])",
  "return redis.pcall('incrby', KEYS[1], ARGV[1])",
  "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
  "redis.call('set', KEYS[1], ARGV[1]) return redis.call('strlen', KEYS[1]) .. ''",
  "return redis.call('set', KEYS[1], ARGV[1], 'nx')",
  'return {KEYS, ARGV, #KEYS}',
  'return cjson.encode(ARGV)',
  'return {pcall(function() return ARGV[1] + 1 end)}',
  'return nosuch',
  'return 1 +',
];

/** A right one of each value, one that Redis has compressed, and wrong ones. */
const DUMPS = [
  ...[...VALUES, '12', '-129', '70000'].map((value) => {
    return Buffer.from(dumpOf(latin1(value))).toString('latin1');
  }),
  Buffer.from('00c309404a016161e03d000161610a003baf0d0576af5dc7', 'hex').toString('latin1'),
  ...['', 'x', '\x00'.repeat(20)],
];

/** Weights, and lines. Words in small letters stand as they are, in any case. */
const LINES: readonly (readonly [weight: number, line: string])[] = [
  [12, 'set KEY VALUE SETOPTIONS'],
  [6, 'set KEY INTEGER'],
  [4, 'set KEY FLOAT'],
  [10, 'get KEY'],
  [3, 'setnx KEY VALUE'],
  [3, 'setex KEY SECONDS VALUE'],
  [3, 'psetex KEY MILLIS VALUE'],
  [3, 'getset KEY VALUE'],
  [2, 'getdel KEY'],
  [4, 'getex KEY GETEXOPTIONS'],
  [3, 'mget KEY KEY KEY'],
  [2, 'mset KEY VALUE KEY INTEGER'],
  [1, 'mset KEY VALUE KEY'],
  [2, 'msetnx KEY VALUE KEY VALUE'],
  [1, 'msetnx KEY VALUE KEY'],
  [4, 'append KEY VALUE'],
  [3, 'strlen KEY'],
  [5, 'getrange KEY RANGE RANGE'],
  [2, 'substr KEY RANGE RANGE'],
  [4, 'setrange KEY OFFSET VALUE'],
  [4, 'incr KEY'],
  [3, 'decr KEY'],
  [5, 'incrby KEY INTEGER'],
  [4, 'decrby KEY INTEGER'],
  [10, 'incrbyfloat KEY FLOAT'],
  [3, 'del KEY KEY'],
  [2, 'unlink KEY'],
  [3, 'exists KEY KEY KEY'],
  [3, 'type KEY'],
  [2, 'touch KEY KEY'],
  [4, 'rename KEY KEY'],
  [3, 'renamenx KEY KEY'],
  [5, 'copy KEY KEY COPYOPTIONS'],
  [4, 'select DATABASE'],
  [1, 'swapdb DATABASE DATABASE'],
  [4, 'move KEY DATABASE'],
  [2, 'randomkey'],
  [5, 'keys PATTERN'],
  [5, 'scan CURSOR SCANOPTIONS'],
  [2, 'dbsize'],
  [0.2, 'flushdb FLUSHOPTION'],
  [0.2, 'flushall FLUSHOPTION'],
  [5, 'expire KEY SECONDS EXPIREOPTIONS'],
  [4, 'pexpire KEY MILLIS EXPIREOPTIONS'],
  [4, 'expireat KEY AT EXPIREOPTIONS'],
  [4, 'pexpireat KEY ATMILLIS EXPIREOPTIONS'],
  [5, 'ttl KEY'],
  [5, 'pttl KEY'],
  [3, 'expiretime KEY'],
  [3, 'pexpiretime KEY'],
  [3, 'persist KEY'],
  [2, 'restore KEY MILLIS DUMP RESTOREOPTIONS'],
  [2, 'restore KEY 0 DUMP REPLACE'],
  [4, 'eval SCRIPT 1 KEY VALUE'],
  [2, 'eval SCRIPT 1 KEY INTEGER'],
  [1, 'eval_ro SCRIPT 1 KEY VALUE'],
  [0.5, 'eval SCRIPT INTEGER KEY'],
  [0.3, 'evalsha VALUE 0'],
  [1, 'nosuch KEY VALUE'],
  [2, 'watch KEY KEY'],
  [0.3, 'unwatch'],
  [0.3, 'exec'],
  [0.3, 'discard'],
];

const WEIGHT = LINES.reduce((sum, [weight]) => sum + weight * 10, 0);

export class RandomCommands {
  readonly #random: Prng;
  #times = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  draw(): Argv {
    const argv = this.#fill(this.#line()).map(latin1);
    // A word too few or too many.
    if (this.#random.bernoulli(1, 40)) argv.pop();
    if (this.#random.bernoulli(1, 60)) argv.push(latin1(this.#one(VALUES)));
    return argv.length > 0 ? argv : [latin1('get')];
  }

  /** Sets a key that is gone in some milliseconds. */
  drawBrief(): Argv {
    const key = this.#fill('KEY')[0] as string;
    const line = this.#one([
      ['set', key, 'brief', 'PX', '3'],
      ['psetex', key, '2', 'brief'],
      ['pexpire', key, '4'],
      ['getex', key, 'PX', '2'],
    ]);
    return line.map(latin1);
  }

  #line(): string {
    let at = this.#random.below(WEIGHT);
    for (const [weight, line] of LINES) {
      at -= weight * 10;
      if (at < 0) return line;
    }
    throw new Error('the weights do not add up');
  }

  #one<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T;
  }

  #fill(line: string): string[] {
    return line.split(' ').flatMap((word) => {
      return word === word.toLowerCase() ? [this.#anyCase(word)] : this.#word(word);
    });
  }

  #anyCase(word: string): string {
    return this.#random.bernoulli(1, 4) ? word.toUpperCase() : word;
  }

  #word(kind: string): string[] {
    switch (kind) {
      case 'KEY':
        return [(this.#one(KEYS) as Buffer).toString('latin1')];
      case 'VALUE':
        return [this.#one(VALUES)];
      case 'SCRIPT':
        return [this.#one(SCRIPTS)];
      case 'DUMP':
        return [this.#one(DUMPS)];
      case 'INTEGER':
        return [this.#mostly(INTEGERS, NO_INTEGERS)];
      case 'DATABASE':
        return [
          this.#mostly(['0', '1', '2', '0', '15'], ['16', '-1', '4294967296', ...NO_INTEGERS]),
        ];
      case 'FLOAT':
        return [this.#mostly(FLOATS, NO_FLOATS)];
      case 'RANGE':
        return [this.#mostly(this.#random.bernoulli(1, 5) ? INTEGERS : SMALL, NO_INTEGERS)];
      case 'OFFSET':
        return [this.#mostly([...SMALL, '1000000', '33554433', '4294967296'], NO_INTEGERS)];
      case 'PATTERN':
        return [this.#one(PATTERNS)];
      case 'CURSOR':
        return [this.#mostly(['0'], ['abc', '', '-', '1.5', '99999999999999999999', '0x1', ' 0'])];
      case 'FLUSHOPTION':
        return this.#random.bernoulli(1, 2) ? [] : [this.#one(['async', 'SYNC', 'maybe'])];
      default:
        return kind.endsWith('OPTIONS') ? this.#options(kind) : [this.#time(kind)];
    }
  }

  #mostly(right: readonly string[], wrong: readonly string[]): string {
    return this.#one(this.#random.bernoulli(1, 10) ? wrong : right);
  }

  /** No relative time is drawn twice: which of two is later does not depend on when they came. */
  #time(kind: string): string {
    const seconds = 100_000 + 100 * (++this.#times % 100_000);
    const isMillis = kind === 'MILLIS' || kind === 'ATMILLIS';
    const isAbsolute = kind === 'AT' || kind === 'ATMILLIS';
    if (this.#random.bernoulli(1, 12)) return this.#one(NO_INTEGERS);
    const isWrong = this.#random.bernoulli(1, 12);
    // What a double does not hold is kept to half a second, which is more than servers are apart.
    if (isWrong) return this.#one(isAbsolute && isMillis ? NO_TIMES.slice(0, 3) : NO_TIMES);
    if (isAbsolute && this.#random.bernoulli(1, 6)) return this.#one(PAST);
    const at = (isAbsolute ? 4_000_000_000 : 0) + this.#random.below(4) * 100_000 + seconds;
    return String(isMillis ? at * 1000 + this.#random.below(1000) : at);
  }

  #options(kind: string): string[] {
    const options: string[] = [];
    while (this.#random.bernoulli(2, 5)) options.push(...this.#option(kind));
    return options;
  }

  #option(kind: string): string[] {
    if (this.#random.bernoulli(1, 25)) return [this.#one(['nonsense', '', 'EX', 'MATCH', 'DB'])];
    switch (kind) {
      case 'SETOPTIONS':
        return this.#optionOf(['nx', 'xx', 'get', 'keepttl', 'persist']);
      case 'GETEXOPTIONS':
        return this.#optionOf(['persist', 'persist', 'keepttl']);
      case 'EXPIREOPTIONS':
        return [this.#anyCase(this.#one(['nx', 'xx', 'gt', 'lt']))];
      case 'RESTOREOPTIONS':
        return this.#one([
          ...[['replace'], ['REPLACE'], ['ABSTTL'], ['idletime', '5'], ['IDLETIME', '-1']],
          ...[['freq', '255'], ['freq', '256'], ['idletime', 'x'], ['freq']],
        ]);
      case 'COPYOPTIONS':
        return this.#one([
          ['replace'],
          ['REPLACE'],
          ['db', '0'],
          ['DB', '1'],
          ['db', '2'],
          ['db', 'x'],
        ]);
      default:
        return this.#one([
          ['match', this.#one(PATTERNS)],
          ['COUNT', this.#one(['1', '3', '100', '0', '-1', 'x'])],
          ['type', this.#one(['string', 'STRING', 'list', 'x'])],
        ]);
    }
  }

  #optionOf(others: readonly string[]): string[] {
    if (this.#random.bernoulli(1, 2)) return [this.#anyCase(this.#one(others))];
    const unit = this.#one(['ex', 'px', 'exat', 'pxat']);
    const kinds = { ex: 'SECONDS', px: 'MILLIS', exat: 'AT', pxat: 'ATMILLIS' } as const;
    return [this.#anyCase(unit), this.#time(kinds[unit as keyof typeof kinds])];
  }
}
