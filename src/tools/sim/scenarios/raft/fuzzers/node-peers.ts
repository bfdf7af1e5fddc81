/**
 * Generates any message that a Raft node's peers could legally send. They lead terms with logs that
 * contain the node's committed entries, start elections, and reply to any message that the node has
 * ever sent.
 */
import {
  afterJoint,
  type Configuration,
  isJoint,
  jointConfiguration,
  simpleConfiguration,
} from '../../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { PlacedConfiguration } from '../../../../../../machines/raft/log-metadata.js';
import type { RaftMessage } from '../../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Ground } from '../../fuzzer.js';
import { termOf } from '../steps/step.js';

export const SELF = 'a';
export const PEERS = ['b', 'c', 'd'] as const;
export const MEMBERS = simpleConfiguration({ voters: [SELF, 'b', 'c'], learners: [] });

const WANTED = [
  MEMBERS,
  { voters: [SELF, 'b'], learners: ['c'] },
  { voters: [SELF, 'c', 'd'], learners: [] },
  { voters: [SELF, ...PEERS], learners: [] },
  { voters: ['b', 'c'], learners: [SELF] },
];

/** Entries and pieces are views of this: a machine reads none. */
const BYTES = new Uint8Array(1 << 17);
const PIECE_BYTES = 10;
const PIECES = 3;
const LATEST = 8;

type Without<M> = M extends unknown ? Omit<M, 'now'> : never;
export type Said = Without<RaftMessage>;

/** A term that a peer leads. */
interface Reign {
  readonly from: string;
  readonly term: number;
  /** The terms of its log, by index. */
  readonly terms: number[];
  /** Its members: those of the node's snapshot, and those in its log behind that. */
  readonly members: PlacedConfiguration[];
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
  /** What each peer has acknowledged to the node as the leader. */
  readonly #matched = new Map<string, number>();

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  /** The node has taken a step. */
  saw(was: RaftContext, is: RaftContext, effects: readonly RaftEffect[]): void {
    if (is.leader !== null) this.#led.add(is.currentTerm);
    for (const [id, it] of is.leader?.progress ?? []) this.#matched.set(id, it.matchIndex);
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
    const configurations = reign.members.filter(([at]) => {
      return at > prevIndex && at <= prevIndex + sent.length;
    });
    return { type: 'appendEntries', from, term, ...place, ...entries, configurations };
  }

