/**
 * `SLOWLOG`: the most recent commands that this server answered slowly. The duration runs from
 * parsing a command to writing its reply, so it includes replication. Pipelined commands that are
 * executed as one batch all have the duration of the batch.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { withoutPassword } from '../protocol/arguments.js';
import { commandOf } from '../store/commands.js';
import type { Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';
import type { ClientState } from './client-state.js';

/** An entry keeps this much of a command, as in Redis: about 5 KB. */
const WORDS_MAX = 32;
const WORD_BYTES_MAX = 128;
const KEPT_BYTES_MAX = WORDS_MAX * WORD_BYTES_MAX;
/** The highest `slowlog-max-len`. */
export const SLOW_LOG_ENTRIES_MAX = 4096;

interface Entry {
  readonly id: number;
  readonly unixSeconds: number;
  readonly micros: number;
  /** The arguments, as strings with one character per byte. */
  readonly words: () => readonly string[];
  readonly address: string;
  readonly name: string;
}

function shortened(word: Uint8Array): string {
  const moreBytes = word.length - WORD_BYTES_MAX;
  if (moreBytes <= 0) return stringOf(word);
  return `${stringOf(word.subarray(0, WORD_BYTES_MAX))}... (${moreBytes} more bytes)`;
}

function wordsOf(argv: Argv): readonly string[] {
  if (argv.length <= WORDS_MAX) return argv.map(shortened);
  const kept = argv.slice(0, WORDS_MAX - 1).map(shortened);
  return [...kept, `... (${argv.length - kept.length} more arguments)`];
}

/**
 * Under overload every command is slow, and nearly every entry is dropped unread. A command is
 * therefore copied only if it would keep too much memory alive.
 */
function lazyWordsOf(argv: Argv): Entry['words'] {
  const buffer = argv[0]?.buffer;
  const isSmall = argv.length <= WORDS_MAX && (buffer?.byteLength ?? 0) <= KEPT_BYTES_MAX;
  if (isSmall && argv.every((it) => it.buffer === buffer)) return () => wordsOf(argv);
  return constant(wordsOf(argv));
}

/** A separate function, so that the closure does not capture `argv`. */
function constant(words: readonly string[]): Entry['words'] {
  return () => words;
}

export class SlowLog {
  /** `slowlog-log-slower-than`. A negative value turns the log off. */
  thresholdMicros = 10_000;
  #lengthMax = 128;
  /** The oldest entry is the first. Entries beyond the limit are removed in batches. */
  readonly #entries: Entry[] = [];
  #nextId = 0;

  get length(): number {
    return Math.min(this.#entries.length, this.#lengthMax);
  }

  /** `slowlog-max-len`. */
  get lengthMax(): number {
    return this.#lengthMax;
  }

  set lengthMax(length: number) {
    this.#trim();
    this.#lengthMax = length;
    this.#trim();
  }

  /** Records a batch of commands that has just been answered, if it was slow. */
  record(
    client: Pick<ClientState, 'address' | 'name' | 'lastUsedMs'>,
    commands: readonly Argv[],
    micros: number,
  ): void {
    if (this.thresholdMicros < 0 || micros < this.thresholdMicros) return;
    const { address } = client;
    const name = client.name && stringOf(bytesOf(client.name.slice(0, WORD_BYTES_MAX)));
    const unixSeconds = Math.floor(client.lastUsedMs / 1000);
    for (const argv of commands) {
      const spec = commandOf(argv);
      // Administration is slow by design, and its arguments may hold a credential.
      if (spec === undefined || spec.name === 'conclave.admin') continue;
      const words = lazyWordsOf(withoutPassword(spec, argv));
      this.#entries.push({ id: this.#nextId++, unixSeconds, micros, words, address, name });
    }
    if (this.#entries.length > 2 * this.#lengthMax) this.#trim();
  }

  /** The newest entries first, as `SLOWLOG GET` returns them. */
  newest(count: number): Reply {
    const entries = this.#entries
      .slice(this.#entries.length - Math.min(this.length, count))
      .reverse();
    return entries.map(({ id, unixSeconds, micros, words, address, name }) => {
      return [id, unixSeconds, micros, words().map(bytesOf), bytesOf(address), bytesOf(name)];
    });
  }

  reset(): void {
    this.#entries.length = 0;
  }

  #trim(): void {
    this.#entries.splice(0, this.#entries.length - this.length);
  }
}
