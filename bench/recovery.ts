/**
 * Measures a replica with a large state: the time to restart from its log and from a snapshot, and
 * whether it stalls while writing a snapshot under light load or while restoring one.
 *
 * A turn is one uninterrupted piece of work, during which the replica handles no messages. Turn
 * times exclude disk syncs, which are reported separately, but include any time that the OS gave to
 * other processes. Garbage collection can pause the thread within a turn or between turns.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeGet, encodePut } from '../actors/kv/commands.js';
import type { BaseClient } from '../src/store/clients/base-client.js';
import type { Replicas } from '../src/store/replicas/replicas.js';
import { openStore, type Store } from '../src/store/store.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { VALUE_SIZE_OPTION } from './framework/options.js';
import { GARBAGE, SYNC, TIMES, type TimedInput, TURN } from './peers/timed-replica.js';

const REPLICA = { module: new URL('./peers/timed-replica.js', import.meta.url), name: 'kv' };
const MB = 1024 * 1024;
/** The number of commands in flight while the state is filled. */
const WINDOW = 256;
/** The pause between two writes of the light load. */
const PAUSE_MS = 4;
const SETTLED_MS = 2_000;
const SIZES_MB = [10, 100, 1000];

/** Returns the table's label for a row. The row keeps its name, for users of `--json`. */
function labelOf(name: string): string {
  return name
    .replace('taken in', 'time to write')
    .replace('write beside it', 'client write')
    .replace('stop for garbage', 'GC pause');
}

async function measure(context: RunContext): Promise<Row[]> {
  const rows: Row[] = [];
  const only = context.option('megabytes');
  for (const megabytes of SIZES_MB) {
    const isWanted = only === 0 ? megabytes <= (context.quick ? 10 : 100) : megabytes === only;
    if (isWanted) rows.push(...(await measureSize(megabytes, context)));
  }
  return rows;
}

async function measureSize(megabytes: number, context: RunContext): Promise<Row[]> {
  const dataDir = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const times = new Float64Array(new SharedArrayBuffer(8 * TIMES));
  const extra: TimedInput = { timesMs: times.buffer };
  // Use one replica, because only its own disk work is measured.
  const options = { dataDir, replicas: 1, maxRaftState: -1 };
  const group = await openStore({ ...REPLICA, input: extra }, options, (store) => {
    return store.started.then(() => store);
  });
  const row = (name: string, unit: string, value: number, series?: string): Row => {
    const plot = series && { plot: { plot: 'recovery', series, x: megabytes } };
    const cell = { case: labelOf(name), column: `${megabytes} MB` };
    return { name: `${megabytes} MB, ${name}`, unit, value, cell, ...plot };
  };
  const longest = (what: string): Row[] => [
    row(`${what}: longest turn`, 'ms', times[TURN] as number),
    row(`${what}: longest wait for a sync`, 'ms', times[SYNC] as number),
    row(`${what}: longest stop for garbage`, 'ms', times[GARBAGE] as number),
  ];
  try {
    const store = new FilledStore(group, context);
    context.progress(`${megabytes} MB: filling`);
    await store.fill(megabytes * MB);
    const fromLog = await store.restart(() => {});
    // Let the restart's background work finish, so that it is not charged to the snapshot.
    await sleep(SETTLED_MS);
    times.fill(0);
    const { seconds, slowestMs } = await store.snapshot();
    const duringSnapshot = longest('snapshot');
    const fromSnapshot = await store.restart(() => times.fill(0));
    return [
      row('restart from the log', 's', fromLog, 'log'),
      row('restart from a snapshot', 's', fromSnapshot, 'snapshot'),
      row('snapshot: taken in', 's', seconds),
      row('snapshot: slowest write beside it', 'ms', slowestMs),
      ...duringSnapshot,
      ...longest('restart from a snapshot'),
    ];
  } finally {
    await group.close();
    rmSync(dataDir, { recursive: true });
  }
}

class FilledStore {
  readonly #group: Replicas;
  readonly #node: string;
  readonly #client: BaseClient;
  readonly #signal: AbortSignal;
  readonly #value: Uint8Array;
  #keys = 0;

  constructor(store: Store, { signal, option }: RunContext) {
    this.#group = store.replicas;
    this.#node = store.replicas.layout.nodes[0] as string;
    this.#client = store.client().shard(0);
    this.#signal = signal;
    this.#value = new Uint8Array(option('size'));
  }

  /** Writes keys until their values total `sizeBytes`. */
  async fill(sizeBytes: number): Promise<void> {
    const count = Math.floor(sizeBytes / this.#value.byteLength);
    const put = async (): Promise<void> => {
      while (this.#keys < count) await this.#put(this.#keys++);
    };
    await Promise.all(Array.from({ length: WINDOW }, put));
  }

  /**
   * Kills and restarts the replica. Returns the seconds from the restart until the replica answers
   * a read, which needs its whole state. Calls `booted` as soon as the replica can receive
   * messages. Pauses before that point do not delay any message.
   */
  async restart(booted: () => void): Promise<number> {
    await this.#group.kill(this.#node);
    const startedMs = performance.now();
    await this.#group.restart(this.#node);
    booted();
    await this.#client.ask('read', encodeGet('key-0'));
    this.#signal.throwIfAborted();
    return (performance.now() - startedMs) / 1000;
  }

  /** Takes a snapshot while one client writes periodically. */
  async snapshot(): Promise<{ seconds: number; slowestMs: number }> {
    let isOver = false;
    let slowestMs = 0;
    const load = async (): Promise<void> => {
      for (let key = 0; !isOver; key = (key + 7919) % this.#keys) {
        const askedMs = performance.now();
        await this.#put(key);
        slowestMs = Math.max(slowestMs, performance.now() - askedMs);
        await sleep(PAUSE_MS);
      }
    };
    const loaded = load();
    const startedMs = performance.now();
    await this.#group.snapshot();
    const seconds = (performance.now() - startedMs) / 1000;
    isOver = true;
    await loaded;
    return { seconds, slowestMs };
  }

  async #put(key: number): Promise<void> {
    this.#signal.throwIfAborted();
    await this.#client.ask('once', encodePut(`key-${key}`, this.#value));
  }
}

export const recovery: Benchmark = {
  name: 'recovery',
  description: "a replica's restart time from its log and from a snapshot, and its longest pauses",
  options: [
    {
      name: 'megabytes',
      unit: '(0: 10 and 100)',
      automatic: '10 and 100',
      value: 0,
      choices: [0, ...SIZES_MB],
      description: `total size of the values; one of ${SIZES_MB.join(', ')}`,
    },
    { ...VALUE_SIZE_OPTION, value: 4096 },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  plots: [
    { name: 'recovery', title: 'Restart', xLabel: 'MB of values', yLabel: 's', xScale: 'log' },
  ],
  run: measure,
};
