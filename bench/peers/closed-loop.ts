/** Closed-loop clients that run in the benchmark's thread, and the interface that they drive. */

/** A system that commits operations. */
export interface Pipeline {
  /** Submits an operation. The caller may reuse the buffer as soon as this returns. */
  propose(id: number, operation: Uint8Array): void;
  close(): Promise<void>;
}

/** Latency percentiles in milliseconds. `at(0.99)` is the p99. */
export interface Latencies {
  at(share: number): number;
}

/** Each client proposes its next operation when its previous one has committed. */
export class Clients {
  readonly #operation: Uint8Array;
  readonly #startedMs: number[] = [];
  #latenciesMs: number[] = [];
  #pipeline: Pipeline | undefined;
  #left = 0;
  #open = 0;
  #done: (() => void) | undefined;

  constructor(sizeBytes: number) {
    this.#operation = new Uint8Array(sizeBytes);
  }

  readonly onCommitted = (id: number): void => {
    this.#latenciesMs.push(performance.now() - (this.#startedMs[id] as number));
    this.#open--;
    if (this.#left > 0) this.#propose(id);
    else if (this.#open === 0) this.#done?.();
  };

  /** Runs `operations` operations, `outstanding` at a time. Resolves with the elapsed seconds. */
  async run(pipeline: Pipeline, outstanding: number, operations: number): Promise<number> {
    this.#pipeline = pipeline;
    this.#left = operations;
    this.#latenciesMs = [];
    const done = new Promise<void>((resolve) => {
      this.#done = resolve;
    });
    const started = performance.now();
    for (let id = 1; id <= Math.min(outstanding, operations); id++) this.#propose(id);
    await done;
    return (performance.now() - started) / 1000;
  }

  /** The latencies of the last run. */
  latencies(): Latencies {
    const sorted = Float64Array.from(this.#latenciesMs).sort();
    return { at: (share) => sorted[Math.floor(sorted.length * share)] as number };
  }

  #propose(id: number): void {
    this.#left--;
    this.#open++;
    this.#operation[0] = id >>> 8;
    this.#operation[1] = id;
    this.#startedMs[id] = performance.now();
    this.#pipeline?.propose(id, this.#operation);
  }
}
