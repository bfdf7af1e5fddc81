/**
 * Fuzzes one shard move between two groups. Replies are reordered and lost, proposals are lost, the
 * source loses its copy, and clients may write faster than the move can copy.
 *
 * The move must keep to its window and its rate limit. It may freeze the shard only after the
 * snapshot is committed (J14), and delete it only after the whole shard is committed (J6). Once the
 * faults stop, it must finish, and the destination must have every write.
 */
import assert from 'node:assert/strict';
import { test } from 'tap';
import { encodeCommand } from '../../../actors/rsm/wire.js';
import * as wire from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { type MoveHost, ShardMove } from '../../../actors/shards/shard-move.js';
import type { ShardSlot } from '../../../actors/shards/shard-slot.js';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { namedCommand, RecordingMachine } from '../../actors/recording-machine.js';
import { checkSeeds, runRandomActions } from '../../seeds.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const MOVE = { shard: 0, number: 2 };
const GROUPS = [1, 2].map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));
/** A round of catch-up with a write of this size is too long for the move to freeze after it. */
const LARGE_WRITE_BYTES = 65 * 1024;

/** A group without replicas, in the configuration that moves the shard from group 1 to group 2. */
class SingleNodeGroup {
  readonly #machine: GroupMachine;
  readonly slot: ShardSlot;
  #index = 0;

  constructor(gid: number) {
    const create = () => new RecordingMachine();
    this.#machine = new GroupMachine({ gid, shards: 1, sessionTtlMicros: SECOND, create });
    this.slot = this.#machine.slots[MOVE.shard] as ShardSlot;
    for (const number of [1, 2]) {
      this.apply(wire.encodeConfigure({ number, owners: [number], groups: GROUPS }));
    }
  }

  apply(command: Uint8Array): Uint8Array {
    const index = ++this.#index;
    return this.#machine.apply(command, { index, timeMicros: index });
  }

  read(query: Uint8Array): Uint8Array | undefined {
    const index = this.#index;
    return this.#machine.read(query, { index, timeMicros: index, nowMicros: index });
  }
}

class MoveFuzzer {
  readonly #random: Prng;
  readonly #source = new SingleNodeGroup(1);
  readonly #destination = new SingleNodeGroup(2);
  readonly #move: ShardMove;
  readonly #windowChunks: number;
  /** Requests that the source has not answered, and proposals that have not been committed. */
  readonly #requests: Parameters<MoveHost['ask']>[] = [];
  readonly #proposals: Uint8Array[] = [];
  /** The copies whose whole snapshot is committed. */
  readonly #committedSnapshots = new Set<number>();
  readonly #writtenNames: string[] = [];
  /** Each request for a snapshot chunk, and each commit of a chunk. */
  readonly chunkSteps: string[] = [];
  #now = SECOND;
  #isPaced = false;

