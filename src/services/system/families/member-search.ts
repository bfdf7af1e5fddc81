/** The filters and pages of a family's `list`, and the result of its `count`. */
import type { AnyStateMachine, StateValue } from 'xstate';
import { pathOf } from '../../../runtime/chart-model/paths.js';
import { boundOf, TIME_FILTERS } from '../../../runtime/history/time-filters.js';
import { usage } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import { type MemberCounts, sumOfCounts } from '../../../runtime/trace/samples.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import { MEMBER_STATUSES, type MemberFilter, type MemberStatus } from '../host.js';
import { memberOf } from '../messaging/addresses.js';
import type { MemberListOptions } from '../options.js';

export const LIST_FILTERS = { state: 0, status: 0, limit: 0, cursor: 0, ...TIME_FILTERS };

/** Returns undefined for a plain list. Throws `USAGE` for a bad option. */
export function filterOf(
  family: string,
  machine: AnyStateMachine,
  options: MemberListOptions,
): MemberFilter | undefined {
  // The first page of a loop has `cursor: undefined`, and needs the same items as the others.
  if (!Object.keys(LIST_FILTERS).some((name) => name in options)) return undefined;
  const { state, status, cursor } = options;
  if (state !== undefined) checkState(family, machine, state);
  if (status !== undefined && !MEMBER_STATUSES.includes(status)) {
    throw usage(`status must be one of ${MEMBER_STATUSES.join(', ')}, not ${String(status)}`);
  }
  const limit = checkedLimit(options.limit);
  const last = typeof cursor === 'string' ? memberOf(cursor) : undefined;
  if (cursor !== undefined && last?.family !== family) {
    const remedy = "pass the 'cursor' of a listed member, or omit it";
    throw usage(`the cursor is not valid for the family '${family}'; ${remedy}`);
  }
  const created = [boundOf(options, 'createdSince'), boundOf(options, 'createdBefore')] as const;
  const updated = [boundOf(options, 'updatedSince'), boundOf(options, 'updatedBefore')] as const;
  return { state, status, limit, after: last?.key, created, updated };
}

/** Throws `USAGE` unless the value is the size of a page. */
export function checkedLimit(limit = Infinity): number {
  if (limit === Infinity || (Number.isInteger(limit) && limit >= 0)) return limit;
  throw usage(`limit must be a whole number from 0, not ${String(limit)}`);
}

/** A misspelled state would otherwise give an empty list. */
function checkState(family: string, machine: AnyStateMachine, state: StateValue): void {
  if (state === null || (typeof state !== 'string' && typeof state !== 'object')) {
    throw usage(`state must be a state value, such as 'paying', not ${String(state)}`);
  }
  const paths = pathsOf(machine);
  const unescaped = (path: string): string => path.replaceAll('\\', '');
  const unknown = leavesOf(state).find((leaf) => !paths.map(unescaped).includes(unescaped(leaf)));
  if (unknown === undefined) return;
  throw usage(`the family '${family}' has no state '${unknown}'; its states are ${listOf(paths)}`);
}

function pathsOf(machine: AnyStateMachine): string[] {
  return [...nodesOf(machine).values()].flatMap(({ path }) => pathOf(path) || []);
}

/** Sorts the members by key, in place, and returns the first ones. */
export function firstMembers(members: MemberStatus[], limit = Infinity): MemberStatus[] {
  return members.sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, limit);
}

/** Adds up the partitions. A state without members has the count 0. */
export function familyCounts(
  machine: AnyStateMachine,
  partitions: readonly MemberCounts[],
): MemberCounts {
  const sum = sumOfCounts(partitions);
  const { '': _root, ...occupied } = sum.states;
  const states = { ...Object.fromEntries([...pathsOf(machine)].map((it) => [it, 0])), ...occupied };
  return { ...sum, states };
}
