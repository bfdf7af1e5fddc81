/**
 * Describes one step of a Raft node: its input, its changes of state and its replies. The text
 * reports what the node did, and never assumes what a correct node would have done.
 */
import type { RaftEffect } from '../../../../machines/raft/effects.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { configurationIndex, runsOf, termAt } from '../../../../machines/raft/log-metadata.js';
import type { EventOf, RaftEvent } from '../../../../machines/raft/messages.js';
import { leaseEnd } from '../../../../machines/raft/reads.js';
import { configurationOf } from '../../../../machines/raft/state.js';
import { shortestTimeout } from '../../../../machines/raft/timing.js';
import { millis } from '../choices.js';
import { type Description, described, type Facts, WEIGHT } from './diagram.js';
import type { Focus } from './focus.js';
import { entriesText, logText, membersText, paperRole, rangeText } from './raft-state.js';

export interface RaftStep {
  readonly before: RaftSnapshot;
  readonly event: RaftEvent;
  readonly after: RaftSnapshot;
  readonly effects: readonly RaftEffect[];
}

interface Circumstances {
  readonly focus: Focus;
  /** The violation happened in the same event, so even a routine step is described. */
  readonly isFinal: boolean;
  /** Describes the age of a late message. */
  readonly delay: string;
  /** When the leader began the heartbeat round that a reply echoes. */
  readonly roundSentAt: number | undefined;
}

const { routine, minor, normal, major } = WEIGHT;

const INPUTS: {
  readonly [T in RaftEvent['type']]: (event: EventOf<T>, circumstances: Circumstances) => string;
} = {
  preVote: (e) => `gets PreVote(term ${e.term}, last ${e.lastIndex}@${e.lastTerm})`,
  requestVote: (e) => `gets RequestVote(term ${e.term}, last ${e.lastIndex}@${e.lastTerm})`,
  preVoteResult: (e) => `is ${e.isGranted ? 'granted' : 'denied'} a pre-vote (term ${e.term})`,
  voteResult: (e) => `is ${e.isGranted ? 'granted' : 'denied'} ${e.from}'s vote (term ${e.term})`,
  appendEntries: (e) => {
    const entries = `prev ${e.prevIndex}@${e.prevTerm}, [${entriesText(e.prevIndex + 1, e.runs)}]`;
    return `gets Append(term ${e.term}, ${entries}, commit ${e.commitIndex})`;
  },
  appendResult: (e, { focus, roundSentAt }) => {
    const sent = roundSentAt === undefined ? '' : ` first sent at ${millis(roundSentAt)}`;
    const reply = e.isSuccess ? `ack of ${e.matchIndex}` : `rejection of prev ${e.rejectedIndex}`;
    const round = focus.heartbeats ? `, round ${e.round}${sent}` : '';
    return `gets ${e.from}'s ${reply} (term ${e.term}${round})`;
  },
  installSnapshot: (e) => {
    const end = e.isLast ? `, done, config ${membersText(e.configuration)}` : '';
    const last = `${e.lastIndex}@${e.lastTerm}`;
    return `gets InstallSnapshot(term ${e.term}, ${last}, offset ${e.offset}${end})`;
  },
  snapshotResult: (e) => {
    const part = e.isDone ? 'all' : `${e.nextOffset} bytes`;
    return `learns that ${e.from} has ${part} of snapshot ${e.lastIndex}`;
  },
  timeoutNow: (e) => `gets ${e.from}'s request to take over (term ${e.term})`,
  sleep: () => 'learns that the group is idle',
  propose: (e) => (e.count === 1 ? 'gets a command' : `gets ${e.count} commands`),
  readsRequested: () => 'gets a read',
  transferRequested: (e) => `is asked to transfer leadership to ${e.target}`,
  changeRequested: (e) => `is asked to change the config to ${membersText(e.membership)}`,
  statusRequested: () => 'is asked for its status',
  snapshotTaken: (e) => `has a snapshot of the state after entry ${e.index}`,
  leaderDown: (e) => `gets a hint that the leader of term ${e.term} is down`,
  wake: (e) => `is notified that ${e.node} may have failed`,
  votersSurveyed: (e) => `learns that the voters' logs reach ${e.lastIndex}@${e.lastTerm}`,
  electionTimer: () => 'times out',
  heartbeatTimer: () => 'reaches its heartbeat interval',
  reserveTimer: () => 'updates its deferred followers',
  silenceTimer: () => 'checks whether its leader is silent',
  persisted: () => 'finishes a disk sync',
};

