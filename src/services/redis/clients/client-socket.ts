/** The subset of Node's `Socket` that a connection uses. The simulator also implements it. */
export interface ClientSocket {
  /** The number of written bytes that are still buffered. */
  readonly writableLength: number;
  /** True once `end` has been called. */
  readonly writableEnded: boolean;
  readonly destroyed: boolean;
  on(event: 'data', listener: (chunk: Uint8Array) => void): unknown;
  /** `end`: the client has finished sending. `drain`: the write buffer is empty. */
  on(event: 'drain' | 'end' | 'error' | 'close', listener: () => void): unknown;
  write(bytes: Uint8Array): unknown;
  /** Closes the writing side. Calls `left` once the write buffer has been flushed. */
  end(left: () => void): unknown;
  /** Stops `data` events until `resume` is called. */
  pause(): unknown;
  resume(): unknown;
  destroy(): unknown;
}
