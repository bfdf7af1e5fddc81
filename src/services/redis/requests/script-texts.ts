/**
 * The script cache, keyed by SHA-1. The server rewrites `EVALSHA` to `EVAL` with the source, so
 * each log entry is self-contained: it can be replayed after a restart, on a new replica or in
 * another group. As in Redis, the cache is empty after a restart and clients send the source again.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { sha1 } from '../../../../actors/codec/sha1.js';
import { refusal, wordAt } from '../protocol/arguments.js';
import { commandOf, SESSION_WORDS } from '../store/commands.js';
import { isError, type Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';
import { type Step, StoreRequest } from './store-request.js';

/** The size of the cache. The least recently used script is evicted first. */
const TEXT_BYTES_MAX = 16 * 1024 * 1024;

/** The approximate overhead of one script: its name and two map entries. */
const ENTRY_BYTES = 400;

const FLUSH_HOW = refusal('ERR SCRIPT FLUSH only support SYNC|ASYNC option');

/** The command that replaces each `EVALSHA` variant. */
const WITH_TEXT: ReadonlyMap<string, Uint8Array> = new Map([
  ['evalsha', bytesOf('EVAL')],
  ['evalsha_ro', bytesOf('EVAL_RO')],
]);

/** Detects `SCRIPT LOAD`, which goes to a replica to check that the script compiles. */
export function isLoad(argv: Argv): boolean {
  return commandOf(argv)?.name === 'script' && wordAt(argv, 1).toLowerCase() === 'load';
}

export class ScriptTexts {
  readonly #texts = new Map<string, Uint8Array>();
  /** SHA-1 by source. For a repeated script, a lookup is cheaper than hashing. */
  readonly #names = new Map<string, string>();
  #sizeBytes = 0;
  readonly #sizeBytesMax: number;

  constructor(sizeBytesMax = TEXT_BYTES_MAX) {
    this.#sizeBytesMax = sizeBytesMax;
  }

  /** The number of cached scripts. */
  get size(): number {
    return this.#texts.size;
  }

  /** Rewrites `EVALSHA` to `EVAL` if the script is cached, and caches any source that it sees. */
  withText(argv: Argv): Argv {
    const spec = commandOf(argv);
    if (spec?.name === 'conclave.session') {
      return [...argv.slice(0, SESSION_WORDS), ...this.withText(argv.slice(SESSION_WORDS))];
    }
    if (isLoad(argv)) this.#remember(argv[2] as Uint8Array);
    const script = argv[1];
    if (!spec?.name.startsWith('eval') || script === undefined) return argv;
    const name = WITH_TEXT.get(spec.name);
    if (name === undefined) {
      this.#remember(script);
      return argv;
    }
    const text = this.#find(stringOf(script).toLowerCase());
    return text === undefined ? argv : [name, text, ...argv.slice(2)];
  }

  /** `SCRIPT EXISTS`, `FLUSH` and `LOAD`. */
  execute(argv: Argv): Step {
    switch (wordAt(argv, 1).toLowerCase()) {
      case 'exists':
        return argv.slice(2).map((it) => (this.#texts.has(stringOf(it).toLowerCase()) ? 1 : 0));
      case 'flush':
        if (argv.length > 3 || !/^(sync|async|)$/i.test(wordAt(argv, 2))) return FLUSH_HOW;
        this.#texts.clear();
        this.#names.clear();
        this.#sizeBytes = 0;
        return 'OK';
      default:
        return this.#load(argv);
    }
  }

  /** Caches the script before it is compiled, so that pipelined commands can already use it. */
  #load(argv: Argv): Step {
    const name = this.#remember(argv[2] as Uint8Array);
    const finish = (reply: Reply): Reply => {
      if (isError(reply)) this.#forget(name);
      return reply;
    };
    return new StoreRequest({
      request: { argv, random: 0, database: 0 },
      isRead: true,
      shard: 0,
      finish,
    });
  }

  #find(name: string): Uint8Array | undefined {
    const text = this.#texts.get(name);
    if (text === undefined) return undefined;
    this.#texts.delete(name);
    this.#texts.set(name, text);
    return text;
  }

  #remember(script: Uint8Array): string {
    // A script larger than the cache would evict all others and then itself.
    if (ENTRY_BYTES + script.byteLength > this.#sizeBytesMax) return sha1(script);
    const text = stringOf(script);
    const known = this.#names.get(text);
    if (known !== undefined) return known;
    const name = sha1(script);
    this.#names.set(text, name);
    // Copy the script, because a view would keep the whole input chunk in memory.
    this.#texts.set(name, script.slice());
    this.#sizeBytes += ENTRY_BYTES + script.byteLength;
    for (const oldest of this.#texts.keys()) {
      if (this.#sizeBytes <= this.#sizeBytesMax) break;
      this.#forget(oldest);
    }
    return name;
  }

  #forget(name: string): void {
    const text = this.#texts.get(name);
    if (text === undefined) return;
    this.#texts.delete(name);
    this.#names.delete(stringOf(text));
    this.#sizeBytes -= ENTRY_BYTES + text.byteLength;
  }
}
