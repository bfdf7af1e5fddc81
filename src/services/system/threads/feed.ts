/**
 * The protocol by which an actor's thread reports to the application. It uses a channel and not the
 * router, so that snapshots stay readable during injected network faults.
 */

import type { Address } from '../../../../actors/ports.js';
import type { Failure } from '../../../runtime/host/failure.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import type { StepReport } from '../history/steps.js';
import type { HistoryReport, MemberFilter, MemberStatus, RunState } from '../host.js';
import type { StoredLetter } from '../links/dead-letters.js';
import type { LetterQuery } from '../links/letter-index.js';
import type { BackupStep, RecordBatch } from '../storage/backup-capture.js';

/** The shared counters of one actor or partition, across its incarnations. */
export interface FeedCounters {
  /** The number of requests. A thread that sees it change reads them before it publishes. */
  readonly requested: Int32Array;
  /** The number of published states. It wraps around. */
  readonly published: Int32Array;
}

/** `name` is the name of the actor, or the address of a member. */
export type Question =
  | { readonly type: 'watch'; readonly name: Address }
  | { readonly type: 'read' | 'retry'; readonly name: Address }
  | { readonly type: 'inspect'; readonly name: Address }
  | { readonly type: 'list'; readonly filter: MemberFilter | undefined }
  | { readonly type: 'count' }
  /** From cluster version 8. With the limit 0, it asks for the times. */
  | { readonly type: 'history'; readonly name: Address; readonly limit: number }
  /** A server of release 0.10.0 sends no `query`, and gets all letters. */
  | { readonly type: 'letters'; readonly query?: LetterQuery }
  | { readonly type: 'repair'; readonly action: 'retry' | 'discard'; readonly number: number }
  | { readonly type: 'backup'; readonly step: BackupStep };

export type FeedRequest =
  /** The first request on each channel. Until it arrives, the thread reports every change. */
  | {
      readonly type: 'open';
      readonly watched: readonly Address[] | 'all';
      readonly isSampled: boolean;
    }
  | { readonly type: 'watch' | 'unwatch'; readonly name: Address }
  | (Exclude<Question, { type: 'watch' }> & { readonly id: number })
  /** See `promise-slots.ts`. */
  | { readonly type: 'grant'; readonly ticket: number }
  /** Another named actor or partition has restarted. */
  | { readonly type: 'restarted'; readonly name: Address };

/** A record, the reason why there is none, or undefined for a key without a member. */
export type ReportedState =
  Uint8Array | { readonly unreadable: Failure } | { readonly failed: Failure } | undefined;

/** In a sampled feed, this follows the last state of an interval with omissions, and the stop. */
export interface FeedSummary {
  /** The number of states that were not reported. */
  readonly omitted: number;
  /** Only at the stop of a partition. */
  readonly members?: MemberCounts | undefined;
}

export type Report =
  | ({ readonly type: 'summary' } & FeedSummary)
  /** The first report. Its shared counter has the number of reports that are not yet received. */
  | { readonly type: 'opened'; readonly backlog: Int32Array }
  | {
      readonly type: 'acquire';
      readonly ticket: number;
      readonly name: string;
      readonly sinceMs: number;
    }
  | { readonly type: 'release'; readonly ticket: number }
  | { readonly type: 'emitted'; readonly name: Address; readonly payload: Uint8Array }
  | { readonly type: 'stepped'; readonly step: StepReport }
  /** `number` is the value of `FeedCounters.published`. */
  | {
      readonly type: 'changed';
      readonly number: number;
      readonly name: Address;
      readonly state: ReportedState;
    }
  | (Answer & { readonly id: number });

export type Answer =
  | { readonly type: 'read'; readonly state: ReportedState }
  /** `run` is undefined for a key without a member. */
  | { readonly type: 'inspect'; readonly state: ReportedState; readonly run: RunState | undefined }
  | ({ readonly type: 'history' } & HistoryReport)
  | { readonly type: 'backup'; readonly batch: RecordBatch | undefined }
  | { readonly type: 'letters'; readonly letters: readonly StoredLetter[] }
  | { readonly type: 'repair'; readonly error: Failure | undefined }
  | { readonly type: 'count'; readonly counts: MemberCounts }
  | { readonly type: 'list'; readonly members: readonly MemberStatus[] };

/** With this many reports on their way, the actor waits for the application. None is dropped. */
export const BACKLOG_MAX = 4096;

export function sharedCounters(length = 1): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4 * length));
}

export function sharedNumbers(length: number): Float64Array {
  return new Float64Array(new SharedArrayBuffer(8 * length));
}
