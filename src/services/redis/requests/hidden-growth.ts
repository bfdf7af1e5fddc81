/**
 * Estimates the data that commands add beyond the size of their arguments: `SETRANGE` fills a gap
 * with zeros, `COPY` duplicates a value, and `RESTORE` decompresses one. A pipeline of these could
 * far exceed the memory limit before any replica reports its usage. Their growth is therefore
 * counted here, once per key, until the replicas have had time to report it.
 */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { MemorySpace } from '../../../store/replicas/shortage.js';
import { numberAt } from '../protocol/arguments.js';
import { VALUE_BYTES_MAX } from '../protocol/limits.js';
import { type CommandSpec, commandOf, SESSION_WORDS } from '../store/commands.js';
import { claimedLengthOf } from '../store/keys/dump-format.js';
import type { Argv } from '../store/request.js';

/** An estimate expires after one to two intervals of this length. */
const SPAN_MS = 250;

export class HiddenGrowth {
  /** The estimated bytes per key, for the current and the previous interval. */
  #newer = new Map<string, number>();
  #older = new Map<string, number>();
  #newerBytes = 0;
  #olderBytes = 0;
  #sinceMs = 0;

  /** Returns the estimated growth over the last one to two intervals. */
  bytesAt(nowMs: number): number {
    if (nowMs >= this.#sinceMs + SPAN_MS) this.#turn(nowMs);
    return this.#newerBytes + this.#olderBytes;
  }

  /** Records a command before it executes. `COPY` is estimated at the mean value size. */
  add(
    spec: CommandSpec | undefined,
    argv: Argv,
    memory: Pick<MemorySpace, 'meanBytes'> | undefined,
  ): void {
    if (spec?.name === 'setrange') this.#count(argv[1], numberAt(argv, 2) ?? 0);
    else if (spec?.name === 'copy') this.#count(argv[2], memory?.meanBytes ?? 0);
    else if (spec?.name === 'restore') this.#count(argv[1], argv[3] ? claimedLengthOf(argv[3]) : 0);
    else if (spec?.name === 'conclave.session') {
      const inner = argv.slice(SESSION_WORDS);
      this.add(commandOf(inner), inner, memory);
    }
  }

  #count(key: Uint8Array | undefined, sizeBytes: number): void {
    if (key === undefined || !(sizeBytes > 0)) return;
    const name = stringOf(key);
    const before = this.#newer.get(name) ?? this.#older.get(name) ?? 0;
    const bytes = Math.min(sizeBytes, VALUE_BYTES_MAX);
    if (bytes <= before) return;
    this.#newer.set(name, bytes);
    this.#newerBytes += bytes - before;
  }

  #turn(nowMs: number): void {
    const isLong = nowMs >= this.#sinceMs + 2 * SPAN_MS;
    this.#older = isLong ? new Map() : this.#newer;
    this.#olderBytes = isLong ? 0 : this.#newerBytes;
    this.#newer = new Map();
    this.#newerBytes = 0;
    this.#sinceMs = nowMs;
  }
}
