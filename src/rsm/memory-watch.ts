/**
 * Looks after the memory of a store's replicas: they tell what they take, and their owner decides
 * for all of them whether anything may be added, before it enters a log.
 */

import type { MessagePort } from 'node:worker_threads';
import type { Micros } from '../../actors/ports.js';
import { hasCode } from '../errors.js';
import { clearInterval, performance, setInterval } from '../timers.js';
import { WATCH_MEMORY } from './memory-gauge.js';
import {
  foremostOf,
  isMemoryShort,
  type MemorySpace,
  memorySpaceOf,
  type ReplicaMemory,
} from './memory-space.js';

export interface MemoryWatchOptions {
  readonly maxBytes: number;
  /** The names of the replicas, by group. */
  readonly groups: () => readonly (readonly string[])[];
  /** A port to a replica's present life (`ActorSystem.channel`). */
  readonly channel: (node: string) => MessagePort;
  /** Hears of each change, and what a sync takes where it takes longest. */
  readonly tell: (space: MemorySpace, syncMicros: Micros) => void;
  /** Hears when memory begins to be short, and when there is enough again. */
  readonly turned: (space: MemorySpace) => void;
}

interface Watched {
  port: MessagePort;
  heardMs: number;
  /** Also that of a life that is over: the next one holds as much. */
  memory: ReplicaMemory | undefined;
}

const LOOK_MS = 250;
/** A replica tells once a second. One that does not may have another life. */
const SILENT_MS = 3_000;

export class MemoryWatch {
  readonly #options: MemoryWatchOptions;
  readonly #watched = new Map<string, Watched>();
  readonly #timer: NodeJS.Timeout;
  #isShort = false;
  #space: MemorySpace | undefined;

  constructor(options: MemoryWatchOptions) {
    this.#options = options;
    this.#look();
    this.#timer = setInterval(() => this.#look(), LOOK_MS);
    this.#timer.unref();
  }

  /** As it was told last. */
  get space(): MemorySpace | undefined {
    return this.#space;
  }

  /** What a sync takes where it takes longest, as replicas said last. */
  get syncMicros(): Micros {
    let longest = 0;
    for (const { memory } of this.#watched.values()) {
      longest = Math.max(longest, memory?.syncMicros ?? 0);
    }
    return longest;
  }

  /** What the replicas of one group take. */
  memoryOf(nodes: readonly string[]): ReplicaMemory | undefined {
    return foremostOf(nodes.map((node) => this.#watched.get(node)?.memory));
  }

  close(): void {
    clearInterval(this.#timer);
    for (const { port } of this.#watched.values()) port.close();
    this.#watched.clear();
  }

  /** Follows replicas that come, go, and begin new lives. */
  #look(): void {
    const nodes = new Set(this.#options.groups().flat());
    for (const [node, { port, heardMs }] of this.#watched) {
      if (!nodes.has(node)) {
        port.close();
        this.#watched.delete(node);
      } else if (performance.now() > heardMs + SILENT_MS) this.#connect(node);
    }
    for (const node of nodes) if (!this.#watched.has(node)) this.#connect(node);
  }

  #connect(node: string): void {
    const before = this.#watched.get(node);
    before?.port.close();
    const port = this.#channelTo(node);
    if (port === undefined) return;
    const watched = { port, heardMs: performance.now(), memory: before?.memory };
    this.#watched.set(node, watched);
    port.on('message', (memory: ReplicaMemory) => {
      watched.memory = memory;
      watched.heardMs = performance.now();
      this.#decide();
    });
    port.unref();
    port.postMessage(WATCH_MEMORY);
  }

  /** Undefined: it has not begun yet, or is being ended. */
  #channelTo(node: string): MessagePort | undefined {
    try {
      return this.#options.channel(node);
    } catch (error) {
      if (hasCode(error, 'NO_SUCH_ACTOR')) return undefined;
      throw error;
    }
  }

  #decide(): void {
    const { groups, maxBytes, tell, turned } = this.#options;
    const told = groups().map((nodes) => nodes.map((node) => this.#watched.get(node)?.memory));
    const space = memorySpaceOf(told, maxBytes);
    this.#space = space;
    tell(space, this.syncMicros);
    if (isMemoryShort(space) === this.#isShort) return;
    this.#isShort = !this.#isShort;
    turned(space);
  }
}
