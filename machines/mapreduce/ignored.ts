/**
 * The events that each state ignores, with the reason. Every other pair of state and event has a
 * transition. A test checks all pairs, so a new event cannot be overlooked.
 */
import type { Ignored } from '../chart.js';

const late = 'a stale event for an attempt that is no longer live';
const notDone = 'only a finished task can lose its output';
const given = 'the coordinator assigns only idle and running tasks';

export const ignoredByTask: Ignored = {
  idle: {
    attemptProgressed: late,
    attemptFinished: late,
    attemptFailed: late,
    attemptRevoked: late,
    deadlinePassed: 'no attempt is live',
    outputLost: notDone,
    inputChanged: 'the task has no result to discard',
  },
  running: { outputLost: notDone },
  done: {
    attemptAssigned: given,
    attemptProgressed: late,
    attemptFinished: 'a stale or duplicate report: the task already has a winner',
    attemptFailed: late,
    attemptRevoked: late,
    deadlinePassed: 'no attempt is live',
  },
};

const uncommitted = 'the client commits only in the commit phase';
const settled = 'the job has already ended';
const afterEnd = {
  outputCommitted: 'a retry after a lost reply',
  commitFailed: settled,
  jobCancelled: settled,
  workerLost: settled,
  sweepDue: 'the timer was cancelled',
};

export const ignoredByJob: Ignored = {
  'working.mapping': { outputCommitted: uncommitted, commitFailed: uncommitted },
  'working.reducing': { outputCommitted: uncommitted, commitFailed: uncommitted },
  ended: afterEnd,
};

const answered = 'a duplicate reply, or a reply to a request that timed out';
const noAttempt = 'a stale event for an abandoned attempt';
const notArmed = 'the timer is not set in this state';
const noCall = 'no request is in flight in this state';
const taskReplies = { taskGiven: answered, waitTold: answered, terminateTold: answered };
const attemptEvents = {
  attemptContinued: noAttempt,
  attemptCancelled: noAttempt,
  attemptFinished: noAttempt,
  attemptFailed: noAttempt,
  attemptProgress: noAttempt,
};

export const ignoredByMrWorker: Ignored = {
  configuring: {
    ...taskReplies,
    ...attemptEvents,
    askDue: notArmed,
    beatDue: notArmed,
  },
  'configuring.calling': { retryDue: notArmed },
  'configuring.pausing': { callUnanswered: noCall },
  asking: {
    ...attemptEvents,
    configReceived: answered,
    askDue: notArmed,
    beatDue: notArmed,
  },
  'asking.calling': { retryDue: notArmed },
  'asking.pausing': { callUnanswered: noCall },
  waiting: {
    ...taskReplies,
    ...attemptEvents,
    configReceived: answered,
    callUnanswered: noCall,
    retryDue: notArmed,
    beatDue: notArmed,
  },
  running: {
    ...taskReplies,
    configReceived: answered,
    retryDue: notArmed,
    askDue: notArmed,
  },
};
