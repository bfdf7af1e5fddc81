/** The state of one server of a user's Raft, as far as `getState()` and `view()` show it. */
import type { AnyStateMachine } from 'xstate';
import type { Micros } from '../../../../actors/ports.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import type { ServerState } from '../raft/raft-test.js';
import type { Command, Raft, RaftView } from './interface.js';
import { Misuse } from './misuse.js';
import { brief } from './plain-data.js';

export interface Entry {
  readonly term: number;
  readonly command: Command | null;
}

/** A step that does not change the log keeps this object, and unchanged entries keep theirs. */
export interface Log {
  readonly snapshotIndex: number;
  /** Undefined if `view()` does not give it. */
  readonly snapshotTerm: number | undefined;
  readonly entries: readonly Entry[];
}

interface Variables {
  readonly log: Log;
  readonly commitIndex: number;
  /** True for Go, where `log` is the persisted log, and `commitIndex` the last applied index. */
  readonly isInferred?: boolean;
  /** Undefined if `view()` does not give it. */
  readonly votedFor: string | null | undefined;
  readonly nextIndex: Readonly<Record<string, number>>;
  readonly matchIndex: Readonly<Record<string, number>>;
}

export interface OwnState extends ServerState {
  /** Undefined if nothing shows whether the server is a follower or a candidate. */
  readonly role: 'follower' | 'candidate' | 'leader' | undefined;
  readonly view: Variables | undefined;
  /** True for Go until the first `GetState` after a start has returned. `term` is then 0. */
  readonly isUnknown?: boolean;
}

/** The immutable state that the simulator and the visualizer keep for each step. */
export interface OwnSnapshot {
  readonly ownRaft: OwnState;
  readonly name: string;
  readonly servers: readonly string[];
  /** The statechart's state, or else the role. */
  readonly value: StateValue;
  /** Only a run that is recorded has the following fields. */
  readonly machine?: AnyStateMachine | undefined;
  /** A short text for each variable of the statechart or of the class. */
  readonly context?: Readonly<Record<string, string>>;
  /** The pending timer with the longest delay, which is usually the election timeout. */
  readonly timer?: { readonly deadline: Micros; readonly micros: Micros } | undefined;
}

export const INITIAL_STATE: OwnState = {
  term: 0,
  isLeader: false,
  role: undefined,
  view: undefined,
};
export const EMPTY_LOG: Log = { snapshotIndex: 0, snapshotTerm: 0, entries: [] };

export function isOwnSnapshot(snapshot: unknown): snapshot is OwnSnapshot {
  return (snapshot as Partial<OwnSnapshot> | null | undefined)?.ownRaft !== undefined;
}

export function lastIndexOf({ snapshotIndex, entries }: Log): number {
  return snapshotIndex + entries.length;
}

export function entryAt({ snapshotIndex, entries }: Log, index: number): Entry | undefined {
  return index > snapshotIndex ? entries[index - snapshotIndex - 1] : undefined;
}

/** Returns the first index after the snapshot at which the logs differ, or one of them ends. */
export function firstChange(before: Log, after: Log): number {
  let index = after.snapshotIndex + 1;
  while (index <= lastIndexOf(after) && entryAt(after, index) === entryAt(before, index)) index++;
  return index;
}

/** Returns the lengths of the runs of entries that have the same term. */
export function termRuns({ entries }: Log): [term: number, count: number][] {
  const runs: [term: number, count: number][] = [];
  for (const { term } of entries) {
    const last = runs.at(-1);
    if (last?.[0] === term) last[1]++;
    else runs.push([term, 1]);
  }
  return runs;
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** Throws a `Misuse` if a method returns something else than the interface asks for. */
export function readState(
  raft: Raft,
  chartState: StateValue | undefined,
  before: OwnState,
): OwnState {
  const state = raft.getState();
  if (!isCount(state?.term) || typeof state.isLeader !== 'boolean') {
    throw new Misuse(
      `returned ${brief(state)} from getState(). ` +
        'Return { term, isLeader }, with a whole number and a boolean',
    );
  }
  const { term, isLeader } = state;
  const view = raft.view?.();
  return {
    term,
    isLeader,
    role: isLeader ? 'leader' : roleIn(view?.role ?? chartState),
    view: raft.view && readView(view, before.view?.log ?? EMPTY_LOG),
  };
}

function roleIn(state: StateValue | undefined): OwnState['role'] {
  if (state === undefined || state === 'follower' || state === 'candidate') return state;
  const text = JSON.stringify(state);
  if (/candidate/i.test(text)) return 'candidate';
  return /follower/i.test(text) ? 'follower' : undefined;
}

function readView(view: RaftView | undefined, before: Log): Variables {
  if (!Array.isArray(view?.log)) {
    throw new Misuse('returned no log from view(). Return at least { log: [], commitIndex: 0 }');
  }
  const { commitIndex, votedFor, lastIncludedIndex = 0 } = view;
  if (!isCount(commitIndex) || !isCount(lastIncludedIndex)) {
    const found = brief({ commitIndex, lastIncludedIndex });
    throw new Misuse(`returned ${found} from view(). Both must be whole numbers, from 0`);
  }
  return {
    log: readLog(view, before),
    commitIndex,
    votedFor,
    nextIndex: readIndexes(view.nextIndex),
    matchIndex: readIndexes(view.matchIndex),
  };
}

function readIndexes(indexes: RaftView['nextIndex']): Record<string, number> {
  return indexes instanceof Map ? Object.fromEntries(indexes) : { ...(indexes as object) };
}

function readLog({ log, lastIncludedIndex = 0, lastIncludedTerm }: RaftView, before: Log): Log {
  const snapshotTerm = lastIncludedIndex === 0 ? 0 : lastIncludedTerm;
  const shift = lastIncludedIndex - before.snapshotIndex;
  const old = shift === 0 ? before.entries : shift > 0 ? before.entries.slice(shift) : [];
  let kept = 0;
  for (const most = Math.min(log.length, old.length); kept < most; kept++) {
    const { term, command } = old[kept] as Entry;
    if (log[kept]?.term !== term || commandOf(log[kept]?.command) !== command) break;
  }
  const isSame = shift === 0 && kept === log.length && kept === old.length;
  if (isSame && snapshotTerm === before.snapshotTerm) return before;
  const entries = old.slice(0, kept);
  for (const entry of log.slice(kept)) {
    if (!isCount(entry?.term) || entry.term === 0) {
      throw new Misuse(
        `returned ${brief(entry)} as log[${entries.length}] from view(). Each entry needs a term ` +
          'of at least 1. If the log starts with a placeholder, return log.slice(1)',
      );
    }
    entries.push({ term: entry.term, command: commandOf(entry.command) });
  }
  return { snapshotIndex: lastIncludedIndex, snapshotTerm, entries };
}

/** The tests submit only numbers and strings, so any other value is the Raft's own entry. */
function commandOf(command: unknown): Command | null {
  return typeof command === 'number' || typeof command === 'string' ? command : null;
}
