import assert from 'node:assert/strict';
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { encodeAppend } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { encodeCommand } from '../../../actors/rsm/wire.js';
import type { Chunk, WantedChunk } from '../../../actors/shards/group-commands.js';
import { passTime, replay, ShardCopy } from '../../../actors/shards/shard-copy.js';
import { ShardSlot } from '../../../actors/shards/shard-slot.js';
import { ABSENT } from '../../../machines/shards/shard.js';
import type { Prng } from '../../../src/runtime/random/prng.js';
import { withLimitValues } from '../../limit-values.js';
import { checkSeeds, runRandomActions } from '../../seeds.js';
import { namedCommand, RecordingMachine, snapshotBytesOf } from '../recording-machine.js';

const MEBIBYTE = 1024 * 1024;

test('shards: a value larger than an entry of the log moves in chunks that fit', (t) => {
  const machine = new KvMachine();
  const content = new Replicated(machine, new Sessions(1_000_000));
  for (let index = 1; index <= 3; index++) {
    machine.apply(encodeAppend('k', new Uint8Array(7 * MEBIBYTE).fill(index), false), {
      index,
      timeMicros: index,
    });
  }
  const copy = new ShardCopy(1, content);
  const pieces: Uint8Array[] = [];
  for (let isEnd = false; !isEnd;) {
    const chunk = copy.chunk({ copy: 1, at: pieces.length, isContent: true }, false);
    if (typeof chunk === 'string') throw new Error(`chunk ${pieces.length}: ${chunk}`);
    pieces.push(chunk.bytes);
    isEnd = chunk.kind === 'contentEnd';
  }
  t.ok(pieces.length > 20 && pieces.every(({ byteLength }) => byteLength <= MEBIBYTE));
  const whole = new Replicated(new KvMachine(), new Sessions(1_000_000));
  whole.restore(0, concatenate(pieces));
  const states = [content, whole].map((it) => {
    const state = it.snapshot();
    return Buffer.from(state instanceof Uint8Array ? state : concatenate([...state]));
  });
  t.ok(states[0]?.equals(states[1] as Buffer), 'all of it');
  t.end();
});

/** The bytes that a chunk adds to each entry: its index, time and length. */
const ENTRY_HEAD_BYTES = 20;

const emptyContent = () => new Replicated(new RecordingMachine(), new Sessions(1_000_000));

interface CopyLimits {
  readonly keptChunks: number;
  readonly contentBytesMax: number;
  readonly entriesBytes: number;
  readonly waitingBytesMax: number;
}

/** The fuzzer's view of one copy. */
interface CopyInProgress {
  readonly id: number;
  readonly snapshotBytes: number;
  /** The chunks that the source has returned, by position. */
  readonly sent: Chunk[];
  /** The sizes of the entries that are in no chunk yet. */
  readonly waiting: number[];
  readonly destination: ShardSlot;
  /** The chunks that the destination has applied. */
  readonly applied: Chunk[];
}

const sumOf = (sizes: readonly number[]) => sizes.reduce((sum, size) => sum + size, 0);

/**
 * Copies a shard while clients write to it, with limits of a few bytes. Requests are duplicated and
 * reordered, and the source loses copies. A destination that applies the chunks in order must have
 * the source's content when it gets the last chunk.
 */
class CopyFuzzer {
  readonly #random: Prng;
  readonly #limits: CopyLimits;
  readonly #content = emptyContent();
  readonly #source: ShardSlot;
  #index = 1;
  #copy: CopyInProgress | undefined;
  #highestId = 0;
  /** An event since the start of the copy allows the source to refuse the next chunk. */
  #mayBeLost = false;