/** Returns undefined for a step that does not help to explain the violation. */
export function describeRaftStep(
  step: RaftStep,
  circumstances: Circumstances,
): Description | undefined {
  const { focus, isFinal, delay } = circumstances;
  const { event, effects } = step;
  const facts = [
    ...electionFacts(step),
    ...logFacts(step, focus),
    ...leaderFacts(step, focus),
    ...timerFacts(step),
    ...effects.flatMap((effect) => [...effectFacts(effect, step)]),
  ];
  if (facts.length === 0 && event.type.endsWith('Timer')) return undefined;
  const isRequest = ['preVote', 'requestVote'].includes(event.type);
  if (isRequest && !effects.some(({ type }) => type === 'send')) {
    facts.push([minor, 'does not reply']);
  }
  const describe = INPUTS[event.type] as (event: RaftEvent, it: Circumstances) => string;
  const { text, weight } = described(describe(event, circumstances) + delay, facts);
  const isCause = isFinal && (focus.replication || focus.syncs || event.type !== 'persisted');
  if (!isCause && weight < weightNeeded(step, focus)) return undefined;
  return { text, weight: Math.max(delay === '' ? routine : minor, weight) };
}

/** The weight that a consequence of the step must have for the story to show it. */
function weightNeeded(step: RaftStep, focus: Focus): number {
  if (!focus.replication) {
    const isRead = step.effects.some(({ type }) => type === 'answerReads');
    return isRead && focus.heartbeats ? normal : major;
  }
  if (step.event.type === 'persisted') return focus.syncs ? routine : normal;
  return isHeartbeat(step) && !focus.heartbeats ? normal : routine;
}

/** Whether the step sends, accepts or acknowledges an Append of this term without new entries. */
function isHeartbeat({ before, event, after, effects }: RaftStep): boolean {
  if (event.type === 'heartbeatTimer') return true;
  if (!('from' in event) || event.term !== before.context.currentTerm) return false;
  if (event.type === 'appendResult') {
    const matchOf = ({ context }: RaftSnapshot) => {
      return context.leader?.progress.find(([id]) => id === event.from)?.[1].matchIndex;
    };
    const match = matchOf(before);
    return event.isSuccess && event.matchIndex <= (match ?? Infinity) && matchOf(after) === match;
  }
  const isRejected = effects.some((it) => {
    return it.type === 'send' && it.message.type === 'appendResult' && !it.message.isSuccess;
  });
  return event.type === 'appendEntries' && event.runs.length === 0 && !isRejected;
}

function* electionFacts({ before, event, after, effects }: RaftStep): Facts {
  const [was, now, role] = [before.context, after.context, paperRole(after)];
  const isNewTerm = now.currentTerm !== was.currentTerm;
  if (role === 'candidate' && isNewTerm) yield [normal, 'starts an election'];
  else if (isNewTerm) yield [normal, `enters term ${now.currentTerm}`];
  else if ('isGranted' in event && !event.isGranted && event.term > now.currentTerm) {
    yield [normal, `stays in term ${now.currentTerm}`];
  }
  if (role === 'leader' && paperRole(before) !== role) {
    const votes = [...was.votes, event.type === 'voteResult' ? event.from : now.id];
    yield [major + 1, `becomes leader with votes {${votes}}`];
  } else if (role === 'candidate' && !isNewTerm && now.votes.length > was.votes.length) {
    yield [minor, `has votes {${now.votes}}`];
  }
  if (role !== 'leader' && paperRole(before) === 'leader') yield [major, 'steps down'];
  if (!isNewTerm && was.votedFor !== null && now.votedFor !== was.votedFor) {
    yield [major, `changes votedFor from ${was.votedFor} to ${now.votedFor ?? 'none'}`];
  }
  if (now.votedFor !== null && (isNewTerm || now.votedFor !== was.votedFor)) {
    const writes = effects.filter((it) => it.type === 'persistHardState');
    const records = writes.map((it) => `(term ${it.currentTerm}, vote ${it.votedFor ?? 'none'})`);
    yield [normal, `writes ${records.join(' and ') || 'nothing'}`];
  }
}

