/**
 * One shard on one replica: its statechart state and its content. The content is a replicated state
 * machine of its own (`actors/rsm/replicated.ts`), whose clock, sessions and data move together.
 */
import {
  ABSENT,
  type ShardEffect,
  type ShardEvent,
  type ShardState,
  serves,
  stepShard,
} from '../../machines/shards/shard.js';
import type { RestoreSink } from '../raft/backlog.js';
import { runQueries } from '../rsm/reads.js';
import type { Replicated } from '../rsm/replicated.js';
import type { ApplyContext, MemoryUse, ReadContext, Whole } from '../rsm/state-machine.js';
import type { Chunk, NextChunk, StepResult, WantedChunk } from './group-commands.js';
import { ShardCopy } from './shard-copy.js';

/**
 * The number of copy ids reserved for each log index. Deriving the ids from the log index keeps
 * different leaders from using the same id.
 */
const COPIES_PER_ENTRY = 1024;

/** Incoming content. It is restored one chunk at a time, so that no turn takes long. */
interface Arrival {
  readonly content: Replicated;
  readonly sink: RestoreSink;
  /** The chunks received so far, kept for the group's snapshots. */
  readonly chunks: Uint8Array[];
}

export class ShardSlot {
  #state: ShardState = ABSENT;
  #serves = false;
  /** Set while the shard is served or frozen, and once an incoming snapshot is installed. */
  content: Replicated | undefined;
  #arrival: Arrival | undefined;
  /** Operations on this shard since the replica started. Not replicated. */
  operations = 0;
  /** The copy being sent to the new owner. Not replicated. */
  #copy: ShardCopy | undefined;
  #lastCopy = 0;

  get state(): ShardState {
    return this.#state;
  }

  set state(state: ShardState) {
    this.#state = state;
    this.#serves = serves(state);
  }

  /** Applies one event to the shard's statechart and returns the effects. */
  step(event: ShardEvent): readonly ShardEffect[] {
    const [state, effects] = stepShard(this.#state, event);
    this.state = state;
    return effects;
  }

  /**
   * The memory use of all shards. Incoming content counts twice, because it exists both as restored
   * state and as staged chunks.
   */
  static memoryUseOf(slots: readonly ShardSlot[]): MemoryUse {
    const total = { keys: 0, heapBytes: 0, bufferBytes: 0 };
    const add = (use: MemoryUse | undefined): void => {
      total.keys += use?.keys ?? 0;
      total.heapBytes += use?.heapBytes ?? 0;
      total.bufferBytes += use?.bufferBytes ?? 0;
    };
    for (const slot of slots) {
      add(slot.content?.machine.memoryUse?.());
      if (slot.#arrival === undefined) continue;
      add(slot.#arrival.content.machine.memoryUse?.());
      for (const { length } of slot.#arrival.chunks) total.bufferBytes += length;
    }
    return total;
  }

  /** The content, if this group serves the shard. */
  get serving(): Replicated | undefined {
    return this.#serves ? this.content : undefined;
  }

  /** Returns a chunk of the copy. `index` is the last applied log index. */
  chunk(wanted: WantedChunk, index: number): Chunk | StepResult {
    if (wanted.copy === 0) this.#beginCopy(index);
    const copy = this.#copy;
    if (copy === undefined || (wanted.copy !== 0 && wanted.copy !== copy.id)) return 'over';
    return copy.chunk(wanted, !this.#serves);
  }

  /** The next chunk of entries, or undefined if this replica cannot continue that copy. */
  nextChunk({ copy, at }: NextChunk): Chunk | undefined {
    if (this.#copy?.id !== copy) return undefined;
    const chunk = this.#copy.chunk({ copy, at, isContent: false }, !this.#serves);
    return typeof chunk === 'string' ? undefined : chunk;
  }

  /**
   * Starts a copy. If the current copy has only just started, it is reused, because the request may
   * be a duplicate.
   */
  #beginCopy(index: number): void {
    if (this.content === undefined || this.#copy?.isFresh === true) return;
    this.dropCopy();
    this.#lastCopy = Math.max(this.#lastCopy + 1, index * COPIES_PER_ENTRY);
    this.#copy = new ShardCopy(this.#lastCopy, this.content);
  }

  /** Records an applied entry, or the passage of time, in the current copy. */
  note(context: ApplyContext, entry?: Uint8Array): void {
    const copy = this.#copy;
    copy?.note(context, entry);
    if (copy?.isTooLong || copy?.offsetMicros !== context.offsetMicros) this.dropCopy();
  }

  dropCopy(): void {
    this.#copy?.drop();
    this.#copy = undefined;
  }

  /** The chunks of a partly received snapshot. */
  get staged(): readonly Uint8Array[] {
    return this.#arrival?.chunks ?? [];
  }

  /** Copies and restores the next snapshot chunk. `create` makes the empty content. */
  stage(chunk: Uint8Array, create: () => Replicated): void {
    this.#arrival ??= beginArrival(create());
    const bytes = chunk.slice();
    this.#arrival.chunks.push(bytes);
    this.#arrival.sink.take(bytes);
  }

  /** Finishes restoring the staged chunks, if any, and makes them the shard's content. */
  install(): void {
    if (this.#arrival === undefined) return;
    this.#arrival.sink.end();
    this.content = this.#arrival.content;
    this.#arrival = undefined;
  }

  drop(): void {
    this.content = undefined;
    this.#arrival = undefined;
    this.dropCopy();
  }
}

function beginArrival(content: Replicated): Arrival {
  return { content, sink: content.beginRestore(0), chunks: [] };
}

/** Runs queries. Returns undefined if one must wait for the log's clock to advance. */
export function resultsOf(
  content: Replicated,
  queries: readonly Uint8Array[],
  outer: ReadContext,
  whole: Whole | undefined,
): readonly Uint8Array[] | undefined {
  const { offsetMicros } = content;
  const ahead = (outer.offsetMicros ?? 0) - offsetMicros;
  const timeMicros = Math.max(outer.timeMicros + ahead, content.timeMicros);
  const nowMicros = Math.max(outer.nowMicros + ahead, timeMicros);
  const context = { index: outer.index, timeMicros, nowMicros, offsetMicros, whole };
  return runQueries(content.machine, queries, context);
}
