/** Describes the steps of a user's Raft for a story, with its own message types and fields. */
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { millis } from '../../sim/choices.js';
import {
  type Description,
  described,
  type Fact,
  type Facts,
  WEIGHT,
} from '../../sim/story/diagram.js';
import { entriesText, rangeText } from '../../sim/story/raft-state.js';
import type { NodeDescriber } from '../../sim/story/story.js';
import { KINDS } from '../lab-network.js';
import type { Cause } from './own-server.js';
import {
  entryAt,
  firstChange,
  type Log,
  lastIndexOf,
  type OwnSnapshot,
  type OwnState,
  termRuns,
} from './own-state.js';
import { answerOf, brief, fieldsOf, typeOf } from './plain-data.js';
import type { Effect } from './server-host.js';

/** The type of a request for a vote. A pre-vote decides nothing. */
const VOTE_TYPE = /(?<!pre[\W_]?)vote/i;

const stateIn = (snapshot: unknown): OwnState => (snapshot as OwnSnapshot).ownRaft;

export const OWN_DESCRIBER: NodeDescriber = {
  legend: (rows) => {
    const roles = rows.some(({ symbol }) => symbol.startsWith('N'))
      ? 'L2, N2: leader, not leader in term 2.'
      : 'F2, C2, L2: follower, candidate, leader in term 2.';
    return [
      rows.some(({ text }) => /\d@\d/.test(text)) ? `${roles} 4@2: entry 4 of term 2.` : roles,
    ];
  },
  symbolOf: (snapshot) => {
    const { role = 'not leader', term, isUnknown } = stateIn(snapshot);
    return role.charAt(0).toUpperCase() + (isUnknown ? '?' : term);
  },
  stateText: (snapshot) => ownStateText(stateIn(snapshot)),
  faultText: (text) =>
    text.replace(`${KINDS.request} message`, 'request').replace(`${KINDS.reply} message`, 'reply'),
  describe,
};

/** Makes a story keep each step that changes the entry, or in which a leader commits it. */
export function followingEntry(index: number, describer: NodeDescriber): NodeDescriber {
  /** The last view of each server, which outlives its crash. */
  const views = new Map<string, OwnState['view']>();
  return {
    ...describer,
    describe: (step, delay) => {
      const row = describer.describe(step, delay);
      const { name, servers } = step.after as unknown as OwnSnapshot;
      const before = step.before === undefined ? views.get(name) : stateIn(step.before).view;
      const { view: after, isLeader, term } = stateIn(step.after);
      views.set(name, after);
      if (before === undefined || after === undefined) return row;
      // A snapshot of the server's own service changes no entry.
      if (index <= Math.min(before.commitIndex, after.log.snapshotIndex)) return row;
      const [old, now] = [before, after].map(({ log }) => entryAt(log, index));
      const isChanged = old?.term !== now?.term || old?.command !== now?.command;
      const commits = isLeader && before.commitIndex < index && index <= after.commitIndex;
      if (!isChanged && !commits) return row;
      const last = entryAt(after.log, after.commitIndex)?.term ?? term;
      const peers = servers.filter((it) => it !== name).map((it) => views.get(it));
      const isOld =
        commits &&
        last < term &&
        !(after.isInferred && mayBeCommitted(after.commitIndex, term, peers));
      const note = isOld ? `; ${after.commitIndex}@${last} is of an older term` : '';
      return { text: row.text + note, weight: WEIGHT.essential };
    },
  };
}

/**
 * The applied index may lag behind the commit index. A leader rightly applies an older entry if a
 * peer has done so, or if an entry of the leader's own term has reached a majority.
 */
function mayBeCommitted(index: number, term: number, peers: readonly OwnState['view'][]): boolean {
  const current = peers.filter((it) => (it?.log.entries.at(-1)?.term ?? 0) >= term);
  return current.length >= peers.length / 2 || peers.some((it) => it && it.commitIndex >= index);
}

function describe(step: Observation, delay: string): Description {
  const cause = step.event as unknown as Cause;
  const after = stateIn(step.after);
  const effects = [...effectFacts(step.effects as Effect[], cause)];
  const facts = [...stateFacts(stateIn(step.before ?? step.after), after), ...effects];
  switch (cause.kind) {
    case 'boot':
      if (!cause.isRestart) return described('starts', facts);
      return { ...described(`restarts as ${ownStateText(after)}`, facts), weight: WEIGHT.fault };
    case 'message': {
      const row = described(`gets ${messageText(cause.message)}${delay}`, facts);
      return delay === '' ? row : { ...row, weight: row.weight + 1 };
    }
    case 'timer':
      return {
        ...described(`times out after ${millis(cause.micros)}`, facts),
        isIdle: facts.length === 0,
      };
    case 'other':
      return { ...described(cause.text, facts), isIdle: facts.length === 0 };
    case 'snapshot':
      return { ...described(`gets snapshot(${cause.index})`, facts), weight: WEIGHT.major };
    case 'start': {
      const { result, command, more = 0 } = cause;
      if (result?.isLeader) facts.unshift([WEIGHT.major, `returns index ${result.index}`]);
      else if (result !== undefined) facts.unshift([WEIGHT.routine, 'refuses it']);
      // The tester tries all servers in turn until one is the leader.
      const isIdle = result !== undefined && !after.isLeader && facts.length === 1;
      const others = more === 0 ? '' : `, the first of ${more + 1} in a row`;
      return { ...described(`gets start(${brief(command)})${others}`, facts), isIdle };
    }
  }
}