  constructor(random: Prng) {
    this.#random = random;
    this.#windowChunks = random.pick([1, 3, 5]);
    const limits = { retryMicros: SECOND, windowChunks: this.#windowChunks };
    this.#move = new ShardMove(MOVE, this.#destination.slot, limits, {
      now: () => this.#now,
      ask: (kind, bytes, done) => {
        this.#checkRequest(
          kind === 'read' ? wire.decodeGroupQuery(bytes) : wire.decodeGroupCommand(bytes),
        );
        this.#requests.push([kind, bytes, done]);
      },
      propose: (parts) => this.#proposals.push(new Uint8Array(Buffer.concat(parts))),
      took: () => {},
      waitMicros: () => Number(this.#isPaced),
    });
    for (let left = random.below(8); left > 0; left--) this.#write(0);
  }

  injectFaults(): void {
    const random = this.#random;
    runRandomActions(random, random.below(400), [
      [30, () => this.#advance()],
      [30, () => this.#answer()],
      [25, () => this.#commit()],
      [10, () => this.#wait(random.pick([25, 50, 50, 500, 1000]))],
      [4, () => this.#write(random.bernoulli(1, 10) ? LARGE_WRITE_BYTES : 0)],
      [1, () => this.#requests.shift()?.[2](undefined)],
      [1, () => this.#answer('the reply is lost')],
      [2, () => this.#proposals.shift()],
      [1, () => this.#source.slot.dropCopy()],
    ]);
  }

  /** Runs without faults. Clients keep writing `writeBytes` in each turn, until the freeze. */
  finish(writeBytes: number | undefined): void {
    for (let turns = 0; this.#destination.slot.state.value !== 'serving'; turns++) {
      assert.ok(turns < 1000, `the move stalls in '${this.#destination.slot.state.value}'`);
      if (writeBytes !== undefined) this.#write(writeBytes);
      this.#advance();
      while (this.#requests.length > 0) this.#answer();
      while (this.#proposals.length > 0) this.#commit();
      this.#wait(100);
    }
    const moved = this.#destination.slot.content?.machine as RecordingMachine;
    assert.deepEqual(moved.executedNames, this.#writtenNames);
    assert.equal(this.#source.slot.content, undefined, 'the source has deleted the shard');
  }

  /** Runs without faults. A reply takes longer than the retry timeout, and a commit does not. */
  finishSlowly(): void {
    for (let turn = 1; this.#destination.slot.state.value !== 'serving'; turn++) {
      assert.ok(turn < 1000, `the move stalls in '${this.#destination.slot.state.value}'`);
      this.#advance();
      while (turn % 8 === 0 && this.#requests.length > 0) this.#answer();
      if (turn % 2 === 0) this.#commit();
      this.#wait(300);
    }
  }

  #advance(): void {
    if (this.#destination.slot.state.value !== 'serving') this.#move.advance(this.#now);
  }

  #wait(millis: number): void {
    this.#now += millis * MILLI;
    this.#isPaced = this.#random.bernoulli(1, 5);
  }

  #write(sizeBytes: number): void {
    if (this.#source.slot.serving === undefined) return;
    const name = `w${this.#writtenNames.length}`;
    this.#source.apply(
      wire.encodeOperate(MOVE.shard, encodeCommand([namedCommand(name, sizeBytes)])),
    );
    this.#writtenNames.push(name);
  }

  /** The source executes a random one of the pending requests. */
  #answer(fault?: 'the reply is lost'): void {
    if (this.#requests.length === 0) return;
    const [request] = this.#requests.splice(this.#random.below(this.#requests.length), 1);
    const [kind, bytes, done] = request as Parameters<MoveHost['ask']>;
    const result = kind === 'read' ? this.#source.read(bytes) : this.#source.apply(bytes);
    const reply = fault === undefined ? result?.slice() : undefined;
    done(reply);
    // The host reuses the buffer of a reply.
    reply?.fill(0xff);
  }

  #commit(): void {
    const proposal = this.#proposals.shift();
    if (proposal === undefined) return;
    this.#destination.apply(proposal);
    const command = wire.decodeGroupCommand(proposal);
    if (command.type !== 'chunk') return;
    const { copy, at, kind } = command.chunk;
    this.chunkSteps.push(`commit ${at}`);
    if (kind === 'contentEnd' && this.#appliedChunks(copy) > at) this.#committedSnapshots.add(copy);
  }

  #appliedChunks(copy: number): number {
    const { context } = this.#destination.slot.state;
    return context.copy === copy ? context.chunks : 0;
  }

  #checkRequest(request: wire.GroupQuery | wire.GroupCommand): void {
    if (request.type === 'pull' && request.wanted.isContent && request.wanted.copy !== 0) {
      const { copy, at } = request.wanted;
      assert.ok(at < this.#appliedChunks(copy) + this.#windowChunks, 'a request is in the window');
      assert.ok(!this.#isPaced, 'the snapshot is fetched within the rate limit');
      this.chunkSteps.push(`request ${at}`);
      return;
    }
    // Otherwise a late reply about an abandoned copy could be taken for a reply about the next one.
    assert.equal(this.#requests.length, 0, `a ${request.type} waits for all earlier requests`);
    if (request.type === 'freeze') {
      assert.ok(this.#committedSnapshots.has(request.next.copy), 'the freeze follows the snapshot');
    } else if (request.type === 'delete') {
      assert.equal(this.#destination.slot.state.value, 'claiming', 'the delete follows the copy');
    }
  }
}

test('move: a move finishes with every write, despite lost proposals, replies and copies', (t) => {
  return checkSeeds(t, 200, (random) => {
    const fuzzer = new MoveFuzzer(random);
    fuzzer.injectFaults();
    fuzzer.finish(random.pick([undefined, 10]));
  });
});

test('move: a move finishes although clients write too much for a short round', async (t) => {
  t.doesNotThrow(() => new MoveFuzzer(stream(1, 'move')).finish(LARGE_WRITE_BYTES));
});

test('move: a slow move that makes progress requests and proposes no chunk twice', (t) => {
  return checkSeeds(t, 20, (random) => {
    const fuzzer = new MoveFuzzer(random);
    fuzzer.finishSlowly();
    assert.deepEqual(fuzzer.chunkSteps, [...new Set(fuzzer.chunkSteps)]);
  });
});
