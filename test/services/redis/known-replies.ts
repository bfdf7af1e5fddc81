/**
 * Generates random commands on a client's private keys, with the exact RESP2 reply expected for
 * each. No value is written twice, so a reply delivered to the wrong read is always detected.
 */
import type { Prng } from '../../../src/runtime/random/prng.js';
import { asArray } from './wire-client.js';

export interface Exchange {
  readonly request: Buffer;
  readonly reply: Buffer;
}

export interface ScriptOptions {
  readonly random: Prng;
  /** In the names of its keys. */
  readonly client: string;
  /** How long its largest values are. */
  readonly valueBytes: number;
}

const KEYS = 8;
const OK = '+OK\r\n';
/** Bytes that a desynchronized parser would mistake for a request or a reply. */
const MISLEADING = '\r\n*1\r\n$4\r\nPING\r\n+OK\r\n:1\r\n';

export class Script {
  readonly #options: ScriptOptions;
  readonly #values = new Map<string, string>();
  #count = 0;

  constructor(options: ScriptOptions) {
    this.#options = options;
  }

  exchanges(count: number): readonly Exchange[] {
    return Array.from({ length: count }, () => {
      const [request, reply] = this.#draw();
      const bytes = typeof request === 'string' ? Buffer.from(request, 'latin1') : request;
      return { request: bytes, reply: Buffer.from(reply, 'latin1') };
    });
  }

  #draw(): readonly [request: string | Buffer, reply: string] {
    const { random } = this.#options;
    const key = this.#key();
    const value = this.#values.get(key);
    switch (random.below(16)) {
      case 0:
      case 1:
      case 2:
        return this.#set(key);
      case 3:
        return [asArray(['GETSET', key, this.#write(key)]), bulk(value)];
      case 4: {
        const keys = [key, this.#key(), this.#key()];
        const values = keys.map((it) => bulk(this.#values.get(it)));
        return [asArray(['MGET', ...keys]), `*3\r\n${values.join('')}`];
      }
      case 5: {
        const keys = new Set([key, this.#key()]);
        const gone = [...keys].filter((it) => this.#values.delete(it));
        return [asArray(['DEL', ...keys]), `:${gone.length}\r\n`];
      }
      case 6: {
        const other = this.#key();
        const words = [key, this.#write(key), other, this.#write(other)];
        return [asArray(['MSET', ...words]), OK];
      }
      case 7:
        return this.#transaction(key);
      case 8:
        return this.#others();
      case 9:
        return [`get ${key}\r\n`, bulk(value)];
      case 10:
        return [asArray(['STRLEN', key]), `:${value?.length ?? 0}\r\n`];
      default:
        return [asArray(['GET', key]), bulk(value)];
    }
  }

  #set(key: string): readonly [Buffer, string] {
    return [asArray(['SET', key, this.#write(key)]), OK];
  }

  #transaction(key: string): readonly [Buffer, string] {
    const before = bulk(this.#values.get(key));
    const commands = [['MULTI'], ['GET', key], ['SET', key, this.#write(key)], ['EXEC']];
    const queued = '+QUEUED\r\n';
    return [Buffer.concat(commands.map(asArray)), `${OK}${queued}${queued}*2\r\n${before}${OK}`];
  }

  /** Without a key: answered without the store, or by all of it. */
  #others(): readonly [Buffer | string, string] {
    const word = `${this.#options.client}${++this.#count}`;
    const unknown = `-ERR unknown command 'nope', with args beginning with: '${word}' \r\n`;
    return this.#options.random.pick([
      [asArray(['ECHO', word]), bulk(word)],
      [`ping ${word}\r\n`, bulk(word)],
      [asArray(['nope', word]), unknown],
      [asArray(['GET']), "-ERR wrong number of arguments for 'get' command\r\n"],
      [asArray(['SCAN', '0', 'MATCH', 'nothing', 'COUNT', '1000']), '*2\r\n$1\r\n0\r\n*0\r\n'],
    ]);
  }

  #key(): string {
    return `${this.#options.client}:${this.#options.random.below(KEYS)}`;
  }

  /** A new value for the key. */
  #write(key: string): string {
    const { random, client, valueBytes } = this.#options;
    const lengths = [0, 0, 0, 0, 0, 0, 0, 0, 0, valueBytes / 50, valueBytes / 50, valueBytes];
    const repeats = Math.floor(random.pick(lengths) / MISLEADING.length);
    const filler = MISLEADING.repeat(random.below(repeats + 1));
    const value = `${client} ${++this.#count}${filler}`;
    this.#values.set(key, value);
    return value;
  }
}

function bulk(text: string | undefined): string {
  return text === undefined ? '$-1\r\n' : `$${text.length}\r\n${text}\r\n`;
}
