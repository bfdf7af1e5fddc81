/**
 * Monitors the memory of this server's replicas and the free space on its data disk. Near either
 * limit, writes that add data are refused before they enter a log, while reads and deletes
 * continue. A log can only be compacted after a snapshot, so a store with a completely full disk
 * could not even delete keys.
 *
 * In the worst case, the next snapshots need half of the disk. An exhausted quota or file size
 * limit counts as a full disk. Memory is counted as the bytes of the keys, because the heap's size
 * includes garbage.
 */

import type { MessagePort } from 'node:worker_threads';
import type { Micros } from '../../../actors/ports.js';
import type { Shortage } from '../../../actors/rsm/shortage.js';
import { ConclaveError, hasCode } from '../../runtime/support/errors.js';
import { clearTimeout, performance, setTimeout } from '../../runtime/support/timers.js';
import { adviceOn, peerAdviceOn } from './disk-space.js';
import { diskShareOf } from './log-budget.js';
import {
  memoryAdviceOn,
  memorySpaceOf,
  mostAdvancedOf,
  type ReplicaMemory,
  WATCH_MEMORY,
} from './memory-space.js';
import {
  type CapacityCheck,
  type DiskSpace,
  type FullDisk,
  type FullDisks,
  isMemoryShort,
  isShort,
  type MemorySpace,
  shortageOf,
} from './shortage.js';

export interface CapacityMonitorOptions {
  readonly maxBytes: number;
  /** The names of the replicas, by group. */
  readonly groups: () => readonly (readonly string[])[];
  /** Opens a port to a replica's current incarnation (`ActorSystem.channel`). */
  readonly channel: (node: string) => MessagePort;
  /** Reads the free disk space. Undefined if there is no disk to monitor. */
  readonly readDisk: (() => Promise<DiskSpace>) | undefined;
  /** Frees disk space by writing snapshots and compacting the logs. Never rejects. */
  readonly compact: () => Promise<void>;
  /** Called when memory or disk space runs low, and when there is enough again. */
  readonly warn: (message: string, isLow: boolean) => void;
  /** Called after each report of a replica, with the totals and the highest fsync latency. */
  readonly onMemory?: (space: MemorySpace, syncMicros: Micros) => void;
  readonly onDisk?: (space: DiskSpace) => void;
  /** Called after each reading, before `onMemory` and `onDisk`, with the current shortage. */
  readonly onShortage?: (shortage: Shortage | undefined) => void;
  /** Like `onShortage`, but a shortage of memory does not hide one of disk space. */
  readonly onDiskShortage?: (shortage: Shortage | undefined) => void;
  /** Returns the reason why no write can succeed any more, which `assert` then throws. */
  readonly failure?: () => Error | undefined;
  /** Called for each write that `assert` refuses. */
  readonly onRefused?: (code: 'MEMORY_FULL' | 'DISK_FULL') => void;
  /** If set, a full memory causes only this warning, and `assert` does not throw. */
  readonly memoryWarning?: (space: MemorySpace) => string;
  /** How the user frees space; default `DELETE_KEYS`. */
  readonly remedy?: string;
}

interface WriteRefusal {
  code: 'MEMORY_FULL' | 'DISK_FULL';
  message: string;
}

interface Watched {
  port: MessagePort;
  /** The last report. It is kept across a restart, because the replica will reload its data. */
  memory: ReplicaMemory | undefined;
}

const DISK_POLL_MS = 1_000;
/**
 * The interval between compactions while space is low. Deleting keys frees disk space only at the
 * next compaction.
 */
const COMPACT_MS = 60_000;

/** @internal */
export class CapacityMonitor {
  readonly #options: CapacityMonitorOptions;
  readonly #watched = new Map<string, Watched>();
  #diskTimer: NodeJS.Timeout | undefined;
  /** The errors for refused writes. Each is undefined while there is enough space. */
  #memoryMessage: string | undefined;
  #diskMessage: string | undefined;
  /** The earliest time of the next compaction. Infinite while one is running. */
  #compactAtMs = 0;
  #fullDisks: FullDisks = [];
  /** Set while every shard has a replica on a full disk of another server. */
  #commonFullDisk: FullDisk | undefined;
  #isClosed = false;
  #space: MemorySpace | undefined;
  /** The last reading of the free disk space. */
  disk: DiskSpace | undefined;

  constructor(options: CapacityMonitorOptions) {
    this.#options = options;
    for (const node of options.groups().flat()) this.#connect(node);
    if (options.readDisk !== undefined) void this.#pollDisk(options.readDisk);
  }

  /** Throws `MEMORY_FULL` or `DISK_FULL` while writes that add data are refused. */
  readonly assert: CapacityCheck = (shardOf) => {
    const failure = this.#options.failure?.();
    if (failure !== undefined) throw failure;
    const disks = this.#fullDisks;
    const disk = disks.length > 0 && shardOf ? disks[shardOf(disks.length)] : undefined;
    const shortage = this.#refusal(disk ?? this.#commonFullDisk);
    if (shortage === undefined) return;
    this.#options.onRefused?.(shortage.code);
    throw new ConclaveError(shortage.code, shortage.message);
  };