function* timerFacts({
  before: { context: was },
  after: { context: now },
  event,
  effects,
}: RaftStep): Facts {
  if (now.isAsleep !== was.isAsleep) {
    yield [normal, now.isAsleep ? 'sleeps (no heartbeats or timers)' : 'wakes up'];
  }
  const timeout = shortestTimeout(now, event.now);
  if (timeout > shortestTimeout(was, event.now)) {
    yield [major, `raises its election timeout to ${millis(timeout)} because of a slow disk`];
  }
  const hasSteppedDown = was.leader !== null && now.leader === null;
  const needsTimer = was.isAsleep || hasSteppedDown || event.type === 'heartbeatTimer';
  if (needsTimer && !now.isAsleep && !effects.some(({ type }) => type === 'setTimer')) {
    yield [normal, 'sets no timer'];
  }
  // The resets by the current leader and by a granted vote are too common to mention.
  if (!('from' in event) || now.electionDeadline <= was.electionDeadline) return;
  if (
    event.term < now.currentTerm ||
    (event.type === 'requestVote' && now.votedFor !== event.from)
  ) {
    yield [normal, 'resets its election timer'];
  }
}

function* logFacts(
  { before: { context: was }, after: { context: now }, event }: RaftStep,
  focus: Focus,
): Facts {
  const { log, commitIndex, durableIndex } = now;
  const floor = Math.max(log.snapshot.index, was.log.snapshot.index);
  let kept = was.log.lastIndex;
  while (kept > floor && termAt(log, kept) !== termAt(was.log, kept)) kept--;
  if (kept < was.log.lastIndex) {
    yield [major, `deletes ${entriesText(kept + 1, runsOf(was.log, kept + 1, was.log.lastIndex))}`];
  }
  if (logText(log) !== logText(was.log)) {
    if (event.type !== 'installSnapshot') yield [normal, logText(log)];
    else yield [major, `replaces ${logText(was.log)} with ${logText(log)}`];
  }
  const members = membersText(configurationOf(now));
  if (members !== membersText(configurationOf(was)))
    yield [major, `uses config ${members} of entry ${configurationIndex(log)}`];
  if (durableIndex > was.durableIndex && (focus.syncs || event.type !== 'persisted')) {
    yield [event.type === 'persisted' ? routine : normal, `counts entry ${durableIndex} as synced`];
  }
  if (commitIndex < was.commitIndex) {
    yield [major, `lowers commitIndex from ${was.commitIndex} to ${commitIndex}`];
  } else if (commitIndex > was.commitIndex) {
    const text = `commits ${commitIndex}@${termAt(log, commitIndex)}`;
    yield [now.leader === null ? minor : normal + 1, text];
  }
}

