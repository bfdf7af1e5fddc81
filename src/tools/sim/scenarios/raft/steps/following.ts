/**
 * Checks how a follower handles its leader's messages (thesis §3.5, §3.6.2, §7).
 *
 * S36: its log matches the leader's up to the end of the message, and only conflicting entries are
 * replaced. It commits the verified entries that the leader has committed. It acknowledges all
 * verified entries, or reports where the logs may still agree.
 *
 * S41: it stores the chunks of a single snapshot in order, from first to last.
 */
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { Memory } from './memory.js';
import { type CheckedStep, isPrompt, lastAgreeable, saidTo, termOf } from './step.js';

type Append = Extract<RaftEvent, { type: 'appendEntries' }>;
type Install = Extract<RaftEvent, { type: 'installSnapshot' }>;

export function checkAppend(step: CheckedStep, event: Append): string | undefined {
  const { was, is } = step;
  const { from, term, prevIndex, prevTerm, count } = event;
  if (term < was.currentTerm) return checkRefusal(step, event);
  if (is.leaderId !== from) return `S36: ${from} leads, it follows ${is.leaderId}`;
  // What is committed needs no comparing: every leader has it.
  const isOld = prevIndex < was.commitIndex;
  if (!isOld && termOf(was.log, prevIndex) !== prevTerm) {
    if (is.log !== was.log || is.commitIndex !== was.commitIndex) {
      return `S36: it took entries behind ${prevIndex} of term ${prevTerm}, which it has not`;
    }
    return checkRefusal(step, event);
  }
  const verified = isOld ? was.commitIndex : prevIndex + count;
  const commitIndex = isOld ? 0 : Math.min(event.commitIndex, verified);
  if (is.commitIndex !== Math.max(was.commitIndex, commitIndex)) {
    const told = `${from} has committed ${event.commitIndex}, ${verified} is verified`;
    return `S36: it committed ${is.commitIndex}: ${told}`;
  }
  if (isOld && is.log !== was.log)
    return 'S36: entries from before what is committed changed its log';
  const wrong = isOld ? undefined : checkLog(step, event);
  return wrong ?? checkAnswer(step, event, verified);
}

/** Entries that are there already stay where they are. */
function checkLog({ was, is, effects }: CheckedStep, event: Append): string | undefined {
  const { prevIndex, count, runs } = event;
  let end = prevIndex;
  let first: number | undefined;
  for (const { 0: term, 1: length } of runs) {
    const from = end + 1;
    end += length;
    if (termOf(is.log, from) !== term || termOf(is.log, end) !== term) {
      return `S36: it was sent ${from} … ${end} of term ${term}, and has something else`;
    }
    for (let at = from; first === undefined && at <= end; at++) {
      if (termOf(was.log, at) !== term) first = at;
    }
  }
  if (first === undefined) {
    return is.log === was.log ? undefined : 'S36: entries that it had changed its log';
  }
  const own = is.log.configurations;
  if (!isPlaced(own, was.log.configurations, event.configurations, first)) {
    return `S17: it replaced ${first} …, and has members at [${own.map(([index]) => index)}]`;
  }
  const write = effects.find((it) => it.type === 'persistEntries');
  if (write?.first === first && is.log.lastIndex === prevIndex + count) return undefined;
  const wrote = `it wrote ${write?.first} … ${is.log.lastIndex}`;
  return `S36: of ${prevIndex + 1} … ${end} it had all before ${first}, and ${wrote}`;
}

type Placed = Append['configurations'];

/** Whether the members stand where they stood before `first`, and from there on as was sent. */
function isPlaced(own: Placed, before: Placed, sent: Placed, first: number): boolean {
  let at = 0;
  for (const { 0: index } of before) if (index < first && own[at++]?.[0] !== index) return false;
  for (const { 0: index } of sent) if (index >= first && own[at++]?.[0] !== index) return false;
  return at === own.length;
}

/**
 * All that is verified is acknowledged, once it is on disk. Where that takes long, what is there
 * already is acknowledged at once; a heartbeat has no other answer then.
 */
function checkAnswer(step: CheckedStep, event: Append, verified: number): string | undefined {
  const { is, effects } = step;
  if (!isPrompt(step, event.from)) return 'S36: its answer waits for the disk, or does not';
  let count = 0;
  let isWhole = false;
  let isTrue = true;
  for (const it of effects) {
    if (it.type !== 'send' || it.message.type !== 'appendResult' || it.to !== event.from) continue;
    const { isSuccess, matchIndex, round, term } = it.message;
    const has = it.after === 'now' ? Math.min(verified, is.durableIndex) : verified;
    if (isWhole || !isSuccess || matchIndex !== has) isTrue = false;
    if (round !== event.round || term !== is.currentTerm) isTrue = false;
    isWhole = matchIndex === verified || event.count === 0;
    count++;
  }
  if (isWhole && isTrue && count <= 2) return undefined;
  const answers = saidTo(effects, event.from, 'appendResult');
  return `S36: ${verified} is verified, the answer is ${JSON.stringify(answers)}`;
}

