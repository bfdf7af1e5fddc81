/**
 * The checker's own record of a node's incarnation: when it last heard from its leader, which
 * timers it set, what its followers replied, and which reads are pending. Times use the node's
 * clock.
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { Index, Term } from '../../../../../../machines/raft/log-metadata.js';
import type { Micros } from '../../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { CheckedStep } from './step.js';

/** What a follower has answered in its leader's present term. */
export interface Heard {
  at: Micros;
  round: number;
}

/** A read that is owed an answer: what was committed, and the latest round, when it came. */
export interface OwedRead {
  readonly commitIndex: Index;
  readonly round: number;
}

/** The pieces of a snapshot that are kept. */
interface Pieces {
  readonly from: NodeId;
  readonly term: Term;
  readonly lastIndex: Index;
  readonly sizeBytes: number;
}

/** A snapshot that is being written: what lies behind it is in records from `needed` on. */
interface WrittenSnapshot {
  readonly index: Index;
  readonly token: number;
  readonly needed: number;
}

type Timer = Extract<RaftEffect, { type: 'setTimer' }>['timer'];

export class Memory {
  /** When a leader was heard; never: long ago. */
  heardAt: Micros = Number.NEGATIVE_INFINITY;
  /** When its present time-out began: the leader was heard, a vote given, or asked for. */
  waitsSince: Micros;
  /** The same, or when it last had a reason not to campaign. */
  patientSince: Micros;
  /** Whether a failure hint or another candidate may have shortened the current timeout. */
  mayCampaignEarly = false;
  /** The latest term whose leader a certain hint has reported dead. */
  #deadTerm: Term = 0;
  /** When a slow disk last made its time-outs longer. */
  #stretchedAt: Micros = Number.NEGATIVE_INFINITY;
  /** When each timer fires; undefined: it is not armed. */
  readonly timers: Record<Timer, Micros | undefined> = {
    election: undefined,
    heartbeat: undefined,
    reserve: undefined,
  };
  readonly followers = new Map<NodeId, Heard>();
  /** The latest snapshot that a silent follower was offered in the place of an older one. */
  readonly renewed = new Map<NodeId, Index>();
  readonly reads = new Map<unknown, OwedRead>();
  /** Whoever asked for a transfer, or a change of members, and has heard nothing yet. */
  readonly requests = new Set<unknown>();
  pieces: Pieces | undefined;
  /** The entries from `first` on are in records of this token and later ones; ascending. */
  readonly written: [first: Index, token: number][] = [];
  /** Those that are not on disk yet. */
  readonly snapshots: WrittenSnapshot[] = [];

  /** `isAwaited`: there may be a leader that an earlier life has heard. */
  constructor({ options }: RaftContext, now: Micros, isAwaited: boolean) {
    // An earlier life may have promised a lease.
    if (options.leaseReads && isAwaited) this.heardAt = now;
    this.waitsSince = isAwaited ? now : now - options.electionMinMicros;
    this.patientSince = now;
  }

  /** A time-out begins anew. */
  waitsFrom(now: Micros): void {
    this.waitsSince = now;
    this.patientSince = now;
    this.mayCampaignEarly = false;
  }

  isStretched({ slowDisk, votersSyncMicros }: RaftContext): boolean {
    if (slowDisk !== null || votersSyncMicros > 0) return true;
    return this.#stretchedAt >= this.waitsSince;
  }

  /** What an event says by itself, whatever the node makes of it. */
  hear(step: CheckedStep): void {
    const { event, now, was, wasRole } = step;
    this.#noteFailover(step);
    switch (event.type) {
      case 'appendEntries':
      case 'installSnapshot':
        if (event.term < was.currentTerm || event.term === this.#deadTerm) return;
        this.heardAt = now;
        this.waitsFrom(now);
        break;
      case 'appendResult':
      case 'snapshotResult': {
        const heard = this.followers.get(event.from);
        if (heard === undefined || event.term !== was.currentTerm) return;
        heard.at = now;
        if (event.round > heard.round) heard.round = event.round;
        break;
      }
      case 'readsRequested':
        if (wasRole !== 'leader') return;
        for (const waiter of event.waiters) {
          const { commitIndex, leader } = was;
          this.reads.set(waiter, { commitIndex, round: leader?.round ?? 0 });
        }
        break;
      case 'transferRequested':
      case 'changeRequested':
        this.requests.add(event.waiter);
        break;
      case 'persisted':
        if (was.slowDisk !== null) this.#stretchedAt = now;
        break;
      case 'electionTimer':
        this.timers.election = undefined;
        break;
      case 'heartbeatTimer':
        this.timers.heartbeat = undefined;
        break;
      case 'reserveTimer':
        this.timers.reserve = undefined;
        break;
      default:
    }
  }

  /** Records the events that end leader stickiness or allow an early campaign. */
  #noteFailover({ event, now, was, wasRole }: CheckedStep): void {
    const { options, leaderId, currentTerm } = was;
    const follows = wasRole === 'follower' && leaderId !== null;
    if (event.type === 'leaderDown') {
      if (!follows || !options.failureHints || event.term !== currentTerm) return;
      if (!event.isCertain && !(options.preVote && options.checkQuorum)) return;
      if (event.isCertain) this.#deadTerm = currentTerm;
      if (event.isCertain || !options.leaseReads) this.heardAt = Number.NEGATIVE_INFINITY;
      this.mayCampaignEarly = true;
    } else if (event.type === 'preVote') {
      this.mayCampaignEarly ||= options.staggeredElections;
    } else if (event.type === 'requestVote') {
      const isRival = wasRole === 'candidate' && event.term === currentTerm;
      if (!isRival || !options.staggeredElections) return;
      // The worse of two rivals restarts its timeout, and the better one shortens it.
      this.patientSince = now;
      this.mayCampaignEarly = true;
    } else if ('from' in event && event.term === currentTerm) {
      const isAnswer = event.type === 'preVoteResult' && !event.isGranted;
      if (currentTerm === this.#deadTerm) this.mayCampaignEarly = true;
      else if (isAnswer && follows && event.from === leaderId && was.contactAt === null) {
        this.heardAt = now;
        this.waitsFrom(now);
      }
    }
  }

  /** What a step asks for. */
  perform(effect: RaftEffect, now: Micros): void {
    const { type } = effect;
    if (type === 'setTimer') {
      this.timers[effect.timer] = now + Math.max(1, effect.delayMicros);
    } else if (type === 'cancelTimer') this.timers[effect.timer] = undefined;
    else if (type === 'dropChunks') this.pieces = undefined;
  }

  /** Who follows this leader now; somebody new counts as heard. */
  lead({ was, is, now }: CheckedStep): void {
    const { leader } = is;
    if (leader === null) {
      if (this.followers.size > 0) this.followers.clear();
      return;
    }
    const isSame = was.leader !== null && was.currentTerm === is.currentTerm;
    if (isSame && was.log.configurations === is.log.configurations) return;
    if (!isSame) this.followers.clear();
    for (const id of this.followers.keys()) {
      if (!leader.progress.some(([name]) => name === id)) this.followers.delete(id);
    }
    for (const [id] of leader.progress) {
      if (!this.followers.has(id)) this.followers.set(id, { at: now, round: 0 });
    }
  }
}
