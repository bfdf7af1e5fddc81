/**
 * S47: the coordinator interprets a call by its incarnation and sequence number. A stale or
 * superseded call changes nothing. Every other call gets a correct reply, immediately or when its
 * wait expires.
 */
import type { WorkerId } from '../../../../../machines/mapreduce/messages.js';
import { answerTo, attemptOf, counted, type EventOf, type JobStep, workerOf } from './step.js';

export function checkCalls(step: JobStep): string | undefined {
  const wrong = checkCall(step) ?? checkParked(step) ?? checkDismissed(step);
  return wrong && `S47: ${wrong}`;
}

function checkCall(step: JobStep): string | undefined {
  const { event, was, is } = step;
  const caller = workerOf(event);
  if (caller === undefined) return undefined;
  if (was.ended !== null) return checkAfterEnd(step);
  const { worker, incarnation } = caller;
  const isLost = event.type === 'workerLost';
  const isStale = isOver(step, caller);
  if (counted(step, 'staleCalls') !== Number(isStale && !isLost)) return 'stale calls miscounted';
  if (counted(step, 'lostWorkers') !== Number(!isStale && isLost)) return 'deaths miscounted';
  if (isStale) {
    const isSame = is.workers === was.workers && is.maps === was.maps && is.reduces === was.reduces;
    return isSame && step.effects.length === 0 ? undefined : `old news of ${worker} were heeded`;
  }
  const record = is.workers[worker];
  if (record?.incarnation !== incarnation || record.isGone !== isLost) {
    return `life ${incarnation} of ${worker} is on record as ${JSON.stringify(record)}`;
  }
  if (event.type === 'taskAsked') return checkAsked(step, event);
  if (event.type === 'progressReported') return checkBeat(step, event);
  const isOwed = event.type === 'configAsked' && answerTo(step, event.replyTo) === undefined;
  return isOwed ? `${worker} is not told the job` : undefined;
}

function isOver({ event, was }: JobStep, { worker, incarnation }: WorkerId): boolean {
  const known = was.workers[worker];
  if (known === undefined) return false;
  if (known.incarnation !== incarnation) return known.incarnation > incarnation;
  return known.isGone || (event.type === 'taskAsked' && event.call.sequence < known.sequence);
}

/** What is to be said of the attempt that a call reports: the same, however often it comes. */
function verdictOn({ was }: JobStep, { call }: EventOf<'taskAsked'>) {
  const known = was.workers[call.worker];
  const isRepeated = known?.incarnation === call.incarnation && known.sequence === call.sequence;
  if (isRepeated) return { isRepeated, verdict: known.verdict };
  if (call.previous === null) return { isRepeated, verdict: 'none' };
  const isLive = was.ended === null && attemptOf(was, call)?.id === call.previous.attempt;
  return { isRepeated, verdict: isLive ? 'accepted' : 'rejected' };
}

function checkAsked(step: JobStep, event: EventOf<'taskAsked'>): string | undefined {
  const { call, replyTo, now } = event;
  const { worker } = call;
  const { isRepeated, verdict } = verdictOn(step, event);
  const record = step.is.workers[worker];
  if (record?.sequence !== call.sequence || record.verdict !== verdict) {
    return `the report of ${worker} is ${record?.verdict}, not ${verdict}`;
  }
  const isCounted =
    counted(step, 'repeatedCalls') === Number(isRepeated) &&
    counted(step, 'rejectedReports') === Number(!isRepeated && verdict === 'rejected');
  if (!isCounted) return `the call of ${worker} is miscounted`;
  if (isRepeated && !isToldAgain(step, event)) return `${worker} is not told its attempt again`;
  const { parked } = record;
  if (answerTo(step, replyTo) !== undefined) return parked ? `${worker} waits on` : undefined;
  // Who asks again keeps its place in the line.
  const since = (isRepeated ? step.was.workers[worker]?.parked?.since : undefined) ?? now;
  const waits = parked?.replyTo === replyTo && parked.since === since && record.attempt === null;
  return waits ? undefined : `${worker} has no answer, and does not wait since ${since}`;
}

/** Whoever has missed its attempt gets the same one; a reduce only while all its input is there. */
function isToldAgain(step: JobStep, { call, replyTo }: EventOf<'taskAsked'>): boolean {
  const { maps, mapsDone } = step.was;
  const attempt = attemptOf(step.was, call);
  if (attempt === undefined) return true;
  const isMap = maps.some(({ context }) => context.live.includes(attempt));
  if (!isMap && mapsDone < maps.length) return true;
  const answer = answerTo(step, replyTo);
  const next = answer?.kind === 'nextTaskResult' ? answer.body.next : undefined;
  return next?.type === 'task' && next.assignment.id === attempt.id;
}

function checkBeat(
  step: JobStep,
  { call, replyTo }: EventOf<'progressReported'>,
): string | undefined {
  const isLive = step.was.ended === null && attemptOf(step.was, call)?.id === call.attempt;
  const answer = answerTo(step, replyTo);
  const verdict = answer?.kind === 'taskProgressResult' ? answer.body.verdict : 'nothing';
  return verdict === (isLive ? 'continue' : 'abort')
    ? undefined
    : `${call.attempt} is told ${verdict}`;
}

function checkAfterEnd(step: JobStep): string | undefined {
  const { event } = step;
  if (event.type === 'progressReported') return checkBeat(step, event);
  if (event.type !== 'taskAsked') return undefined;
  const answer = answerTo(step, event.replyTo);
  const isRight =
    answer?.kind === 'nextTaskResult' &&
    answer.body.next.type === 'terminate' &&
    answer.body.previous === verdictOn(step, event).verdict;
  return isRight
    ? undefined
    : `after the end ${event.call.worker} is told ${JSON.stringify(answer)}`;
}

/** The calls of the others wait until they are answered, and for no longer than their time. */
function checkParked(step: JobStep): string | undefined {
  const { event, was, is } = step;
  if (is.workers === was.workers && event.type !== 'sweepDue') return undefined;
  for (const [name, { parked }] of Object.entries(was.workers)) {
    if (parked === null || name === workerOf(event)?.worker) continue;
    const answer = answerTo(step, parked.replyTo);
    const next = answer?.kind === 'nextTaskResult' ? answer.body.next : undefined;
    const told = next?.type;
    if (next?.type === 'wait' && next.micros !== Math.trunc(is.timings.parkMicros / 10)) {
      return `${name} is to ask again after ${next.micros} µs`;
    }
    if ((told === undefined) !== (is.workers[name]?.parked === parked)) {
      return `the call of ${name} is forgotten, or kept behind its answer`;
    }
    const isDue = event.type === 'sweepDue' && event.now - parked.since >= is.timings.parkMicros;
    if (isDue ? told === undefined : told === 'wait') return `${name} waits too long or too little`;
  }
  return undefined;
}

function checkDismissed(step: JobStep): string | undefined {
  const { is, effects } = step;
  if (is.ended === null) return undefined;
  if (Object.values(is.workers).some(({ parked }) => parked)) return 'a call waits after the end';
  const { length } = effects.filter((it) => {
    return (
      it.type === 'reply' &&
      it.answer.kind === 'nextTaskResult' &&
      it.answer.body.next.type === 'terminate'
    );
  });
  return counted(step, 'terminations') === length ? undefined : 'dismissals miscounted';
}
