/**
 * A watcher's position in each of its shards. As text, it is a hash of the prefix, followed by
 * each shard's history id and revision, and its next key while that shard is being listed.
 */
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { sha1 } from '../../../../actors/codec/sha1.js';
import type { WatchPosition } from '../../../../actors/kv/entry-commands.js';
import { usage } from '../../../runtime/support/errors.js';
import { cursorExpired, OTHER_STORE } from './query.js';

const START: WatchPosition = { history: 0, revision: 0, isListing: true, nextKey: '' };
const PART = /^\.(\d+)-(\d+)(?:-([\da-f]*))?$/;
const INVALID = 'cursor must be the cursor of a change from a watch with the same prefix';

export class Cursor {
  readonly #head: string;
  readonly #positions: WatchPosition[];
  /** The text of each position, if it has been needed since the position changed. */
  readonly #parts: (string | undefined)[];

  /** Throws `USAGE` or `CURSOR_EXPIRED` if `text` does not fit the prefix and the shards. */
  constructor(prefix: string, shardCount: number, text: string | undefined) {
    this.#head = sha1(bytesOf(prefix)).slice(0, 8);
    this.#parts = Array(shardCount).fill(undefined);
    this.#positions = Array(shardCount).fill(START);
    if (text === undefined) return;
    const [head, ...parts] = String(text).split(/(?=\.)/);
    if (head !== this.#head) throw usage(INVALID);
    this.#positions = parts.map(parsePosition);
    if (parts.length !== shardCount) throw cursorExpired(OTHER_STORE);
  }

  get(index: number): WatchPosition {
    return this.#positions[index] as WatchPosition;
  }

  set(index: number, position: WatchPosition): void {
    this.#positions[index] = position;
    this.#parts[index] = undefined;
  }

  /** Whether some shard has keys left to list. */
  get isListing(): boolean {
    return this.#positions.some(({ isListing }) => isListing);
  }

  get text(): string {
    let text = this.#head;
    for (let index = 0; index < this.#parts.length; index++) {
      this.#parts[index] ??= formatPosition(this.get(index));
      text += this.#parts[index];
    }
    return text;
  }
}

function formatPosition({ history, revision, isListing, nextKey }: WatchPosition): string {
  const part = `.${history}-${revision}`;
  if (!isListing) return part;
  const hex = Array.from(nextKey, (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0'));
  return `${part}-${hex.join('')}`;
}

function parsePosition(part: string): WatchPosition {
  const [, id, digits, hex] = PART.exec(part) ?? [];
  const history = Number(id);
  const revision = Number(digits);
  if (!Number.isSafeInteger(history) || !Number.isSafeInteger(revision)) throw usage(INVALID);
  if (history === 0) return START;
  const nextKey = hex?.replace(/../g, (byte) => String.fromCharCode(Number.parseInt(byte, 16)));
  return { history, revision, isListing: nextKey !== undefined, nextKey: nextKey ?? '' };
}
