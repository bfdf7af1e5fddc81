/** The load generator: closed-loop clients, or requests that arrive at a fixed rate. */
import { createHistogram } from 'node:perf_hooks';
import { type Prng, stream } from '../../src/runtime/random/prng.js';
import { ConclaveError } from '../../src/runtime/support/errors.js';
import { supports } from '../framework/statistics.js';
import type { Connection } from './connection.js';

export interface Load {
  readonly isWrite: boolean;
  /** The number of connections. */
  readonly clients: number;
  /** The number of requests that each closed-loop client keeps in flight. Default 1. */
  readonly pipeline?: number;
  /** Requests per second. If it is set, requests are sent on schedule without waiting. */
  readonly rate?: number;
  /** Uses a single key instead of the whole key space. */
  readonly isOneKey?: boolean;
}

/** A load stops sending after this time or this number of operations, whichever comes first. */
export interface Limit {
  readonly ms: number;
  readonly operations?: number;
}

/** At a fixed rate, further requests wait in the generator. That wait counts as latency. */
const IN_FLIGHT_MAX = 1024;
/** A prime. Multiplying by it visits the keys in a scattered order. */
const KEY_STRIDE = 1_000_003;

/** The results of one case, accumulated over several rounds. */
export class Measurement {
  /** The operations per second of each round. */
  readonly rates: number[] = [];
  /** The median latency of each round, in milliseconds. */
  readonly mediansMs: number[] = [];
  readonly #latenciesNs = createHistogram();

  /** The number of requests in all rounds. */
  get count(): number {
    return this.#latenciesNs.count;
  }

  add(latenciesNs: ReturnType<typeof createHistogram>, elapsedMs: number): void {
    this.rates.push((1000 * latenciesNs.count) / elapsedMs);
    this.mediansMs.push(latenciesNs.percentile(50) / 1e6);
    this.#latenciesNs.add(latenciesNs);
  }

  /** Returns a latency percentile of all rounds, or undefined if there are too few requests. */
  latencyMs(p: number): number | undefined {
    if (!supports(this.#latenciesNs.count, p)) return undefined;
    return this.#latenciesNs.percentile(100 * p) / 1e6;
  }
}

export function numberedKey(index: number): string {
  return `key:${String(index).padStart(12, '0')}`;
}

export interface GeneratorSettings {
  /** The name of the system, for error messages. */
  readonly name: string;
  readonly open: () => Connection;
  readonly keys: number;
  /** Maps an index below `keys` to its key. Default: `numberedKey`. */
  readonly keyOf?: (index: number) => string;
  readonly sizeBytes: number;
  readonly seed: number;
}

/** Sends loads to one server. Connections stay open between loads, and reads hit written keys. */
export class LoadGenerator {
  readonly #settings: GeneratorSettings;
  readonly #value: Buffer;
  readonly #random: Prng;
  readonly #connections: Connection[] = [];
  #writes = 0;

  constructor(settings: GeneratorSettings) {
    this.#settings = settings;
    this.#value = Buffer.alloc(settings.sizeBytes, 'x');
    this.#random = stream(settings.seed, 'keys');
  }

  /** Runs a load and adds it to `results`. Rejects at the first request that fails. */
  async run(load: Load, limit: Limit, results?: Measurement): Promise<void> {
    await this.#open(load.clients);
    const { rate, clients, pipeline = 1 } = load;
    const latenciesNs = createHistogram();
    const startMs = performance.now();
    let [sent, inFlight] = [0, 0];
    let timer: NodeJS.Timeout | undefined;
    const isOver = (nowMs: number): boolean =>
      sent > 0 && (nowMs - startMs >= limit.ms || sent >= (limit.operations ?? Infinity));
    await new Promise<void>((resolve, reject) => {
      const send = (client: number, dueMs: number): void => {
        sent++;
        inFlight++;
        this.#send(client, load, (error) => {
          if (error !== undefined) return reject(this.#failure(error));
          const nowMs = performance.now();
          inFlight--;
          latenciesNs.record(Math.max(1, Math.round(1e6 * (nowMs - dueMs))));
          if (rate === undefined && !isOver(nowMs)) send(client, nowMs);
          else if (rate === undefined && inFlight === 0) resolve();
        });
      };
      if (rate === undefined) {
        for (let slot = 0; slot < clients * pipeline; slot++)
          send(slot % clients, performance.now());
        return;
      }
      // Latency counts from the scheduled time, so a stall also delays the requests behind it.
      // This avoids coordinated omission.
      timer = setInterval(() => {
        const nowMs = performance.now();
        const dueMs = (): number => startMs + (1000 * sent) / rate;
        while (dueMs() <= nowMs && !isOver(dueMs()) && inFlight < IN_FLIGHT_MAX) {
          send(sent % clients, dueMs());
        }
        // An overloaded server gets twice the planned time, and then the backlog is dropped.
        if (isOver(startMs + (nowMs - startMs) / 2)) sent = Infinity;
        if (isOver(nowMs) && isOver(dueMs()) && inFlight === 0) resolve();
      }, 1);
    }).finally(() => clearInterval(timer));
    results?.add(latenciesNs, performance.now() - startMs);
  }

  close(): void {
    for (const connection of this.#connections.splice(0)) connection.close();
  }

  /** Opens connections and sends a write on each, so that handshakes are not measured. */
  async #open(count: number): Promise<void> {
    const opening: Promise<void>[] = [];
    while (this.#connections.length < count) {
      const client = this.#connections.push(this.#settings.open()) - 1;
      const written = new Promise<void>((resolve, reject) => {
        this.#send(client, { isWrite: true, clients: 1 }, (error) => {
          return error === undefined ? resolve() : reject(this.#failure(error));
        });
      });
      opening.push(written);
    }
    await Promise.all(opening);
  }

  #send(client: number, { isWrite, isOneKey }: Load, done: (error?: Error) => void): void {
    const { keys, keyOf = numberedKey } = this.#settings;
    let index = 0;
    if (isOneKey !== true) {
      index = isWrite ? this.#writes++ % keys : this.#random.below(Math.min(this.#writes, keys));
    }
    const key = keyOf((index * KEY_STRIDE) % keys);
    this.#connections[client]?.send(key, isWrite ? this.#value : undefined, done);
  }

  #failure(cause: Error): Error {
    const advice = 'Try fewer clients, smaller values or fewer network faults.';
    const message = `a request to ${this.#settings.name} failed: ${cause.message}. ${advice}`;
    return new ConclaveError('TIMEOUT', message, { cause });
  }
}
