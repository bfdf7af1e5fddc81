/** A least-recently-used cache of compiled scripts by their source, bounded in bytes. */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { Image } from '../../lua/lua.js';
import type { ErrorReply } from '../reply.js';

function sizeOf(sourceBytes: number, { image }: { readonly image: Image }): number {
  return sourceBytes + image.fixed.byteLength + image.heap.byteLength;
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

export class SourceCache<T extends { readonly image: Image }> {
  readonly #sizeBytesMax: number;
  /** The most recently used entry is the last. */
  readonly #bySource = new Map<string, T>();
  /**
   * The most recently used entry. The same script often runs repeatedly, and comparing its source
   * is faster than hashing it.
   */
  #last: { readonly source: Uint8Array; readonly compiled: T } | undefined;
  #sizeBytes = 0;

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax;
  }

  /** The size of all sources and memory images. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Errors are not cached, and neither is a script that is larger than the whole cache. */
  get(source: Uint8Array, compile: () => T | ErrorReply): T | ErrorReply {
    if (this.#last !== undefined && isSame(this.#last.source, source)) return this.#last.compiled;
    if (source.length > this.#sizeBytesMax) return compile();
    const text = stringOf(source);
    const compiled = this.#bySource.get(text) ?? compile();
    if ('error' in compiled) return compiled;
    const sizeBytes = sizeOf(text.length, compiled);
    if (sizeBytes > this.#sizeBytesMax) return compiled;
    if (!this.#bySource.delete(text)) this.#sizeBytes += sizeBytes;
    this.#bySource.set(text, compiled);
    this.#last = { source: new Uint8Array(source), compiled };
    for (const [oldest, entry] of this.#bySource) {
      if (this.#sizeBytes <= this.#sizeBytesMax) break;
      this.#bySource.delete(oldest);
      this.#sizeBytes -= sizeOf(oldest.length, entry);
    }
    return compiled;
  }
}
