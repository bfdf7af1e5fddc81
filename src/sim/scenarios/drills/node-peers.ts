/**
 * What the peers of a Raft node may say to it: all that some history of theirs allows. They lead
 * terms with logs that have what the node has committed, stand for office, and answer whatever the
 * node has ever sent.
 */
import { simpleConfiguration } from '../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../machines/raft/effects.js';
import type { RaftMessage } from '../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import { termOf } from '../raft/steps/step.js';
import type { Ground } from './drill.js';

export const SELF = 'a';
export const PEERS = ['b', 'c', 'd'] as const;
export const MEMBERS = simpleConfiguration({ voters: [SELF, 'b', 'c'], learners: [] });

/** Entries and pieces are views of this: a machine reads none. */
const BYTES = new Uint8Array(1 << 17);
const PIECE_BYTES = 10;
const PIECES = 3;

type Without<M> = M extends unknown ? Omit<M, 'now'> : never;
export type Said = Without<RaftMessage>;

/** A term that a peer leads. */
interface Reign {
  readonly from: string;
  readonly term: number;
  /** The terms of its log, by index. */
  readonly terms: number[];
  commitIndex: number;
  round: number;
}

export function someBytes(count: number): Uint8Array {
  return BYTES.subarray(0, count);
}

export class Peers {
  readonly #ground: Ground;
  /** The terms of the node's log by index, also of what it has compacted. */
  #terms = [0];
  #reign: Reign | undefined;
  /** Terms that have had a leader. */
  readonly #led = new Set<number>();
  readonly #sent: RaftEffect[] = [];

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  /** The node has taken a step. */
  saw(was: RaftContext, is: RaftContext, effects: readonly RaftEffect[]): void {
    if (is.leader !== null) this.#led.add(is.currentTerm);
    for (const it of effects) {
      if (it.type === 'restore') this.#terms = [...(this.#reign as Reign).terms];
      const asks = it.type === 'send' && 'lastTerm' in it.message;
      if (asks || it.type === 'replicate' || it.type === 'sendSnapshot') this.#sent.push(it);
    }
    const { log } = is;
    if (log === was.log) return;
    this.#terms.length = log.lastIndex + 1;
    for (let at = Math.max(log.firstIndex, was.commitIndex); at <= log.lastIndex; at++) {
      this.#terms[at] = termOf(log, at) as number;
    }
  }

  /** Entries, or a heartbeat. */
  append(node: RaftContext): Said {
    const ground = this.#ground;
    const reign = this.#reignOver(node);
    const { from, term, terms, commitIndex, round } = reign;
    const near = ground.oneOf(node.log.lastIndex, node.log.lastIndex, node.commitIndex, 99);
    const prevIndex = Math.max(0, Math.min(ground.near(near), terms.length - 1));
    const sent = terms.slice(prevIndex + 1, prevIndex + 1 + ground.oneOf(0, 1, 2, 9));
    const runs = [...new Set(sent)].map((it) => [it, sent.filter((t) => t === it).length] as const);
    const place = { prevIndex, prevTerm: terms[prevIndex] as number, commitIndex, round };
    const entries = { runs, count: sent.length, entries: someBytes(40 * sent.length) };
    return { type: 'appendEntries', from, term, ...place, ...entries, configurations: [] };
  }

  /** Mostly the one that comes next. */
  piece(node: RaftContext): Said {
    const ground = this.#ground;
    const { from, term, terms, commitIndex, round } = this.#reignOver(node);
    const goesOn = node.incoming !== null && node.incoming.lastIndex <= commitIndex;
    const { lastIndex = commitIndex, nextOffset = 0 } = (goesOn && node.incoming) || {};
    const offset = ground.oneIn(4) ? PIECE_BYTES * ground.random.below(PIECES) : nextOffset;
    const snapshot = { lastIndex, lastTerm: terms[lastIndex] as number, configuration: MEMBERS };
    const isLast = offset === PIECE_BYTES * (PIECES - 1);
    const bytes = someBytes(PIECE_BYTES);
    return { type: 'installSnapshot', from, term, round, ...snapshot, offset, bytes, isLast };
  }

