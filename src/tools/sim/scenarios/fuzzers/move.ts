/**
 * Fuzzes the driver of one shard move by playing the source group and the log. Replies are
 * reordered, the source loses its copy, proposals are lost, and clients write faster than the move
 * can copy. The move must finish, keep to its window and rate limit, freeze the shard only after
 * the snapshot is committed (J14), and have it deleted only after all of it is committed (J6).
 */
import * as wire from '../../../../../actors/shards/group-commands.js';
import { type MoveHost, ShardMove } from '../../../../../actors/shards/shard-move.js';
import { ShardSlot } from '../../../../../actors/shards/shard-slot.js';
import { ABSENT, type ShardEvent, stepShard } from '../../../../../machines/shards/shard.js';
import { type Fuzzer, type Ground, MILLI, type Move, SECOND } from '../fuzzer.js';
import { joined } from '../raft/fuzzers/probe.js';

/** A request to the source. */
interface Request {
  readonly type: 'content' | 'entries' | 'freeze' | 'delete';
  readonly copy: number;
  readonly at: number;
  readonly done: (result: Uint8Array | undefined) => void;
}

const SHORT_BYTES = 64 * 1024;
const OF = { shard: 2, number: 7 };
const ZEROS = new Uint8Array(SHORT_BYTES + 1);

export class MoveFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #slot = new ShardSlot();
  readonly #window: number;
  #now = SECOND;
  #isPaced = false;
  readonly #move: ShardMove;
  readonly #requests: Request[] = [];
  /** The copies whose whole snapshot is committed. */
  readonly #copied = new Set<number>();
  readonly #proposed: ShardEvent[] = [];
  /** The source: its copy, how much is written there in a round, and whether that has ended. */
  #chunks: wire.Chunk[] = [];
  #copy = 0;
  readonly #written: readonly number[];
  #isFrozen = false;

  readonly moves: readonly Move[] = [
    [30, () => this.#advance()],
    [30, () => this.#answer(false)],
    [25, () => this.#commit()],
    [10, () => this.#pass(this.#ground.oneOf(25, 50, 50, 500, 1000))],
    [2, () => this.#answer(true)],
    [2, () => this.#proposed.shift()],
    [1, () => this.#chunks.splice(0)],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const usual = ground.oneOf([0], [0, 9], [9], [9], [9, 9, SHORT_BYTES, SHORT_BYTES + 1]);
    this.#written = ground.oneIn(60) ? [SHORT_BYTES + 1] : usual;
    [this.#slot.state] = stepShard(ABSENT, { type: 'gained', number: OF.number, from: 2 });
    this.#window = ground.oneOf(1, 3, 5);
    const limits = { retryMicros: SECOND, windowChunks: this.#window };
    this.#move = new (ground.part(ShardMove))(OF, this.#slot, limits, {
      now: () => this.#now,
      ask: (...question) => this.#asked(...question),
      propose: (parts) => this.#propose(wire.decodeGroupCommand(joined(parts))),
      took: () => {},
      waitMicros: () => Number(this.#isPaced),
    });
  }

  finish(): void {
    for (let left = 2000; left > 0 && !this.#isOver; left--) {
      this.#advance();
      this.#answer(false);
      this.#commit();
      this.#pass(this.#ground.oneOf(100, 150, 400));
    }
    this.#ground.expect(this.#isOver, 'the move comes to its end');
  }

  get #isOver(): boolean {
    return this.#slot.state.value === 'serving';
  }

  #pass(millis: number): void {
    this.#now += millis * MILLI;
    this.#isPaced = this.#ground.oneIn(5);
  }

  #advance(): void {
    if (!this.#isOver) this.#move.advance(this.#now);
  }

  #asked(...[kind, bytes, done]: Parameters<MoveHost['ask']>): void {
    const it = kind === 'read' ? wire.decodeGroupQuery(bytes) : wire.decodeGroupCommand(bytes);
    this.#ground.same('number' in it && { shard: it.shard, number: it.number }, OF, 'the move');
    const { value, context } = this.#slot.state;
    if (it.type === 'pull') {
      const { copy, at, isContent } = it.wanted;
      this.#requests.push({ type: isContent ? 'content' : 'entries', copy, at, done });
      if (!isContent || copy === 0) return;
      const applied = context.copy === copy ? context.chunks : 0;
      this.#ground.expect(at < applied + this.#window, 'requests stay within the window');
      this.#ground.expect(!this.#isPaced, 'the snapshot is fetched within the rate limit');
    } else if (it.type === 'freeze') {
      this.#requests.push({ type: 'freeze', ...it.next, done });
      this.#ground.expect(this.#copied.has(it.next.copy), 'the freeze follows the snapshot');
    } else {
      this.#requests.push({ type: 'delete', copy: 0, at: 0, done });
      this.#ground.same(value, 'claiming', "the shard's state when the source is asked to delete");
    }
  }

  #propose(command: wire.GroupCommand): void {
    if (command.type === 'sourceDeleted') this.#proposed.push(command);
    if (command.type !== 'chunk') return;
    const { copy, at, kind, bytes } = command.chunk;
    this.#ground.same(bytes[0] ?? 0, 0, 'the first byte of a proposed chunk');
    this.#proposed.push({ type: 'chunkCame', number: command.number, copy, at, kind });
  }

  #commit(): void {
    const event = this.#proposed.shift();
    if (event === undefined) return;
    [this.#slot.state] = stepShard(this.#slot.state, event);
    if (event.type !== 'chunkCame' || event.kind !== 'contentEnd') return;
    const { copy, chunks } = this.#slot.state.context;
    if (copy === event.copy && chunks > event.at) this.#copied.add(copy);
  }

  #answer(fails: boolean): void {
    const request = this.#ground.takeOne(this.#requests);
    if (request === undefined) return;
    const answer = fails ? this.#ground.oneOf(undefined, 'notYet') : this.#source(request);
    const bytes =
      typeof answer === 'object'
        ? wire.encodePulled(answer)
        : answer && wire.encodeStepResult(answer);
    request.done(bytes);
    // The host reuses the reply's buffer.
    bytes?.fill(0xff, 0, 100);
  }

  #source({ type, copy, at }: Request): wire.Chunk | wire.StepResult {
    const ground = this.#ground;
    const add = (kind: wire.Chunk['kind'], sizeBytes: number) => {
      const bytes = ZEROS.subarray(0, sizeBytes);
      this.#chunks.push({ copy: this.#copy, at: this.#chunks.length, kind, bytes });
    };
    if (type === 'delete') return 'done';
    if (type === 'freeze') this.#isFrozen = true;
    if (copy === 0 && type !== 'freeze') {
      this.#copy++;
      this.#chunks = [];
      ground.some(6, () => add('content', 5));
      add('contentEnd', 3);
    } else if (copy !== this.#copy || this.#chunks.length === 0) {
      return type === 'freeze' ? 'done' : 'over';
    }
    if (type !== 'content' && at === this.#chunks.length) {
      const isEnd = this.#isFrozen && !ground.oneIn(3);
      add(isEnd ? 'entriesEnd' : 'entries', ground.oneOf(...this.#written));
    }
    return this.#chunks[at] ?? 'notYet';
  }
}
