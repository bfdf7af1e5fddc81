/**
 * Fuzzes the copy of a shard that is still serving writes, with limits of a few bytes. Chunks are
 * requested in any order. A receiver that applies them in sequence must end up with the shard.
 */
import { encodeCommand } from '../../../../../actors/rsm/wire.js';
import type {
  Chunk,
  StepResult,
  WantedChunk,
} from '../../../../../actors/shards/group-commands.js';
import { type CopyLimits, passTime, replay } from '../../../../../actors/shards/shard-copy.js';
import { ShardSlot } from '../../../../../actors/shards/shard-slot.js';
import { ABSENT } from '../../../../../machines/shards/shard.js';
import { type Fuzzer, type Ground, type Move, SECOND, sumOf } from '../fuzzer.js';
import { FATAL, Fatal, probed, probeOf, stateOf } from '../raft/fuzzers/probe.js';

/** What an entry takes in a chunk beside its bytes. */
const HEAD_BYTES = 20;

interface Copy {
  /** Sizes of what is in no chunk yet. */
  readonly content: number[];
  readonly entries: number[];
  readonly made: (readonly [kind: Chunk['kind'], sizeBytes: number])[];
  /** The new owner, and the chunks that it has. */
  readonly slot: ShardSlot;
  taken: number;
}

