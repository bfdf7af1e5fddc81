/**
 * Monitors the memory of a store's replicas. The replicas report their use, and the store decides
 * whether to accept a write before it enters a log.
 */

import type { MessagePort } from 'node:worker_threads';
import type { Micros } from '../../actors/ports.js';
import { WATCH_MEMORY } from '../rsm/memory-gauge.js';
import { hasCode } from '../support/errors.js';
import { clearInterval, performance, setInterval } from '../support/timers.js';
import {
  isMemoryShort,
  type MemorySpace,
  memorySpaceOf,
  mostAdvancedOf,
  type ReplicaMemory,
} from './memory-space.js';

export interface MemoryWatchOptions {
  readonly maxBytes: number;
  /** The names of the replicas, by group. */
  readonly groups: () => readonly (readonly string[])[];
  /** Opens a port to a replica's current incarnation (`ActorSystem.channel`). */
  readonly channel: (node: string) => MessagePort;
  /** Called after each report, with the totals and the highest fsync latency. */
  readonly onReading: (space: MemorySpace, syncMicros: Micros) => void;
  /** Called when memory runs low, and when there is enough again. */
  readonly onShortageChange: (space: MemorySpace) => void;
}

interface Watched {
  port: MessagePort;
  reportedMs: number;
  /** The last report. It is kept across a restart, because the replica will reload its data. */
  memory: ReplicaMemory | undefined;
}

const POLL_MS = 250;
/** A replica that has not reported for this long may have restarted, so it is reconnected. */
const SILENT_MS = 3_000;

export class MemoryWatch {
  readonly #options: MemoryWatchOptions;
  readonly #watched = new Map<string, Watched>();
  readonly #timer: NodeJS.Timeout;
  #isShort = false;
  #space: MemorySpace | undefined;

  constructor(options: MemoryWatchOptions) {
    this.#options = options;
    this.#poll();
    this.#timer = setInterval(() => this.#poll(), POLL_MS);
    this.#timer.unref();
  }

  /** The totals as of the last report. */
  get space(): MemorySpace | undefined {
    return this.#space;
  }

  /** The highest fsync latency in the replicas' latest reports. */
  get syncMicros(): Micros {
    let longest = 0;
    for (const { memory } of this.#watched.values()) {
      longest = Math.max(longest, memory?.syncMicros ?? 0);
    }
    return longest;
  }

  /** The memory use of a group's most advanced replica. */
  memoryOf(nodes: readonly string[]): ReplicaMemory | undefined {
    return mostAdvancedOf(nodes.map((node) => this.#watched.get(node)?.memory));
  }

  close(): void {
    clearInterval(this.#timer);
    for (const { port } of this.#watched.values()) port.close();
    this.#watched.clear();
  }

  /** Connects to new and restarted replicas, and disconnects from removed ones. */
  #poll(): void {
    const nodes = new Set(this.#options.groups().flat());
    for (const [node, { port, reportedMs }] of this.#watched) {
      if (!nodes.has(node)) {
        port.close();
        this.#watched.delete(node);
      } else if (performance.now() > reportedMs + SILENT_MS) this.#connect(node);
    }
    for (const node of nodes) if (!this.#watched.has(node)) this.#connect(node);
  }

  #connect(node: string): void {
    const before = this.#watched.get(node);
    before?.port.close();
    const port = this.#channelTo(node);
    if (port === undefined) return;
    const watched = { port, reportedMs: performance.now(), memory: before?.memory };
    this.#watched.set(node, watched);
    port.on('message', (memory: ReplicaMemory) => {
      watched.memory = memory;
      watched.reportedMs = performance.now();
      this.#decide();
    });
    port.unref();
    port.postMessage(WATCH_MEMORY);
  }

  /** Returns undefined if the replica has not started yet or is stopping. */
  #channelTo(node: string): MessagePort | undefined {
    try {
      return this.#options.channel(node);
    } catch (error) {
      if (hasCode(error, 'NO_SUCH_ACTOR')) return undefined;
      throw error;
    }
  }

  #decide(): void {
    const { groups, maxBytes, onReading, onShortageChange } = this.#options;
    const reports = groups().map((nodes) => nodes.map((node) => this.#watched.get(node)?.memory));
    const space = memorySpaceOf(reports, maxBytes);
    this.#space = space;
    onReading(space, this.syncMicros);
    if (isMemoryShort(space) === this.#isShort) return;
    this.#isShort = !this.#isShort;
    onShortageChange(space);
  }
}
