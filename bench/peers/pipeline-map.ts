/** The state machine of both pipelines: the last value of each of 4,096 keys, and a write count. */
const KEYS = 4096;

export class PipelineMap {
  readonly #values = new Map<number, Uint8Array>();
  #writeCount = 0;

  /** The first two bytes of an operation select its key. Returns the number of writes so far. */
  apply(_index: number, operation: Uint8Array): Uint8Array {
    const key = (((operation[0] as number) << 8) | (operation[1] as number)) % KEYS;
    this.#values.set(key, operation);
    const count = ++this.#writeCount;
    return Uint8Array.of(count >>> 24, count >>> 16, count >>> 8, count);
  }
}
