/** The type of an injected Raft bug, and helpers that several bugs share. */
import type { defineRaftActor } from '../../../../../actors/raft/raft-actor.js';
import type { RaftEffect } from '../../../../../machines/raft/effects.js';
import type { RaftEvent } from '../../../../../machines/raft/messages.js';
import { RAFT_REDUCERS, type RaftReducers } from '../../../../../machines/raft/reducers.js';
import type {
  LeaderState,
  RaftContext,
  RaftOptions,
  Result,
} from '../../../../../machines/raft/state.js';
import type { LogFiles } from '../../../../runtime/storage/log/log-files.js';
import type { SyncMeter } from '../../../../runtime/storage/log/sync-meter.js';

export type Definition = ReturnType<typeof defineRaftActor>;

interface RaftBug {
  readonly what: string;
  /** One of these invariants must catch the bug within 200 seeds. */
  readonly caughtBy: readonly string[];
  /** Options that the bug needs in order to have an effect. The seed chooses the others. */
  readonly under?: Partial<RaftOptions>;
  readonly reducers?: Partial<RaftReducers>;
  readonly definition?: (right: Definition) => Definition;
  readonly meter?: () => SyncMeter;
  readonly files?: (right: LogFiles) => LogFiles;
}

export type RaftBugs = Readonly<Record<string, RaftBug>>;

export const right = RAFT_REDUCERS;

type AnyReducer = (context: RaftContext, event: RaftEvent) => Result;

/** Wraps every reducer with `around`. */
export function everywhere(around: (reduce: AnyReducer) => AnyReducer): RaftReducers {
  const all = Object.entries(RAFT_REDUCERS).map(([name, reduce]) => {
    return [name, around(reduce as AnyReducer)];
  });
  return Object.fromEntries(all) as RaftReducers;
}

/** Sends the step's messages without waiting for the disk. */
export function sendBeforeSync([context, effects]: Result): Result {
  return [context, effects.map((it) => (it.type === 'send' ? { ...it, after: 'now' } : it))];
}

export function without(type: RaftEffect['type'], [context, effects]: Result): Result {
  return [context, effects.filter((it) => it.type !== type)];
}

/** Changes fields of the leader state. Has no effect on a node that is not the leader. */
export function changeLeader(
  context: RaftContext,
  change: (leader: LeaderState) => Partial<LeaderState>,
): RaftContext {
  const { leader } = context;
  return leader === null ? context : { ...context, leader: { ...leader, ...change(leader) } };
}