function* leaderFacts({ before, after, event, effects }: RaftStep, focus: Focus): Facts {
  const [was, now] = [before.context.leader, after.context.leader];
  if (was === null || now === null) return;
  const previous = new Map(was.progress);
  for (const [id, { matchIndex }] of now.progress) {
    const old = previous.get(id)?.matchIndex ?? 0;
    if (matchIndex !== old)
      yield [matchIndex < old ? major : minor, `matchIndex[${id}]=${matchIndex}`];
  }
  if (now.transfer?.target !== was.transfer?.target) {
    yield [major, now.transfer === null ? 'aborts the transfer' : 'starts the transfer'];
  }
  if (now.change !== null && was.change === null) yield [major, 'starts the change'];
  const receivers = effects.flatMap((it) => (it.type === 'replicate' ? [it.to] : []));
  if (
    event.type === 'propose' &&
    after.context.log !== before.context.log &&
    now.progress.length > 0
  ) {
    yield [routine, `sends Append to ${receivers.join(', ') || 'no follower'}`];
  } else if (event.type === 'heartbeatTimer' && receivers.length > 0) {
    yield [routine, `sends ${receivers.length}× Append (round ${now.round})`];
  } else if (now.reads.length > was.reads.length) {
    yield [normal, `waits for replies to heartbeat round ${now.reads.at(-1)?.round}`];
  }
  const end = leaseEnd(after.context);
  if (focus.heartbeats && end !== null && end !== leaseEnd(before.context) && end > event.now) {
    yield [minor, `holds a read lease for the next ${millis(end - event.now)}`];
  }
}

function* effectFacts(effect: RaftEffect, step: RaftStep): Facts {
  const { before, after, event } = step;
  if (effect.type === 'send') yield* messageFacts(effect, step);
  else if (effect.type === 'answerReads') {
    const how = effect.by === 'lease' ? ' under its lease' : '';
    const when = event.type === 'readsRequested' ? 'it at once' : 'a waiting read';
    yield [normal, `answers ${when}${how} with the state at index ${effect.index}`];
  } else if (effect.type === 'apply' && effect.first !== before.context.commitIndex + 1) {
    yield [major, `applies ${rangeText(effect.first, effect.last)}`];
  } else if (effect.type === 'persistOwnEntry' && effect.configuration !== null) {
    const members = membersText(effect.configuration);
    const isUsed = members === membersText(configurationOf(after.context));
    if (!isUsed) yield [major, `entry ${effect.index} is config ${members}`];
  } else if (effect.type === 'refuse') yield [routine, `refuses (${effect.error})`];
  else if (effect.type === 'reportLostEntries') {
    yield [major, `concludes that ${effect.node} has lost entry ${effect.index}`];
  } else if (effect.type === 'forgetRecords') {
    yield [minor, `asks its disk to delete the records up to entry ${effect.snapshotIndex}`];
  } else if (effect.type === 'storeChunk' && after.context.incoming !== null) {
    yield [normal, 'stores the chunk'];
  }
}

function* messageFacts(
  effect: Extract<RaftEffect, { type: 'send' }>,
  { before, after, event, effects }: RaftStep,
): Facts {
  const { message, to } = effect;
  const { log, durableIndex } = after.context;
  const hasWrite =
    effects.some(({ type }) => type.startsWith('persist')) ||
    (message.type === 'appendResult' && before.context.durableIndex < before.context.log.lastIndex);
  const wait = hasWrite ? ' once synced' : '';
  const order = effect.after === 'now' ? ' without waiting for a sync' : wait;
  if (message.type === 'preVote') yield [routine, 'asks for pre-votes'];
  else if (message.type === 'timeoutNow') yield [major, `asks ${to} to take over`];
  else if (message.type === 'preVoteResult') {
    const { contactAt, leaderId } = after.context;
    const contact =
      leaderId && contactAt
        ? ` ${millis(event.now - contactAt)} after a message of leader ${leaderId}`
        : '';
    yield [
      contact === '' ? routine : minor,
      `${message.isGranted ? 'grants' : 'denies'} it${contact}`,
    ];
  } else if (message.type === 'voteResult') {
    const isNewVote = before.context.votedFor !== to || before.context.currentTerm !== message.term;
    const vote = message.isGranted ? `votes for ${to}${isNewVote ? order : ''}` : 'denies it';
    yield [message.isGranted ? normal + 1 : minor, `${vote} (own ${logText(log)})`];
  } else if (message.type === 'appendResult') {
    yield message.isSuccess
      ? [routine, `acks ${message.matchIndex}${message.matchIndex > durableIndex ? order : ''}`]
      : [minor, 'rejects it'];
  }
}
