/**
 * The queries with which the visualizer reads durable statecharts. They use the WebSocket protocol
 * of a live system: a query is the JSON line of a `command`, and its result is the JSON text of the
 * `answer`. No query changes an instance.
 */
import type { ChartModel } from '../../../runtime/chart-model/model.js';

/** The number of instances on one page of the list. */
export const LISTED_MAX = 50;
/** The `state` of a `list` query that selects the failed instances. */
export const FAILED_FILTER = '#failed';
export const SUSPENDED_FILTER = '#suspended';
export const RETRYING_PROMISE_FILTER = '#retryingPromise';

interface DurableQueries {
  readonly machines: { readonly query: object; readonly result: readonly string[] };
  readonly chart: { readonly query: { readonly machine: string }; readonly result: ChartModel };
  readonly count: { readonly query: { readonly machine: string }; readonly result: StateCounts };
  readonly suspended: {
    readonly query: { readonly machine: string };
    readonly result: readonly SuspendedState[];
  };
  /** An empty `state` lists the instances in all states. Suspended instances come first. */
  readonly list: {
    readonly query: {
      readonly machine: string;
      readonly state: string;
      readonly cursor?: string | undefined;
    };
    readonly result: InstancePage;
  };
  readonly instance: {
    readonly query: { readonly machine: string; readonly id: string };
    readonly result: ShownInstance;
  };
  readonly history: {
    readonly query: { readonly machine: string; readonly id: string };
    readonly result: ShownHistory;
  };
}

export type QueryType = keyof DurableQueries;
export type QueryOf<Type extends QueryType> = DurableQueries[Type]['query'];
export type ResultOf<Type extends QueryType> = DurableQueries[Type]['result'];

export interface StateCounts {
  readonly total: number;
  /** The instances with the status `error`. They count in no state. */
  readonly failed: number;
  readonly suspended: number;
  readonly retryingPromise: number;
  /** By the path of each active state. */
  readonly states: Readonly<Record<string, number>>;
}

/** A leaf state that has suspended instances. */
export interface SuspendedState {
  readonly path: string;
  readonly count: number;
  /** True if there were too many suspended instances to read, so `count` is a lower bound. */
  readonly isPartial: boolean;
  /** The error of one of the instances. */
  readonly error: string;
}

/** Whether the state at `path` is one of the leaf states, or contains one. */
export function isActiveIn(leaves: readonly string[], path: string): boolean {
  return leaves.some((leaf) => leaf === path || leaf.startsWith(`${path}.`));
}

/** The number of instances that a filter selects. A state's count omits the suspended instances. */
export function countOf(counts: StateCounts, state: string): number {
  const { total, failed, suspended, retryingPromise, states } = counts;
  if (state === '') return total;
  if (state === FAILED_FILTER) return failed;
  if (state === SUSPENDED_FILTER) return suspended;
  if (state === RETRYING_PROMISE_FILTER) return retryingPromise;
  return Object.hasOwn(states, state) ? Number(states[state]) : 0;
}

export interface InstancePage {
  readonly instances: readonly ListedInstance[];
  /** The `cursor` of the next page, if there is one. */
  readonly next?: string | undefined;
}

export interface ListedInstance extends InstanceSummary {
  readonly createdMs?: number | undefined;
  readonly updatedMs: number;
}

export interface InstanceSummary {
  readonly id: string;
  /** The paths of the active leaf states. */
  readonly leaves: readonly string[];
  readonly status: string;
  /** The message of the error that ended or suspended the instance, or an empty string. */
  readonly error: string;
  /** A line for each promise that is retried, with its last failed attempt and that error. */
  readonly retries: readonly string[];
}

export interface ShownInstance extends InstanceSummary {
  /** The context, formatted for reading. */
  readonly context: string;
  readonly timers: readonly { readonly event: string; readonly remainingMs: number }[];
}

export interface ShownHistory {
  readonly createdMs?: number | undefined;
  readonly updatedMs?: number;
  /** Oldest first. */
  readonly steps: readonly ShownStep[];
  /** Explains why steps are missing, or is empty. */
  readonly note: string;
}

export interface ShownStep {
  readonly number: number;
  readonly timeMs: number;
  readonly source: string;
  /** The type of the event, and the whole event, formatted for reading. */
  readonly type: string;
  readonly event: string;
  /** The paths of the active leaf states. */
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly error: string;
  readonly isRolledBack: boolean;
  /** The ends of each arrow taken, and the declaring state and label of its transition. */
  readonly arrows: readonly Readonly<Record<'from' | 'to' | 'source' | 'line', string>>[];
}
