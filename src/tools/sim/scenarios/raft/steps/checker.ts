/**
 * Checks each step of a node in isolation, so that a wrong decision is detected when it is made and
 * not only when it causes harm. Each file in this folder covers one topic and names its invariants.
 */
import type { Observation } from '../../../../../../actors/actor.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import { type RaftSnapshot, roleOf } from '../../../../../../machines/raft/invariants.js';
import type { RaftEvent, RaftMessage } from '../../../../../../machines/raft/messages.js';
import {
  checkAdmitted,
  checkAwaited,
  checkCall,
  checkChange,
  checkJoint,
  checkOutcome,
  checkPromised,
  checkRefused,
  checkTransfer,
} from './admin-commands.js';
import { checkBusy, checkMarks } from './bounds.js';
import {
  checkBallot,
  checkCampaign,
  checkContact,
  checkCount,
  checkPreVote,
  checkVote,
} from './elections.js';
import { checkAppend, checkInstall } from './following.js';
import { checkAnswered, checkCommit, checkElected, checkOffice } from './leading.js';
import { Memory } from './memory.js';
import { Outbox } from './outbox.js';
import { checkPieces } from './pieces.js';
import { checkLease, checkOwed, checkReads, checkRound } from './reading.js';
import { checkDeadline, checkRequest, checkStatus } from './requests.js';
import { checkRace, checkReserve, checkStart, checkWaitedFor } from './reserve.js';
import { checkBeat, checkFarewell, checkKept, checkReplicate, checkWaiting } from './sending.js';
import { checkGrowth, checkTail } from './sizes.js';
import { afterWaking, beforeSleeping, checkAsleep, checkWaking } from './sleeping.js';
import { type CheckedStep, configurationOf } from './step.js';
import { checkTerms } from './terms.js';
import { checkNeeded } from './thrift.js';
import { checkBoot, checkDelay, checkFirstTimer, checkPatience, checkTimers } from './timers.js';
import {
  checkApplied,
  checkDurable,
  checkForgotten,
  checkTaken,
  checkWrites,
  type Disk,
} from './writing.js';

export class StepChecker {
  readonly #view: Disk;
  #memory: Memory | undefined;
  #outbox = new Outbox();
  readonly #beginsTogether: boolean;

  /** `beginsTogether`: see `RaftSpawnInput`. */
  constructor(view: Disk, beginsTogether: boolean) {
    this.#view = view;
    this.#beginsTogether = beginsTogether;
  }

  /** What is wrong with a step, with the invariant's number, or undefined. */
  judge({ now, before, event, after, effects }: Observation): string | undefined {
    const is = (after as RaftSnapshot).context;
    const role = roleOf(after as RaftSnapshot);
    if (before === undefined || this.#memory === undefined) {
      const isAwaited = this.#memory !== undefined || !this.#beginsTogether;
      this.#memory = new Memory(is, now, isAwaited);
      this.#outbox = new Outbox();
      for (const it of effects) this.#memory.perform(it as RaftEffect, now);
      return checkBoot(is, now, this.#memory) ?? (isAwaited ? undefined : checkFirstTimer(is, now));
    }
    const was = (before as RaftSnapshot).context;
    const step: CheckedStep = {
      event: event as RaftEvent,
      now,
      was,
      wasRole: before === after ? role : roleOf(before as RaftSnapshot),
      is,
      role,
      effects: effects as readonly RaftEffect[],
    };
    const memory = this.#memory;
    if (!was.isAsleep && !is.isAsleep) return this.#check(step, after as RaftSnapshot, memory);
    const [woken, waking] = afterWaking(step, memory);
    const [awake, sleeping] = beforeSleeping(woken);
    for (const it of waking) this.#perform(it, now, memory);
    const wrong = checkWaking(step) ?? this.#check(awake, after as RaftSnapshot, memory);
    for (const it of sleeping) this.#perform(it, now, memory);
    return wrong ?? (is.isAsleep ? checkAsleep(step, memory) : undefined);
  }

  #perform(effect: RaftEffect, now: number, memory: Memory): void {
    memory.perform(effect, now);
    this.#outbox.expect(effect);
  }

  #check(step: CheckedStep, after: RaftSnapshot, memory: Memory): string | undefined {
    const { event, now } = step;
    memory.hear(step);
    const wrong = checkTerms(step) ?? checkEvent(step, memory) ?? checkRegions(step, after);
    if (wrong !== undefined) return wrong;
    // What does harm is told first.
    let waste: string | undefined;
    for (const it of step.effects) {
      waste ??= checkNeeded(step, it, memory) ?? checkSizes(step, it);
      this.#perform(it, now, memory);
      const wrongEffect = checkEffect(step, it, memory);
      if (wrongEffect !== undefined) return wrongEffect;
    }
    if (event.type === 'persisted') {
      const { upTo } = event;
      const isWrong = checkDurable(step, this.#view) ?? checkForgotten(step, upTo, memory);
      if (isWrong !== undefined) return isWrong;
    }
    const wrongEnd = checkAfter(step, memory);
    memory.lead(step);
    return wrongEnd ?? waste;
  }

  /** Whether that follower is offered that snapshot because it has long been silent. */
  isRenewed(to: string, lastIndex: number): boolean {
    return this.#memory?.renewed.get(to) === lastIndex;
  }

  /** A message leaves the node. */
  sent(to: string, message: RaftMessage): string | undefined {
    return this.#outbox.left(to, message);
  }
}