export function messageText(message: unknown): string {
  const fields = fieldsOf(message).map(([name, value]) => {
    const isList = Array.isArray(value) && typeof value[0] === 'object';
    return isList ? `${name} ×${value.length}` : `${name} ${brief(value, 2)}`;
  });
  return `${typeOf(message)}(${fields.join(', ')})`;
}

function* stateFacts(before: OwnState, after: OwnState): Facts {
  const enters = before.isUnknown ? 'is in' : 'enters';
  const isCampaign = after.role === 'candidate' && after.term > before.term;
  if (after.isLeader && !before.isLeader) yield [WEIGHT.fault, 'becomes leader'];
  else if (before.isLeader && !after.isLeader) yield [WEIGHT.normal, 'steps down'];
  else if (isCampaign) yield [WEIGHT.normal, 'campaigns'];
  else if (after.term !== before.term) yield [WEIGHT.normal, `${enters} term ${after.term}`];
  else if (after.role !== before.role) yield [WEIGHT.normal, `becomes ${after.role}`];
  if (before.view === undefined || after.view === undefined) return;
  const { votedFor, log, commitIndex, matchIndex } = after.view;
  if (
    votedFor &&
    !isCampaign &&
    (votedFor !== before.view.votedFor || after.term !== before.term)
  ) {
    yield [WEIGHT.normal, `votes for ${votedFor}`];
  } else if (!votedFor && before.view.votedFor && after.term === before.term) {
    yield [WEIGHT.major, 'forgets its vote'];
  }
  if (!isSameLog(before.view.log, log)) {
    const last = lastIndexOf(before.view.log);
    const first = firstChange(before.view.log, log);
    if (first <= last)
      yield [
        WEIGHT.fault,
        `removes ${first < last ? 'entries' : 'entry'} ${rangeText(first, last)}`,
      ];
    yield [WEIGHT.major, logText(log)];
  }
  for (const [peer, index] of after.isLeader ? Object.entries(matchIndex) : []) {
    const old = before.isLeader ? before.view.matchIndex[peer] : 0;
    if (index !== (old ?? 0)) yield [WEIGHT.normal, `matchIndex[${peer}]=${index}`];
  }
  if (commitIndex !== before.view.commitIndex && !after.view.isInferred) {
    yield [after.isLeader ? WEIGHT.major : WEIGHT.normal, `commitIndex ${commitIndex}`];
  }
}

function isSameLog(a: Log, b: Log): boolean {
  if (a.snapshotIndex !== b.snapshotIndex || a.entries.length !== b.entries.length) return false;
  return a === b || firstChange(a, b) > lastIndexOf(b);
}

/** Keeps the order of the effects, and merges those of the same kind. */
function* effectFacts(effects: readonly Effect[], cause: Cause): Facts {
  const applied = effects.flatMap((it) => (it.type === 'apply' ? it.index : []));
  const receivers = new Map<string, Set<string>>();
  for (const it of effects) {
    if (it.type === 'send') getOrAdd(receivers, typeOf(it.message), () => new Set()).add(it.to);
  }
  const request = cause.kind === 'message' && !cause.isReply ? cause : undefined;
  for (const effect of effects) {
    if (effect.type === 'log') yield [WEIGHT.normal, `prints "${effect.text}"`];
    else if (effect.type === 'persist' && effect.erasesSnapshot)
      yield [WEIGHT.fault, 'erases its snapshot by persisting without it'];
    else if (effect.type === 'persist') yield [WEIGHT.minor, 'persists'];
    else if (effect.type === 'install')
      yield [WEIGHT.major, `applies a snapshot up to ${effect.index}`];
    else if (effect.type === 'apply') {
      yield [WEIGHT.major, `applies ${rangeText(applied[0] ?? 0, applied.at(-1) ?? 0)}`];
    } else {
      const type = typeOf(effect.message);
      const isToOne = receivers.get(type)?.size === 1;
      if (isToOne && effect.to === request?.from) yield replyFact(request.message, effect.message);
      else yield [WEIGHT.routine, isToOne ? `sends ${type} to ${effect.to}` : `sends ${type}`];
    }
  }
}

/**
 * A story often omits the arrival of a reply, so the sender's row gives the answer. Without
 * `view()`, only the reply shows that a server has voted.
 */
function replyFact(request: unknown, reply: unknown): Fact {
  const { field, isAccepted } = answerOf(reply);
  const [name, value] = field ?? fieldsOf(reply).find(([, it]) => it === false) ?? [];
  const answer = `replies with ${name === undefined ? typeOf(reply) : `${name} ${value}`}`;
  if (value === false || isAccepted === false) return [WEIGHT.minor, answer];
  const isVote = VOTE_TYPE.test(typeOf(request));
  return isVote ? [WEIGHT.major, answer] : [WEIGHT.routine, 'replies'];
}

function logText(log: Log): string {
  const { snapshotIndex: index, snapshotTerm: term = '?' } = log;
  const snapshot = index > 0 ? `snapshot(${index}@${term})` : '';
  return `log [${`${snapshot} ${entriesText(index + 1, termRuns(log))}`.trim()}]`;
}

export function ownStateText({ role, term, view, isUnknown }: OwnState): string {
  const parts = [`${role ?? 'non-leader'} in ${isUnknown ? 'an unknown term' : `term ${term}`}`];
  if (view?.votedFor !== undefined) parts.push(`votedFor ${view.votedFor ?? 'none'}`);
  const progress = view?.isInferred ? 'applied' : 'commitIndex';
  if (view !== undefined) parts.push(logText(view.log), `${progress} ${view.commitIndex}`);
  return parts.join(', ');
}