export class CopyFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #limits: CopyLimits;
  readonly #pieces: readonly number[];
  readonly #content: ReturnType<typeof probed>;
  readonly #slot: ShardSlot;
  #copy: Copy | undefined;
  #id = 0;
  #index = 1;

  readonly moves: readonly Move[] = [
    [20, () => this.#execute()],
    [30, () => this.#takeNext()],
    [15, () => this.#askAny()],
    [2, () => this.#begin()],
    [1, () => this.#disturb()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const [keptChunks, waitingBytesMax] = [ground.oneOf(3, 10), ground.oneOf(200, 600)];
    this.#limits = { keptChunks, contentBytesMax: 40, entriesBytes: 80, waitingBytesMax };
    this.#pieces = ground.some(3, () => ground.near(10, 40, 80));
    this.#content = probed(this.#pieces);
    this.#slot = new ShardSlot(this.#limits);
    const first = { copy: 0, at: 0, isContent: true };
    ground.same(this.#slot.chunk(first, 1), 'over', 'a copy of nothing');
    this.#slot.content = this.#content;
    this.#slot.state = { ...ABSENT, value: 'offered' };
  }

  check(): void {
    const isHeld = this.#pieces.length > 0 && (this.#copy?.content.length ?? 0) > 0;
    this.#ground.same(probeOf(this.#content).openCount, Number(isHeld), 'the count of snapshots');
  }

  finish(): void {
    if (this.#ground.oneIn(10)) this.#fail();
    else this.#slot.state = { ...ABSENT, value: 'frozen' };
    for (let left = this.#ground.oneOf(0, 20); left > 0; left--) this.#takeNext();
    this.#slot.drop();
    this.#copy = undefined;
    this.check();
  }

  /** What the state machine throws is fatal to the new owner too. */
  #fail(): void {
    this.#slot.dropCopy();
    this.#copy = undefined;
    this.#begin();
    this.#note(encodeCommand([Uint8Array.of(FATAL)]));
    const takeAll = () => Array.from({ length: 20 }, () => this.#takeNext());
    this.#ground.refuses(Fatal, takeAll, 'an entry that the state machine cannot bear');
    this.#slot.dropCopy();
    this.#copy = undefined;
  }

  #note(entry: Uint8Array | undefined) {
    const { timeMicros, offsetMicros } = this.#content;
    const context = { index: ++this.#index, timeMicros: timeMicros + SECOND, offsetMicros };
    this.#slot.note(context, entry);
    this.#copy?.entries.push(HEAD_BYTES + (entry?.length ?? 0));
    if (sumOf(this.#copy?.entries ?? []) > this.#limits.waitingBytesMax) this.#copy = undefined;
    return context;
  }

  #execute(): void {
    const ground = this.#ground;
    // One that is cut off before its time means nothing.
    if (ground.oneIn(40)) this.#note(Uint8Array.of(0));
    else if (ground.oneIn(2)) passTime(this.#content, this.#note(undefined));
    else {
      const entry = encodeCommand([new Uint8Array(ground.oneOf(7, 7, 47))]);
      const { index, timeMicros } = this.#note(entry);
      this.#content.apply(index, entry, false, timeMicros);
    }
  }

  #disturb(): void {
    this.#copy = undefined;
    if (this.#ground.oneIn(2)) this.#slot.dropCopy();
    else this.#content.shift(5 * SECOND);
    this.#execute();
  }

  #begin(): void {
    const isNew = this.#copy?.made.length !== 1;
    if (isNew) {
      const state = this.#content.snapshot();
      const most = this.#limits.contentBytesMax;
      const content = [...(state instanceof Uint8Array ? [state] : state)].flatMap(({ length }) => {
        const count = Math.ceil(length / most);
        return Array.from({ length: count }, (_, at) => Math.min(most, length - at * most));
      });
      this.#copy = { content, entries: [], made: [], slot: new ShardSlot(), taken: 0 };
      // Above all of this leader, and above all of those before it.
      this.#id = Math.max(this.#id + 1, 1024 * this.#index);
    }
    this.#ask({ copy: 0, at: 0, isContent: true });
  }

  #askAny(): void {
    const ground = this.#ground;
    const at = Math.max(0, (this.#copy?.made.length ?? 0) + ground.random.uniform(-5, 2));
    this.#ask({ copy: Math.max(1, ground.near(this.#id)), at, isContent: ground.oneIn(2) });
  }

  #takeNext(): void {
    const copy = this.#copy;
    const chunk =
      copy && this.#ask({ copy: this.#id, at: copy.taken, isContent: copy.content.length > 0 });
    if (copy === undefined || chunk === undefined) {
      this.#begin();
      return;
    }
    copy.taken++;
    const { slot } = copy;
    if (chunk.kind.startsWith('content')) {
      const view = chunk.bytes.slice();
      slot.stage(view, () => probed(this.#pieces));
      view.fill(0xff);
      return;
    }
    slot.install();
    const content = slot.content ?? probed();
    replay(content, chunk.bytes);
    if (copy.taken < copy.made.length || copy.entries.length > 0) return;
    this.#ground.same(stateOf(content), stateOf(this.#content), 'the copy');
  }

  #ask(wanted: WantedChunk): Chunk | undefined {
    const isByFreeze = !wanted.isContent && this.#ground.oneIn(3);
    const got = isByFreeze ? this.#slot.nextChunk(wanted) : this.#slot.chunk(wanted, this.#index);
    const owed = this.#owed(wanted);
    if (typeof owed === 'string' || typeof got !== 'object') {
      this.#ground.same(got, isByFreeze && owed === 'over' ? undefined : owed, 'the answer');
      return undefined;
    }
    const { copy, at, kind, bytes } = got;
    this.#ground.same([copy, at, kind, bytes.length], [this.#id, wanted.at, ...owed], 'a chunk');
    return got;
  }

  #owed({ copy, at, isContent }: WantedChunk): Copy['made'][number] | StepResult {
    if (this.#copy === undefined || ![0, this.#id].includes(copy)) return 'over';
    const { content, entries, made } = this.#copy;
    const { keptChunks, entriesBytes } = this.#limits;
    if (at < made.length - keptChunks) return 'over';
    while (isContent && made.length <= at && content.length > 0) {
      made.push([content.length > 1 ? 'content' : 'contentEnd', content.shift() as number]);
    }
    if (!isContent && at === made.length && content.length === 0) {
      const fit = entries.filter((_, to) => sumOf(entries.slice(0, to + 1)) <= entriesBytes);
      const sizeBytes = sumOf(entries.splice(0, Math.max(1, fit.length)));
      const isEnd = entries.length === 0 && this.#slot.state.value === 'frozen';
      made.push([isEnd ? 'entriesEnd' : 'entries', sizeBytes]);
    }
    return made[at] ?? (isContent ? 'notYet' : 'over');
  }
}