/** It says where to look next, and the leader of a term that is over learns that it is. */
function checkRefusal(step: CheckedStep, event: Append): string | undefined {
  const { is, effects } = step;
  const { from, term, prevIndex, prevTerm } = event;
  const [answer, ...more] = saidTo(effects, from, 'appendResult');
  const conflictIndex = lastAgreeable(is.log, prevIndex, prevTerm);
  const isRight =
    answer?.isSuccess === false &&
    more.length === 0 &&
    isPrompt(step, from) &&
    answer.term === is.currentTerm &&
    answer.round === (term === is.currentTerm ? event.round : 0) &&
    answer.rejectedIndex === prevIndex &&
    answer.conflictIndex === conflictIndex &&
    answer.conflictTerm === (termOf(is.log, conflictIndex) ?? 0);
  if (isRight) return undefined;
  const place = `${prevIndex} of term ${prevTerm}, they may agree at ${conflictIndex}`;
  return `S36: refused behind ${place}: ${JSON.stringify(answer)}`;
}

export function checkInstall(
  step: CheckedStep,
  event: Install,
  memory: Memory,
): string | undefined {
  const { was, is, effects } = step;
  const { from, term, lastIndex, lastTerm, offset, bytes, isLast } = event;
  const [answer, ...more] = saidTo(effects, from, 'snapshotResult');
  if (answer === undefined || more.length > 0 || answer.lastIndex !== lastIndex) {
    return `S41: ${from} sent a piece of ${lastIndex}, and gets ${JSON.stringify(answer)}`;
  }
  if (
    answer.term !== is.currentTerm ||
    answer.round !== (term === is.currentTerm ? event.round : 0)
  ) {
    return `S41: the answer is of term ${answer.term}, round ${answer.round}`;
  }
  if (term < was.currentTerm) return answer.isDone ? 'S41: a snapshot of old is done' : undefined;
  const isNeeded = lastIndex > was.commitIndex;
  const kept = memory.pieces;
  const isSame = kept?.from === from && kept.term === term && kept.lastIndex === lastIndex;
  const has = isSame ? kept.sizeBytes : 0;
  const isNext = isNeeded && offset === has;
  const stored = effects.find((it) => it.type === 'storeChunk');
  if ((stored !== undefined) !== isNext || (isNext && stored?.offset !== offset)) {
    return `S41: with ${has} bytes of ${lastIndex} it got those from ${offset} on`;
  }
  const isWhole = isNext && isLast;
  const size = isNext ? has + bytes.byteLength : has;
  memory.pieces = isNeeded && !isWhole ? { from, term, lastIndex, sizeBytes: size } : undefined;
  const isDone = isWhole || !isNeeded;
  if (!isDone && (is.incoming?.lastIndex !== lastIndex || is.incoming.term !== term)) {
    return `S41: ${lastIndex} is on its way, and it waits for ${JSON.stringify(is.incoming)}`;
  }
  if (answer.isDone !== isDone || (isNeeded && answer.nextOffset !== size)) {
    return `S41: it has ${size} bytes of ${lastIndex}, and says ${JSON.stringify(answer)}`;
  }
  if (!isWhole) return is.log === was.log ? undefined : 'S41: a piece has changed the log';
  const isInstalled =
    is.commitIndex === lastIndex &&
    is.log.snapshot.index === lastIndex &&
    is.log.snapshot.term === lastTerm;
  return isInstalled
    ? checkRest(step, event)
    : `S41: ${lastIndex} has arrived, and is not installed`;
}

/** Entries behind the snapshot stay if the log agrees with it, and go if not (thesis §5.3). */
function checkRest(
  { was, is, effects }: CheckedStep,
  { lastIndex, lastTerm }: Install,
): string | undefined {
  const stays = termOf(was.log, lastIndex) === lastTerm;
  if (effects.some((it) => it.type === 'persistSnapshot' && it.isReset === stays)) {
    return `S41: its disk is to ${stays ? 'keep' : 'drop'} what is behind ${lastIndex}`;
  }
  const end = stays ? was.log.lastIndex : lastIndex;
  if (is.log.lastIndex === end) return undefined;
  return `S41: behind the snapshot at ${lastIndex} the log ends at ${is.log.lastIndex}, not ${end}`;
}
