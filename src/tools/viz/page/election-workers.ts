/**
 * Runs simulated elections in web workers. A worker loads the page's own script, so the
 * visualizer replays an election with the code that measured it.
 */
import {
  type Curve,
  type Election,
  type Experiment,
  runElection,
} from '../model/election-curve.js';
import { startWorker } from './page-worker.js';

interface Batch {
  readonly experiment: Experiment;
  readonly firstSeed: number;
  readonly count: number;
}

/** A worker returns its results after this long, and then takes the next curve. */
const BATCH_MS = 60;
/** Further curves wait for their turn. */
const WORKERS = 4;

/** The entry point of a worker. */
export function serveElections(): void {
  self.onmessage = ({ data: { experiment, firstSeed, count } }: MessageEvent<Batch>) => {
    const endMs = performance.now() + BATCH_MS;
    const elections: Election[] = [];
    do elections.push(runElection(experiment, firstSeed + elections.length));
    while (elections.length < count && performance.now() < endMs);
    self.postMessage(elections);
  };
}

interface Listener {
  /** Returns the curves that should make progress now. */
  wanted(): readonly Curve[];
  onProgress(): void;
  onError(message: string): void;
}

export class ElectionWorkers {
  readonly #listener: Listener;
  readonly #idle: Worker[] = [];
  /** The curves that have a batch in flight. A curve has at most one. */
  readonly #running = new Set<Curve>();
  /** The number of batches of each curve so far. The curve with the fewest runs next. */
  readonly #batches = new WeakMap<Curve, number>();

  constructor(listener: Listener) {
    this.#listener = listener;
  }

  /** Gives a batch to each free worker. */
  schedule(): void {
    const batchesOf = (curve: Curve): number => this.#batches.get(curve) ?? 0;
    const waiting = this.#listener.wanted().filter((it) => !this.#running.has(it));
    // One core remains for the page.
    const workers = Math.max(1, Math.min(WORKERS, navigator.hardwareConcurrency - 1));
    const next = waiting.sort((a, b) => batchesOf(a) - batchesOf(b));
    for (const curve of next.slice(0, workers - this.#running.size)) {
      this.#batches.set(curve, batchesOf(curve) + 1);
      this.#run(curve, this.#idle.pop() ?? startWorker('elections'));
    }
  }

  #run(curve: Curve, worker: Worker): void {
    const { experiment, elections, remaining } = curve;
    this.#running.add(curve);
    worker.onmessage = ({ data }: MessageEvent<Election[]>) => {
      curve.add(data);
      this.#running.delete(curve);
      this.#idle.push(worker);
      this.schedule();
      this.#listener.onProgress();
    };
    worker.onerror = ({ message }) => {
      this.#running.delete(curve);
      worker.terminate();
      this.#listener.onError(message ?? 'the browser did not start a web worker');
    };
    const batch: Batch = { experiment, firstSeed: elections.length + 1, count: remaining };
    worker.postMessage(batch);
  }
}