  /** Why the writes that add data are refused in all shards, if they are. */
  get shortage(): WriteRefusal | undefined {
    return this.#refusal(this.#commonFullDisk);
  }

  /** For each other server with a full disk, the shards that refuse writes, and their error. */
  get fullShards(): readonly { readonly message: string; readonly shards: readonly number[] }[] {
    const disks = this.#fullDisks;
    return [...new Set(disks)]
      .filter((disk) => disk !== undefined)
      .map((disk) => ({
        message: peerAdviceOn(disk, this.remedy),
        shards: [...disks.keys()].filter((shard) => disks[shard] === disk),
      }));
  }

  setFullDisks(disks: FullDisks): void {
    this.#fullDisks = disks;
    this.#commonFullDisk = disks.includes(undefined) ? undefined : disks[0];
  }

  #refusal(disk: FullDisk | undefined): WriteRefusal | undefined {
    const memoryMessage = this.#options.memoryWarning ? undefined : this.#memoryMessage;
    const message = memoryMessage ?? this.#diskMessage ?? (disk && peerAdviceOn(disk, this.remedy));
    if (message === undefined) return undefined;
    return { code: memoryMessage === undefined ? 'DISK_FULL' : 'MEMORY_FULL', message };
  }

  get remedy(): string | undefined {
    return this.#options.remedy;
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
    this.#isClosed = true;
    clearTimeout(this.#diskTimer);
    for (const { port } of this.#watched.values()) port.close();
  }

  /** Connects to an actor that has started if it is a replica, and forgets removed replicas. */
  update(started?: string): void {
    if (this.#isClosed) return;
    const nodes = new Set(this.#options.groups().flat());
    for (const [node, { port }] of this.#watched) {
      if (nodes.has(node)) continue;
      port.close();
      this.#watched.delete(node);
    }
    if (started !== undefined && nodes.has(started)) this.#connect(started);
    if (this.#space !== undefined) this.#decide();
  }

  #connect(node: string): void {
    const before = this.#watched.get(node);
    before?.port.close();
    const port = this.#channelTo(node);
    if (port === undefined) return;
    const watched = { port, memory: before?.memory };
    this.#watched.set(node, watched);
    port.on('message', (memory: ReplicaMemory) => {
      watched.memory = memory;
      this.#decide();
    });
    port.unref();
    port.postMessage(WATCH_MEMORY);
    this.#reportDiskShare(port);
  }

  #reportDiskShare(port: MessagePort): void {
    if (this.disk !== undefined) port.postMessage(diskShareOf(this.disk, this.#watched.size));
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
    const { groups, maxBytes, onMemory, memoryWarning, remedy, warn } = this.#options;
    const reports = groups().map((nodes) => nodes.map((node) => this.#watched.get(node)?.memory));
    const space = memorySpaceOf(reports, maxBytes);
    this.#space = space;
    this.#reportShortage();
    onMemory?.(space, this.syncMicros);
    if (isMemoryShort(space) === (this.#memoryMessage !== undefined)) return;
    const message = memoryWarning?.(space) ?? memoryAdviceOn(space, remedy);
    this.#memoryMessage = isMemoryShort(space) ? message : undefined;
    warn(message, isMemoryShort(space));
  }

  #reportShortage(): void {
    const memory = this.#options.memoryWarning ? undefined : this.#space;
    this.#options.onDiskShortage?.(shortageOf(undefined, this.disk));
    this.#options.onShortage?.(shortageOf(memory, this.disk));
  }

  async #pollDisk(read: () => Promise<DiskSpace>): Promise<void> {
    const space = await read().catch(() => undefined);
    if (this.#isClosed) return;
    this.#diskTimer = setTimeout(() => void this.#pollDisk(read), DISK_POLL_MS);
    // A failed reading leaves the previous state in place.
    if (space === undefined) return;
    const { onDisk, warn, compact, remedy } = this.#options;
    const { freeBytes, reserveBytes } = this.disk ?? {};
    // A user's `diskSpace` callback may return the same object with other values.
    this.disk = { ...space };
    this.#reportShortage();
    if (space.freeBytes !== freeBytes || space.reserveBytes !== reserveBytes) {
      onDisk?.(space);
      for (const { port } of this.#watched.values()) this.#reportDiskShare(port);
    }
    if (isShort(space) !== (this.#diskMessage !== undefined)) {
      this.#diskMessage = isShort(space) ? adviceOn(space, remedy) : undefined;
      warn(adviceOn(space, remedy), isShort(space));
    }
    if (!isShort(space) || performance.now() < this.#compactAtMs) return;
    this.#compactAtMs = Number.POSITIVE_INFINITY;
    await compact();
    this.#compactAtMs = performance.now() + COMPACT_MS;
  }
}
