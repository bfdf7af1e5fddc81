/**
 * One shard as a group's replica keeps it: the state of its chart, and its content, which is a
 * replicated state machine of its own (`actors/rsm/replicated.ts`): its time, its sessions and what
 * is stored, all of which move together.
 */
import { ABSENT, type ShardState, serves } from '../../machines/shards/shard.js';
import type { RestoreSink } from '../raft/paced-service.js';
import type { Replicated } from '../rsm/replicated.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
  Whole,
} from '../rsm/state-machine.js';
import type { Chunk, NextChunk, StepResult, WantedChunk } from './group-commands.js';
import { type CopyLimits, ShardCopy } from './shard-copy.js';

/** Numbers of copies that one entry of the log has: each is given once, whoever leads. */
const COPIES_PER_ENTRY = 1024;

/** Content on its way here: it becomes what it is a chunk at a time, so no turn does it all. */
interface Arrival {
  readonly content: Replicated;
  readonly sink: RestoreSink;
  /** All that has come, for the group's snapshots. */
  readonly chunks: Uint8Array[];
}

export class ShardSlot {
  #state: ShardState = ABSENT;
  #serves = false;
  /** There while it serves, while it is frozen, and when nearly all of it has come. */
  content: Replicated | undefined;
  #arrival: Arrival | undefined;
  /** What it was asked in this life of the replica; no part of the replicated state. */
  operations = 0;
  /** For its new owner; no part of the replicated state. */
  #copy: ShardCopy | undefined;
  #lastCopy = 0;
  readonly #copyLimits: CopyLimits | undefined;

  /** `copyLimits`: the simulator has small ones. */
  constructor(copyLimits?: CopyLimits) {
    this.#copyLimits = copyLimits;
  }

  get state(): ShardState {
    return this.#state;
  }

  set state(state: ShardState) {
    this.#state = state;
    this.#serves = serves(state);
  }

  /** What is here, or on its way. */
  get machines(): readonly StateMachine[] {
    const here = this.content === undefined ? [] : [this.content.machine];
    return this.#arrival === undefined ? here : [...here, this.#arrival.content.machine];
  }

  /** The content, if operations are executed here. */
  get serving(): Replicated | undefined {
    return this.#serves ? this.content : undefined;
  }

  /** A piece of a copy of the content; `index` is the last entry that has been applied. */
  chunk(wanted: WantedChunk, index: number): Chunk | StepResult {
    if (wanted.copy === 0) this.#beginCopy(index);
    const copy = this.#copy;
    if (copy === undefined || (wanted.copy !== 0 && wanted.copy !== copy.id)) return 'over';
    return copy.chunk(wanted, !this.#serves);
  }

  /** What was executed since; undefined: this replica has not made that copy, or not all of it. */
  nextChunk({ copy, at }: NextChunk): Chunk | undefined {
    if (this.#copy?.id !== copy) return undefined;
    const chunk = this.#copy.chunk({ copy, at, isContent: false }, !this.#serves);
    return typeof chunk === 'string' ? undefined : chunk;
  }

  /** One that has just begun will do: the request may have come twice. */
  #beginCopy(index: number): void {
    if (this.content === undefined || this.#copy?.isFresh === true) return;
    this.dropCopy();
    this.#lastCopy = Math.max(this.#lastCopy + 1, index * COPIES_PER_ENTRY);
    this.#copy = new ShardCopy(this.#lastCopy, this.content, this.#copyLimits);
  }

  /** An entry is being executed, or time passes without one. */
  note(context: ApplyContext, entry?: Uint8Array): void {
    const copy = this.#copy;
    copy?.note(context, entry);
    if (copy?.isTooLong || copy?.offsetMicros !== context.offsetMicros) this.dropCopy();
  }

  dropCopy(): void {
    this.#copy?.drop();
    this.#copy = undefined;
  }

  /** Chunks of the content that has come in part. */
  get staged(): readonly Uint8Array[] {
    return this.#arrival?.chunks ?? [];
  }

  /** The next chunk of the content; `create` makes an empty one. A view: it is copied. */
  stage(chunk: Uint8Array, create: () => Replicated): void {
    this.#arrival ??= beginArrival(create());
    const bytes = chunk.slice();
    this.#arrival.chunks.push(bytes);
    this.#arrival.sink.take(bytes);
  }

  /** All chunks have come, if any have not been installed. */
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

/** What is on its way is there twice: in chunks, too. */
export function memoryUseOf(slots: readonly ShardSlot[]): MemoryUse {
  let [keys, heapBytes, bufferBytes] = [0, 0, 0];
  for (const { machines, staged } of slots) {
    for (const machine of machines) {
      const use = machine.memoryUse?.();
      keys += use?.keys ?? 0;
      heapBytes += use?.heapBytes ?? 0;
      bufferBytes += use?.bufferBytes ?? 0;
    }
    for (const { length } of staged) bufferBytes += length;
  }
  return { keys, heapBytes, bufferBytes };
}

/** Undefined: not all shards are here to stay, or they have not all the same time. */
export function wholeOf(slots: readonly ShardSlot[]): Whole | undefined {
  const offsetMicros = slots[0]?.content?.offsetMicros;
  const machines = slots.flatMap(({ state, content }) => {
    const isOne = state.value === 'serving' && content?.offsetMicros === offsetMicros;
    return isOne && content !== undefined ? [content.machine] : [];
  });
  return machines.length === slots.length ? machines : undefined;
}

function beginArrival(content: Replicated): Arrival {
  return { content, sink: content.beginRestore(0), chunks: [] };
}

/** Undefined: one depends on something that the log's time has not come to. */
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
  const results: Uint8Array[] = [];
  for (const query of queries) {
    const result = content.machine.read(query, context);
    if (result === undefined) return undefined;
    results.push(result);
  }
  return results;
}
