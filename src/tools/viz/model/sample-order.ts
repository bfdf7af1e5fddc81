/**
 * Orders state samples causally. Threads are sampled one after another, so a follower's sample can
 * be newer than its leader's and show a commit that the leader does not seem to have yet. A
 * follower learns of commits from its leader (Raft §5.3), so such a sample is held back until the
 * leader's next sample.
 */
import type { Address } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { type RaftNode, raftNodeOf } from './raft-node.js';

export type Sample = Extract<TraceEvent, { type: 'state' }>;

/** Maximum time to hold a sample. It exceeds the sampling interval unless the state is huge. */
const HOLD_MICROS_MAX = 1_000_000;

export class SampleOrder {
  readonly #shown = new Map<Address, RaftNode | undefined>();
  readonly #waiting = new Map<Address, Sample>();

  /** Adds a sample and returns the samples that can now be shown. */
  take(sample: Sample): readonly Sample[] {
    this.#waiting.delete(sample.actor);
    const due: Sample[] = [];
    // Process the new sample first, because it may be the leader's.
    for (const it of [sample, ...this.#waiting.values()]) {
      const node = raftNodeOf(it);
      if (sample.at < it.at + HOLD_MICROS_MAX && this.#isAhead(it.actor, node)) {
        this.#waiting.set(it.actor, it);
        continue;
      }
      this.#waiting.delete(it.actor);
      this.#shown.set(it.actor, node);
      due.push(it);
    }
    return due;
  }

  /** Discards the samples of an actor that has exited. */
  forget(actor: Address): void {
    this.#shown.delete(actor);
    this.#waiting.delete(actor);
  }

  /**
   * True if a follower's commit index is ahead of its leader's. Returns false if the node's role or
   * term has changed since its last shown sample.
   */
  #isAhead(actor: Address, node: RaftNode | undefined): boolean {
    const before = this.#shown.get(actor);
    if (node === undefined || before?.role !== 'follower' || before.term !== node.term)
      return false;
    const leader = this.#shown.get(node.leaderId ?? '');
    const isOfIt = leader?.role === 'leader' && leader.term === node.term;
    return node.role === 'follower' && isOfIt && leader.commitIndex < node.commitIndex;
  }
}