  /** Somebody asks for its vote, or calls it to campaign. */
  request({ currentTerm, log }: RaftContext): Said {
    const ground = this.#ground;
    const type = ground.oneOf('preVote', 'requestVote', 'requestVote', 'timeoutNow');
    const reign = this.#reign;
    if (type === 'timeoutNow' && reign) return { type, from: reign.from, term: reign.term };
    return {
      type: type === 'preVote' ? type : 'requestVote',
      from: ground.oneOf(...PEERS),
      term: Math.max(1, currentTerm + ground.oneOf(-1, 0, 1, 1)),
      lastIndex: Math.max(0, log.lastIndex + ground.oneOf(-1, 0, 1)),
      lastTerm: Math.max(0, ground.near(this.#terms.at(-1) as number)),
      isTransfer: type !== 'preVote' && ground.oneIn(4),
    };
  }

  /** To something that the node has sent, mostly of late. `isGood`: it is what the node wants. */
  answer(isGood: boolean): Said | undefined {
    const ground = this.#ground;
    const back = ground.random.below(ground.oneOf(2, 4, 4, 30));
    const piece = ground.oneIn(8) ? this.#sent.findIndex((it) => it.type === 'sendSnapshot') : -1;
    const at = piece < 0 ? Math.max(0, this.#sent.length - 1 - back) : piece;
    const [sent] = this.#sent.splice(at, 1);
    if (sent?.type === 'replicate') return this.#appended(sent, isGood);
    if (sent?.type === 'sendSnapshot') {
      const { to: from, term, round, lastIndex, offset } = sent;
      const nextOffset = isGood ? offset + PIECE_BYTES : ground.oneOf(0, offset);
      const isDone = nextOffset >= PIECES * PIECE_BYTES || ground.oneIn(6);
      return { type: 'snapshotResult', from, term, round, lastIndex, nextOffset, isDone };
    }
    if (sent?.type !== 'send') return undefined;
    const { to: from, message } = sent;
    const isPreVote = message.type === 'preVote';
    const isGranted = isGood && !this.#led.has(message.term);
    const term = isGranted ? message.term : message.term - Number(isPreVote) + ground.oneOf(0, 1);
    const disk = ground.oneIn(8) && { syncMicros: ground.oneOf(50_000, 90_000) };
    return { type: isPreVote ? 'preVoteResult' : 'voteResult', from, term, isGranted, ...disk };
  }

  #appended(sent: Extract<RaftEffect, { type: 'replicate' }>, isSuccess: boolean): Said {
    const ground = this.#ground;
    const { to: from, term, round, prevIndex, prevTerm, last, commitIndex } = sent;
    const head = { type: 'appendResult', from, round } as const;
    const none = { matchIndex: 0, rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
    if (isSuccess || prevIndex === 0) {
      // Its disk lags, or it has committed more than it is sent.
      const matchIndex = ground.oneOf(last, last, last, prevIndex, Math.max(last, commitIndex));
      return { ...head, ...none, term, isSuccess: true, matchIndex };
    }
    const conflictIndex = ground.random.below(prevIndex);
    const where = { rejectedIndex: prevIndex, conflictIndex, conflictTerm: ground.near(prevTerm) };
    // Who is in a later term confirms no round.
    const later = ground.oneIn(20) && { term: term + 1, round: 0 };
    return { ...head, ...none, ...where, term, isSuccess, ...later };
  }

  /** The leader that the node is to follow; it has gone on since it last spoke. */
  #reignOver({ currentTerm, commitIndex, log }: RaftContext): Reign {
    const ground = this.#ground;
    let reign = this.#reign;
    if (reign === undefined || reign.term < currentTerm || ground.oneIn(12)) {
      let term = Math.max(currentTerm, 1);
      while (this.#led.has(term)) term++;
      this.#led.add(term);
      const terms = this.#terms.slice(0, 1 + ground.random.uniform(commitIndex, log.lastIndex));
      reign = { from: ground.oneOf('b', 'c'), term, terms, commitIndex, round: 0 };
      this.#reign = reign;
    }
    const { term, terms } = reign;
    terms.push(...ground.some(2, () => term));
    if (terms.at(-1) !== term) terms.push(term);
    if (ground.oneIn(3)) {
      reign.commitIndex = ground.random.uniform(reign.commitIndex, terms.length - 1);
    }
    reign.round += ground.oneOf(0, 1);
    return reign;
  }
}
