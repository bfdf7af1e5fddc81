/**
 * A baseline of `bench throughput`: worker threads that append each batch to a file, sync it, wait
 * for a majority, apply it to a map and reply. It has no actors, statecharts, router, checksums or
 * recovery. `BarePipeline` is the client side; this file is also each replica's worker script.
 */
import { fdatasyncSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import {
  isMainThread,
  MessageChannel,
  type MessagePort,
  parentPort,
  Worker,
  workerData,
} from 'node:worker_threads';
import { PipelineMap } from '../peers/pipeline-map.js';

/** A batch of equally sized operations and their correlation ids. */
interface Batch {
  readonly operations: Uint8Array;
  readonly ids: Uint32Array;
}

export interface BarePipelineOptions {
  readonly directory: string;
  /** The size of each operation. */
  readonly sizeBytes: number;
  readonly replicas?: number;
  readonly fsync?: boolean;
}

interface ReplicaBoot {
  readonly file: string;
  readonly sizeBytes: number;
  readonly fsync: boolean;
  /** The leader has one port per follower. A follower has one port to the leader. */
  readonly ports: readonly MessagePort[];
  readonly isLeader: boolean;
}

/** A file with a sync after each append. */
class SyncedFile {
  readonly #fd: number;
  readonly #fsync: boolean;

  constructor({ file, fsync }: ReplicaBoot) {
    this.#fd = openSync(file, 'a');
    this.#fsync = fsync;
  }

  append(bytes: Uint8Array): void {
    writeSync(this.#fd, bytes);
    if (this.#fsync) fdatasyncSync(this.#fd);
  }
}

/** Collects the items that arrive in one event loop iteration and handles them together. */
function inBatches<T>(handle: (items: T[]) => void): (item: T) => void {
  let items: T[] = [];
  return (item) => {
    if (items.push(item) > 1) return;
    setImmediate(() => {
      const batch = items;
      items = [];
      handle(batch);
    });
  };
}

function runLeader(boot: ReplicaBoot): void {
  const { sizeBytes, ports } = boot;
  const disk = new SyncedFile(boot);
  const map = new PipelineMap();
  const stored = new Array<number>(ports.length + 1).fill(0);
  const waiting: { last: number; batch: Batch }[] = [];
  let last = 0;
  const commit = () => {
    const majority = [...stored].sort((a, b) => b - a)[stored.length >> 1] as number;
    while (waiting[0] !== undefined && waiting[0].last <= majority) {
      const { batch } = waiting.shift() as { last: number; batch: Batch };
      for (let at = 0; at < batch.operations.length; at += sizeBytes) {
        map.apply(0, batch.operations.subarray(at, at + sizeBytes));
      }
      parentPort?.postMessage(batch.ids, [batch.ids.buffer as ArrayBuffer]);
    }
  };
  for (const [index, port] of ports.entries()) {
    port.on('message', (upTo: number) => {
      stored[index + 1] = upTo;
      commit();
    });
  }
  const propose = inBatches<Batch>((batches) => {
    const operations = concatenated(batches.map((batch) => batch.operations));
    for (const batch of batches) {
      last += batch.ids.length;
      waiting.push({ last, batch });
    }
    for (const port of ports) port.postMessage({ operations, last });
    disk.append(operations);
    stored[0] = last;
    commit();
  });
  parentPort?.on('message', propose);
}

function runFollower(boot: ReplicaBoot): void {
  const disk = new SyncedFile(boot);
  const [leader] = boot.ports;
  const append = inBatches<{ operations: Uint8Array; last: number }>((batches) => {
    disk.append(concatenated(batches.map((batch) => batch.operations)));
    leader?.postMessage(batches.at(-1)?.last);
  });
  leader?.on('message', append);
}

function concatenated(pieces: readonly Uint8Array[]): Uint8Array {
  if (pieces.length === 1) return pieces[0] as Uint8Array;
  const all = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    all.set(piece, at);
    at += piece.length;
  }
  return all;
}

if (!isMainThread && (workerData as ReplicaBoot | undefined)?.ports !== undefined) {
  const boot = workerData as ReplicaBoot;
  if (boot.isLeader) runLeader(boot);
  else runFollower(boot);
}

/** The client side: sends batches of operations and reports the ids of committed ones. */
export class BarePipeline {
  readonly #workers: Worker[] = [];
  readonly #leader: Worker;
  #operations: Uint8Array[] = [];
  #ids: number[] = [];

  constructor(options: BarePipelineOptions, onCommitted: (id: number) => void) {
    const { directory, sizeBytes, replicas = 3, fsync = true } = options;
    const channels = Array.from({ length: replicas - 1 }, () => new MessageChannel());
    const start = (index: number, ports: MessagePort[]): Worker => {
      const file = join(directory, `bare-${index}`);
      const isLeader = index === 0;
      const boot: ReplicaBoot = { file, sizeBytes, fsync, ports, isLeader };
      const worker = new Worker(new URL(import.meta.url), {
        workerData: boot,
        transferList: ports,
      });
      this.#workers.push(worker);
      return worker;
    };
    this.#leader = start(
      0,
      channels.map(({ port1 }) => port1),
    );
    for (const [index, { port2 }] of channels.entries()) start(index + 1, [port2]);
    this.#leader.on('message', (ids: Uint32Array) => {
      for (const id of ids) onCommitted(id);
    });
  }

  /** Proposes an operation. All proposals made in one tick are sent as one batch. */
  propose(id: number, operation: Uint8Array): void {
    this.#operations.push(operation.slice());
    if (this.#ids.push(id) === 1) queueMicrotask(() => this.#flush());
  }

  async close(): Promise<void> {
    for (const worker of this.#workers) await worker.terminate();
  }

  #flush(): void {
    const operations = concatenated(this.#operations);
    const ids = Uint32Array.from(this.#ids);
    this.#operations = [];
    this.#ids = [];
    this.#leader.postMessage({ operations, ids });
  }
}