  constructor(random: Prng) {
    this.#random = random;
    this.#limits = {
      keptChunks: random.pick([3, 10]),
      contentBytesMax: random.pick([10, 40]),
      entriesBytes: random.pick([80, 200]),
      waitingBytesMax: random.pick([300, 3000]),
    };
    this.#source = new ShardSlot();
    this.#source.content = this.#content;
    this.#source.state = { ...ABSENT, value: 'offered' };
  }

  run(): void {
    const values = {
      'copy.keptChunks': this.#limits.keptChunks,
      'copy.contentBytes': this.#limits.contentBytesMax,
      'copy.entriesBytes': this.#limits.entriesBytes,
      'copy.waitingBytes': this.#limits.waitingBytesMax,
    };
    withLimitValues(values, () => this.#copyShard());
  }

  #copyShard(): void {
    runRandomActions(this.#random, this.#random.below(150), [
      [20, () => this.#write()],
      [4, () => passTime(this.#content, this.#note())],
      [40, () => this.#applyNextChunk()],
      [10, () => this.#requestAnyChunk()],
      [1, () => this.#failOver()],
      [1, () => this.#stepClock()],
    ]);
    // These writes are still waiting at the freeze, and may need several chunks.
    for (let left = this.#random.below(10); left > 0; left--) this.#write();
    // A group advances the shard's clock when it freezes the shard.
    passTime(this.#content, this.#note());
    this.#source.state = { ...ABSENT, value: 'frozen' };
    for (let requests = 0; this.#copy?.applied.at(-1)?.kind !== 'entriesEnd'; requests++) {
      assert.ok(requests < 1000, 'the copy of a frozen shard ends');
      this.#applyNextChunk();
    }
    const copied = this.#copy.destination.content as Replicated;
    assert.deepEqual(snapshotBytesOf(copied), snapshotBytesOf(this.#content));
    this.#source.drop();
    assert.equal((this.#content.machine as RecordingMachine).openSnapshots, 0, 'open snapshots');
  }

  #write(): void {
    const entry = encodeCommand([namedCommand(`w${this.#index}`, this.#random.pick([0, 0, 90]))]);
    const { index, timeMicros } = this.#note(entry);
    this.#content.apply(index, entry, false, timeMicros);
  }

  /** Reports the next log entry to the source's copy, as a group does before it applies one. */
  #note(entry?: Uint8Array) {
    const { timeMicros, offsetMicros } = this.#content;
    const context = { index: ++this.#index, timeMicros: timeMicros + 1000, offsetMicros };
    this.#source.note(context, entry);
    const waiting = this.#copy?.waiting ?? [];
    waiting.push(ENTRY_HEAD_BYTES + (entry?.length ?? 0));
    if (sumOf(waiting) > this.#limits.waitingBytesMax) this.#mayBeLost = true;
    return context;
  }

  #failOver(): void {
    this.#source.dropCopy();
    this.#mayBeLost = true;
  }

  /** A copy cannot reproduce a step of the clock, so the source must drop the copy. */
  #stepClock(): void {
    this.#content.shift(5_000_000);
    this.#mayBeLost = true;
    this.#write();
  }

  #openCopy(): CopyInProgress {
    this.#source.dropCopy();
    const first = this.#source.chunk({ copy: 0, at: 0, isContent: true }, this.#index);
    assert.ok(typeof first === 'object', 'the source opens a copy');
    assert.ok(first.copy > this.#highestId, 'a new copy has a higher id');
    const stale = { copy: this.#highestId || 1, at: 0, isContent: true };
    assert.equal(this.#source.chunk(stale, this.#index), 'over', 'an earlier copy is over');
    this.#highestId = first.copy;
    this.#mayBeLost = false;
    const snapshotBytes = snapshotBytesOf(this.#content).length;
    const progress = { sent: [first], waiting: [], applied: [] };
    return { id: first.copy, snapshotBytes, destination: new ShardSlot(), ...progress };
  }

  #applyNextChunk(): void {
    this.#copy ??= this.#openCopy();
    const { id, applied, destination } = this.#copy;
    const isContent = !applied.some(({ kind }) => kind === 'contentEnd');
    const chunk = this.#request(this.#copy, { copy: id, at: applied.length, isContent });
    if (chunk === undefined) {
      const isEvicted = applied.length < this.#copy.sent.length - this.#limits.keptChunks;
      assert.ok(this.#mayBeLost || isEvicted, 'the source refuses a chunk only for a reason');
      this.#copy = undefined;
      return;
    }
    applied.push(chunk);
    if (isContent) {
      const received = new Uint8Array(chunk.bytes);
      destination.stage(received, emptyContent);
      // The host reuses the buffer of a message.
      received.fill(0xff);
    } else {
      destination.install();
      replay(destination.content as Replicated, chunk.bytes);
    }
  }

  /** A duplicated request, or a request that has overtaken others. */
  #requestAnyChunk(): void {
    const copy = this.#copy;
    if (copy === undefined) return;
    const at = Math.max(0, copy.sent.length + this.#random.uniform(-5, 2));
    this.#request(copy, { copy: copy.id, at, isContent: this.#random.bernoulli(1, 2) });
  }

  #request(copy: CopyInProgress, wanted: WantedChunk): Chunk | undefined {
    // The reply to a freeze carries a chunk of entries too.
    const isFreeze = !wanted.isContent && this.#random.bernoulli(1, 3);
    const chunk = isFreeze
      ? this.#source.nextChunk(wanted)
      : this.#source.chunk(wanted, this.#index);
    if (typeof chunk !== 'object') {
      // A request past the end of the snapshot makes the source produce the remaining chunks.
      if (chunk === 'notYet') this.#mayBeLost ||= wanted.at > copy.sent.length;
      return undefined;
    }
    assert.deepEqual([chunk.copy, chunk.at], [copy.id, wanted.at]);
    const earlier = copy.sent[chunk.at];
    if (earlier === undefined) this.#checkNewChunk(copy, chunk);
    else assert.deepEqual(chunk, earlier, 'a retransmitted chunk is unchanged');
    copy.sent[chunk.at] = chunk;
    return chunk;
  }

  #checkNewChunk({ waiting, snapshotBytes }: CopyInProgress, { kind, bytes }: Chunk): void {
    const { contentBytesMax, entriesBytes, waitingBytesMax } = this.#limits;
    if (kind === 'content' || kind === 'contentEnd') {
      assert.ok(bytes.length <= contentBytesMax, 'a snapshot chunk is within its limit');
      return;
    }
    assert.ok(sumOf(waiting) <= waitingBytesMax + snapshotBytes, 'the backlog is bounded');
    const taken: number[] = [];
    while (waiting.length > 0 && sumOf(taken) < bytes.length) taken.push(...waiting.splice(0, 1));
    assert.equal(sumOf(taken), bytes.length, 'a chunk holds whole entries');
    assert.ok(taken.length <= 1 || bytes.length <= entriesBytes, 'a chunk is within its limit');
    const isLast = this.#source.state.value === 'frozen' && waiting.length === 0;
    assert.equal(kind, isLast ? 'entriesEnd' : 'entries', `${waiting.length} entries remain`);
  }
}

test('shards: the copy of a busy shard ends with all its writes, in any order of requests', (t) => {
  return checkSeeds(t, 200, (random) => new CopyFuzzer(random).run());
});