/** The chart stands where the context says (S28). */
function checkRegions({ was, is }: CheckedStep, { value }: RaftSnapshot): string | undefined {
  if (was === is) return undefined;
  const { role, membership, snapshot } = value as Readonly<Record<string, unknown>>;
  const { leader, incoming } = is;
  const isHandedOn = (role as { leader?: string }).leader === 'transferring';
  const asked = leader === null || leader.change === null ? 'settled' : 'catchingUp';
  const members = configurationOf(is).outgoing.length > 0 ? 'joint' : asked;
  const isRight =
    (role !== 'preCandidate' || is.options.preVote) &&
    membership === members &&
    snapshot === (incoming === null ? 'none' : 'receiving') &&
    isHandedOn === (leader !== null && leader.transfer !== null);
  return isRight ? undefined : `S28: its chart says ${JSON.stringify(value)}`;
}

/** What that event asks for. */
function checkEvent(step: CheckedStep, memory: Memory): string | undefined {
  const { event, was, is } = step;
  switch (event.type) {
    case 'appendEntries':
      return checkAppend(step, event);
    case 'installSnapshot':
      return checkInstall(step, event, memory);
    case 'requestVote':
      return checkVote(step, event, memory);
    case 'preVote':
      return checkPreVote(step, event, memory);
    case 'voteResult':
      return checkCount(step) ?? checkPatience(step);
    case 'preVoteResult':
      return checkCount(step) ?? checkPatience(step) ?? checkCampaign(step, memory);
    case 'electionTimer':
    case 'timeoutNow':
      return checkCampaign(step, memory);
    case 'persisted':
      return checkCount(step);
    case 'appendResult':
    case 'snapshotResult':
      if (event.term < was.currentTerm || is.leader === null) return undefined;
      return checkAnswered(step, event);
    case 'heartbeatTimer':
      if (was.leader === null) return undefined;
      return (
        checkOffice(step, memory) ??
        checkBeat(step) ??
        checkKept(step, memory) ??
        checkDeadline(step) ??
        checkStart(step)
      );
    case 'transferRequested':
    case 'changeRequested':
      return checkRequest(step, event);
    case 'statusRequested':
      return checkStatus(step);
    case 'snapshotTaken':
      return checkTaken(step, event.index);
    case 'propose':
    case 'readsRequested':
      return checkBusy(step);
    case 'reserveTimer':
      return was.leader === null ? undefined : checkReserve(step, memory);
    default:
      return undefined;
  }
}

function checkEffect(step: CheckedStep, effect: RaftEffect, memory: Memory): string | undefined {
  switch (effect.type) {
    case 'replicate':
      return checkReplicate(step, effect);
    case 'send':
      return checkSent(step, effect);
    case 'setTimer':
      return checkDelay(step, effect);
    case 'answerReads':
      return checkReads(step, effect, memory);
    case 'admit':
      return checkAdmitted(step, effect);
    case 'answerAdmin':
      return checkOutcome(step, effect, memory);
    case 'refuse':
      if (effect.request === 'read') for (const it of effect.waiters) memory.reads.delete(it);
      return checkRefused(step, effect);
    default:
      return undefined;
  }
}

/** A promise waits for the disk, and so does a new term. What promises nothing waits for none. */
function checkSent(
  step: CheckedStep,
  { to, message, after }: Extract<RaftEffect, { type: 'send' }>,
): string | undefined {
  const { type } = message;
  if (type !== 'timeoutNow' && type !== 'preVote') {
    if (after === 'durable') return undefined;
    const isPromise =
      (type === 'voteResult' && message.isGranted) || (type === 'snapshotResult' && message.isDone);
    const isEarly = isPromise || step.is.termToken !== null;
    return isEarly ? `S30: its ${type} does not wait for the disk` : undefined;
  }
  if (after !== 'now') return `S54: its ${type} waits for the disk`;
  return type === 'timeoutNow' ? checkCall(step, to) : undefined;
}

function checkSizes(step: CheckedStep, effect: RaftEffect): string | undefined {
  const { type } = effect;
  if (type === 'persistEntries') return checkGrowth(step, effect);
  return type === 'persistSnapshot' ? checkTail(step, effect) : undefined;
}

/** What must hold of any step. */
function checkAfter(step: CheckedStep, memory: Memory): string | undefined {
  const { was, is } = step;
  // A beat that nobody hears, an answer that brings nothing new: most steps write nothing.
  const isWritten = is.writtenToken !== was.writtenToken || is.log !== was.log;
  const isTold = is.currentTerm !== was.currentTerm || is.votedFor !== was.votedFor;
  const wrong =
    (isWritten || isTold ? checkWrites(step, memory) : undefined) ??
    (is.log === was.log ? undefined : checkMarks(step)) ??
    (is.commitIndex === was.commitIndex ? undefined : checkApplied(step)) ??
    checkPieces(step) ??
    checkBallot(step) ??
    checkContact(step, memory) ??
    (is.isAsleep ? undefined : checkTimers(step, memory)) ??
    checkPromised(step, memory);
  if (wrong !== undefined) return wrong;
  if (is.leader === null) {
    if (was.leader === null) return undefined;
    // It has committed its own removal.
    const isOut = is.currentTerm === was.currentTerm && is.commitIndex > was.commitIndex;
    return (
      (isOut ? (checkCommit(step) ?? checkFarewell(step)) : undefined) ?? checkOwed(step, memory)
    );
  }
  const isChanged = is.log.configurations !== was.log.configurations;
  return (
    (was.leader === null ? checkElected(step) : checkCommit(step)) ??
    checkWaiting(step, memory) ??
    checkRace(step, memory) ??
    checkWaitedFor(step) ??
    checkTransfer(step) ??
    checkOwed(step, memory) ??
    checkLease(step, memory) ??
    checkRound(step) ??
    (isChanged ? checkChange(step) : undefined) ??
    checkJoint(is) ??
    checkAwaited(is)
  );
}
