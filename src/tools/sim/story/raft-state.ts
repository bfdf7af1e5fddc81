/** Describes the state of a Raft node in the terms of the Raft paper. */
import type { Configuration } from '../../../../machines/raft/configuration.js';
import { type RaftSnapshot, roleOf } from '../../../../machines/raft/invariants.js';
import {
  type LogMetadata,
  runsOf,
  type TermCount,
} from '../../../../machines/raft/log-metadata.js';
import { configurationOf, type RaftOptions } from '../../../../machines/raft/state.js';
import { millis } from '../choices.js';
import type { Focus } from './focus.js';

/** A log shows the entries of this many of its latest terms. */
const TERMS_SHOWN = 4;

/** The terms that the Raft paper does not define. */
const GLOSSARY: readonly (readonly [use: RegExp, definition: string])[] = [
  [
    /\bround \d/,
    'Round: the number of a heartbeat. Each Append has the latest; its reply echoes it.',
  ],
  [/\blease\b/, 'Read lease: a time after an acked round began in which the leader reads locally.'],
  [/pre-?vote/i, 'Pre-vote: a trial election that a node must win before it raises its term.'],
  [
    /sleep|\bwakes\b/,
    'Sleep: an idle group stops its timers until a request or a failure wakes it.',
  ],
];

/** Defines the terms that occur in the lines. */
export function glossaryOf(lines: readonly string[]): string[] {
  return GLOSSARY.filter(([use]) => lines.some((it) => use.test(it))).map(([, text]) => text);
}

export function isRaftState(state: unknown): state is RaftSnapshot {
  const context = (state as Partial<RaftSnapshot> | undefined)?.context;
  return context?.currentTerm !== undefined && context.log?.runs !== undefined;
}

export function raftLegend(options: RaftOptions, focus: Focus): string[] {
  const { electionMinMicros, electionMaxMicros, heartbeatMicros } = options;
  const timeout = `${electionMinMicros / 1000}-${millis(electionMaxMicros)}`;
  const roles = 'F2, C2, L2: follower, candidate, leader in term 2';
  const timing = `Election timeout: ${timeout}. Heartbeat: every ${millis(heartbeatMicros)}`;
  return [`${roles}. 4@2: entry 4 of term 2.`, ...(focus.heartbeats ? [`${timing}.`] : [])];
}

/** The paper has only these three roles. A node that asks for pre-votes is still a follower. */
export function paperRole(state: RaftSnapshot): 'follower' | 'candidate' | 'leader' {
  const role = roleOf(state);
  return role === 'leader' || role === 'candidate' ? role : 'follower';
}

export function rangeText(first: number, last: number): string {
  return first === last ? `${first}` : `${first}-${last}`;
}

export function entriesText(first: number, runs: readonly TermCount[]): string {
  let next = first;
  const parts = runs.map(([term, count]) => {
    next += count;
    return `${rangeText(next - count, next - 1)}@${term}`;
  });
  return (parts.length > TERMS_SHOWN ? '… ' : '') + parts.slice(-TERMS_SHOWN).join(' ');
}

export function logText(log: LogMetadata): string {
  const { index, term } = log.snapshot;
  const entries = entriesText(index + 1, runsOf(log, index + 1, log.lastIndex));
  return `log [${`${index > 0 ? `snapshot(${index}@${term})` : ''} ${entries}`.trim()}]`;
}

export function membersText({
  voters,
  learners,
  outgoing = [],
}: Pick<Configuration, 'voters' | 'learners'> & Partial<Configuration>): string {
  const voting = outgoing.length > 0 ? `joint {${outgoing}}+{${voters}}` : `{${voters}}`;
  return learners.length > 0 ? `${voting} with non-voting {${learners}}` : voting;
}

export function stateText(state: RaftSnapshot): string {
  const { currentTerm, votedFor, log, commitIndex, durableIndex, leader, isAsleep } = state.context;
  const matches = leader?.progress.map(([id, { matchIndex }]) => `${id}=${matchIndex}`) ?? [];
  const parts = [
    `${paperRole(state)} in term ${currentTerm}`,
    `votedFor ${votedFor ?? 'none'}`,
    logText(log) + (durableIndex < log.lastIndex ? ` (synced to ${durableIndex})` : ''),
    `commitIndex ${commitIndex}`,
    `config ${membersText(configurationOf(state.context))}`,
    matches.length > 0 && `matchIndex ${matches.join(' ')}`,
    leader?.transfer && `still transferring leadership to ${leader.transfer.target}`,
    leader?.change && `still changing to ${membersText(leader.change.membership)}`,
    isAsleep && 'asleep',
  ];
  return parts.filter(Boolean).join(', ');
}
