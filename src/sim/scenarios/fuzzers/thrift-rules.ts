/**
 * Checks that a sharded client does not waste messages, flushes or memory. Results do not reveal
 * waste, so these checks inspect the client's queues and messages.
 */
import type { Group, GroupMessage } from '../../../../actors/shards/group-message.js';
import type { ShardQueue } from '../../../../actors/shards/shard-queue.js';
import { type Ground, sumOf } from './fuzzer.js';
import type { SentPart } from './shard-requests.js';

export class ThriftRules {
  readonly #ground: Ground;
  readonly #groups = new Set<Group>();
  readonly #queues = new Set<ShardQueue>();
  /** Whether reads, and writes, could leave for each group when the flush began. */
  readonly #mayLeave = new Map<Group, readonly [reads: boolean, writes: boolean]>();
  readonly #shards: number;
  /** It has seen the queues of all shards. */
  #isKnown = false;
  #wishes = 0;

  constructor(ground: Ground, shards: number) {
    this.#shards = shards;
    this.#ground = ground;
  }

  /** Each shard asks once for a flush; the controller once more, within one. */
  wished(): void {
    this.#ground.expect(++this.#wishes <= this.#shards + 2, 'nobody asks twice for a flush');
  }

  beginFlush(): void {
    this.#wishes = 0;
    this.#isKnown = this.#queues.size === this.#shards;
    for (const group of this.#groups) {
      const own = [...this.#queues].filter(({ gid, isResting }) => gid === group.gid && !isResting);
      const mayLeave = (isRead: boolean): boolean => {
        const counts = own.map((queue) => queue.countOf(isRead));
        return group.batchPolicyOf(isRead).mayLeave(sumOf(counts));
      };
      this.#mayLeave.set(group, [mayLeave(true), mayLeave(false)]);
    }
  }

  sent(message: GroupMessage, parts: readonly SentPart[]): void {
    const { group, isRead, count } = message;
    const mayLeave = this.#mayLeave.get(group)?.[isRead ? 0 : 1] !== false;
    this.#ground.expect(mayLeave || !this.#isKnown, 'it gathers while it should');
    this.#ground.same(count, sumOf(parts.map(({ ids }) => ids.length)), 'what a message counts');
    this.#groups.add(group);
    for (const { queue } of message.parts) this.#queues.add(queue);
  }

  answered({ parts }: GroupMessage): void {
    const isKept = parts.some(({ message }) => message !== undefined);
    this.#ground.expect(!isKept, 'no request keeps a message that was answered');
  }

  /** A request of that shard was given up, and had never been sent. */
  gaveUp(shard: number): void {
    const queue = [...this.#queues].find((it) => it.shard === shard);
    if (queue === undefined) return;
    const dead = queue.requests.filter(({ isOver, part }) => isOver && part === undefined);
    const size = queue.countOf(true) + queue.countOf(false);
    this.#ground.expect(2 * dead.length <= size, 'most of what it keeps is waited for');
  }

  check(): void {
    for (const queue of this.#queues) {
      const count = queue.countOf(true) + queue.countOf(false);
      this.#ground.same(queue.hasWork, count > 0, 'that a queue has work');
    }
  }
}