  /** Mostly the one that comes next. */
  piece(node: RaftContext): Said {
    const ground = this.#ground;
    const { from, term, terms, members, commitIndex, round } = this.#reignOver(node);
    const goesOn = (node.incoming?.lastIndex ?? 0) <= commitIndex && !ground.oneIn(6);
    const { lastIndex = commitIndex, nextOffset = 0 } = (goesOn && node.incoming) || {};
    const offset = ground.oneIn(4) ? PIECE_BYTES * ground.random.below(PIECES) : nextOffset;
    const configuration = membersAt(members, lastIndex);
    const snapshot = { lastIndex, lastTerm: terms[lastIndex] as number, configuration };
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
    const at = Math.max(0, this.#sent.length - 1 - back);
    const late = ground.oneIn(8) ? this.lateAnswer(isGood) : undefined;
    return late ?? this.#answerTo(this.#sent.splice(at, 1)[0], isGood);
  }

  /** To the oldest piece of a snapshot that has no answer. */
  lateAnswer(isGood: boolean): Said | undefined {
    const at = this.#sent.findIndex((it) => it.type === 'sendSnapshot');
    return at < 0 ? undefined : this.#answerTo(this.#sent.splice(at, 1)[0], isGood);
  }

  /** What the node wants to hear of all that it has sent to these of late, in order. */
  goodAnswers(from: readonly string[]): readonly (Said | undefined)[] {
    const isTheirs = (it: RaftEffect) => 'to' in it && from.includes(it.to);
    const latest = this.#sent.splice(-LATEST);
    this.#sent.push(...latest.filter((it) => !isTheirs(it)));
    return latest.filter(isTheirs).map((it) => this.#answerTo(it, true));
  }

  #answerTo(sent: RaftEffect | undefined, isGood: boolean): Said | undefined {
    const ground = this.#ground;
    if (sent?.type === 'replicate') return this.#appended(sent, isGood);
    if (sent?.type === 'sendSnapshot') {
      const { to: from, term, round, lastIndex, offset } = sent;
      const nextOffset = isGood ? offset + PIECE_BYTES : ground.oneOf(0, offset);
      const isDone = nextOffset >= PIECES * PIECE_BYTES || ground.oneIn(3);
      const later = !isGood && ground.oneIn(2) && { term: term + 1, round: 0, isDone: false };
      return { type: 'snapshotResult', from, term, round, lastIndex, nextOffset, isDone, ...later };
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
    // It has an entry of an earlier term there, or its log parts from the node's further back.
    const isThere = ground.oneIn(3);
    const conflictIndex = isThere ? prevIndex : ground.random.below(prevIndex);
    const conflictTerm = isThere ? prevTerm - 1 : ground.near(prevTerm);
    const where = { rejectedIndex: prevIndex, conflictIndex, conflictTerm };
    // Who is in a later term confirms no round.
    const later = ground.oneIn(20) && { term: term + 1, round: 0 };
    // Peers lose no entries here: a rejection of what a peer has acknowledged is a delayed one.
    const matched = this.#matched.get(from) ?? 0;
    const delayed = (prevIndex <= matched || conflictIndex < matched) && { round: 0 };
    return { ...head, ...none, ...where, term, isSuccess, ...later, ...delayed };
  }

  /** The leader that the node is to follow; it has gone on since it last spoke. */
  #reignOver(node: RaftContext): Reign {
    const ground = this.#ground;
    let reign = this.#reign;
    const isOver = ground.oneIn(node.incoming === null ? 12 : 4);
    if (reign === undefined || reign.term < node.currentTerm || isOver) {
      reign = this.#nextReign(node);
      this.#reign = reign;
    }
    const { term, terms } = reign;
    terms.push(...ground.some(2, () => term));
    if (terms.at(-1) !== term) terms.push(term);
    this.#changeMembers(reign);
    if (ground.oneIn(3)) {
      reign.commitIndex = ground.random.uniform(reign.commitIndex, terms.length - 1);
    }
    reign.round += ground.oneOf(0, 1);
    return reign;
  }

  /** The last leader again, with all that it had; or one with a part of the node's log. */
  #nextReign({ currentTerm, commitIndex, log }: RaftContext): Reign {
    const ground = this.#ground;
    let term = Math.max(currentTerm, 1);
    while (this.#led.has(term)) term++;
    this.#led.add(term);
    const last = this.#reign;
    const mayWin = last !== undefined && last.terms[commitIndex] === this.#terms[commitIndex];
    if (mayWin && ground.oneIn(2)) return { ...last, term, round: 0 };
    const terms = this.#terms.slice(0, 1 + ground.random.uniform(commitIndex, log.lastIndex));
    const members = log.configurations.filter(([at]) => at < terms.length);
    return { from: ground.oneOf('b', 'c'), term, terms, members, commitIndex, round: 0 };
  }

  /** One change at a time. The node mostly keeps its vote. */
  #changeMembers({ term, terms, members, commitIndex }: Reign): void {
    const ground = this.#ground;
    if ((members.at(-1)?.[0] ?? 0) > commitIndex) return;
    const current = membersAt(members, commitIndex);
    if (!ground.oneIn(isJoint(current) ? 2 : 6)) return;
    const wanted = ground.oneOf(...WANTED);
    const next = isJoint(current) ? afterJoint(current) : jointConfiguration(current, wanted);
    members.push([terms.push(term) - 1, next]);
  }
}

/** A node that joins does not know those of the beginning. */
function membersAt(members: readonly PlacedConfiguration[], index: number): Configuration {
  return members.findLast(([at]) => at > 0 && at <= index)?.[1] ?? MEMBERS;
}
