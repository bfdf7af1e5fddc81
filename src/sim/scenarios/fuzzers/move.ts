/**
 * Fuzzes the driver of one shard move by playing the source group and the log. Replies are
 * reordered, the source loses its copy, proposals are lost, and clients write faster than the move
 * can copy.
 */
import * as wire from '../../../../actors/shards/group-commands.js';
import { type MoveHost, ShardMove } from '../../../../actors/shards/shard-move.js';
import { ShardSlot } from '../../../../actors/shards/shard-slot.js';
import { ABSENT, type ShardEvent, stepShard } from '../../../../machines/shards/shard.js';
import { type Fuzzer, type Ground, MILLI, type Move } from './fuzzer.js';
import { MoveRules, type Question, RETRY, SHORT_BYTES } from './move-rules.js';
import { joined } from './probe.js';

const OF = { shard: 2, number: 7 };
const ZEROS = new Uint8Array(SHORT_BYTES + 1);

export class MoveFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #slot = new ShardSlot();
  readonly #rules: MoveRules;
  readonly #move: ShardMove;
  /** In the order of the rules' open questions. */
  readonly #waiting: ((result: Uint8Array | undefined) => void)[] = [];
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
    this.#rules = new MoveRules(ground, this.#slot);
    const limits = { retryMicros: RETRY, windowChunks: this.#rules.window };
    this.#move = new (ground.part(ShardMove))(OF, this.#slot, limits, {
      now: () => this.#rules.now,
      ask: (...question) => this.#asked(...question),
      propose: (parts) => this.#propose(wire.decodeGroupCommand(joined(parts))),
      took: (sizeBytes) => ground.did('counts', sizeBytes),
      waitMicros: () => Number(this.#rules.isPaced),
    });
  }

  finish(): void {
    for (let left = 2000; left > 0 && !this.#isOver; left--) {
      this.#advance();
      this.#answer(false);
      this.#commit();
      this.#pass(this.#ground.oneOf(100, 150, 400));
    }
    this.#ground.expect(this.#isOver && this.#move.hasBegun, 'the move comes to its end');
  }

  get #isOver(): boolean {
    return this.#slot.state.value === 'serving';
  }

  #pass(millis: number): void {
    this.#rules.now += millis * MILLI;
    this.#rules.isPaced = this.#ground.oneIn(5);
  }

  #advance(): void {
    if (this.#isOver) return;
    this.#move.advance(this.#rules.now);
    this.#rules.advanced();
    this.#ground.settle();
  }

  #asked(...[kind, bytes, done]: Parameters<MoveHost['ask']>): void {
    const it = kind === 'read' ? wire.decodeGroupQuery(bytes) : wire.decodeGroupCommand(bytes);
    this.#ground.same('number' in it && { shard: it.shard, number: it.number }, OF, 'the move');
    this.#waiting.push(done);
    if (it.type === 'pull') {
      const { copy, at, isContent } = it.wanted;
      this.#ground.did('asks', isContent ? (copy === 0 ? 'begin' : 'content') : 'rest', copy, at);
    } else if (it.type === 'freeze') this.#ground.did('asks freeze', it.next.copy, it.next.at);
    else this.#ground.did('asks', it.type, 0, 0);
  }

  #propose(command: wire.GroupCommand): void {
    if (command.type === 'chunk') {
      const { copy, at, kind, bytes } = command.chunk;
      this.#ground.did('proposes', copy, at, kind, bytes.length, bytes[0]);
      this.#proposed.push({ type: 'chunkCame', number: command.number, copy, at, kind });
    } else this.#ground.did('proposes', command.type);
    if (command.type === 'sourceDeleted') this.#proposed.push(command);
  }

  #commit(): void {
    const event = this.#proposed.shift();
    if (event !== undefined) [this.#slot.state] = stepShard(this.#slot.state, event);
  }

  #answer(isInVain: boolean): void {
    const { open } = this.#rules;
    if (open.length === 0) return;
    const at = this.#ground.oneIn(2) ? open.length - 1 : this.#ground.random.below(open.length);
    const question = open.splice(at, 1)[0] as Question;
    const answer = isInVain ? this.#ground.oneOf(undefined, 'notYet') : this.#source(question);
    const bytes =
      typeof answer === 'object'
        ? wire.encodePulled(answer)
        : answer && wire.encodeStepResult(answer);
    this.#waiting.splice(at, 1)[0]?.(bytes);
    bytes?.fill(0xff, 0, 100);
    this.#rules.answered(question, answer);
    this.#ground.settle();
  }

  #source({ type, copy, at }: Question): wire.Chunk | wire.StepResult {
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
