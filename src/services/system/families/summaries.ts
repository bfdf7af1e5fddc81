/**
 * Computes a member's row, with its `Summary`, for the running code.
 *
 * A _label_ is `a` for an active member or `d` for a done
 * one, and then its state value as JSON. `count` and `list` read labels instead of records.
 */
import type { AnyMachineSnapshot, StateValue } from 'xstate';
import { RECORD_BYTES_MAX } from '../../../runtime/storage/log/actor-log.js';
import type { SystemFamily } from '../define.js';
import type { Misfit } from '../deploys/migration.js';
import type { LoadedState, StateLoader } from '../deploys/state-loader.js';
import { handlesRestart } from '../stepping/machine-inputs.js';
import { type ActorState, keepsDeadlines } from '../storage/records.js';
import { LABEL_LENGTH_MAX, memberHeaderBytes, type Row, type Summary } from '../storage/rows.js';

/** A timer may be this much longer than its delay before the clock counts as set back. */
const CLOCK_TOLERANCE_MS = 1000;

/** A summary with these fields only keeps the member's times. Its member is never idle. */
const NO_LABEL = { wakeMs: 0, label: '' };

/** The most that a conversion changes, in ascending order. */
export const CHANGES = ['nothing', 'summaries', 'records'] as const;
export type Changes = (typeof CHANGES)[number];

/** A member's row as the running code needs it. Its `state` is not shared with anything. */
export type ConvertedMember = { readonly row: Row; readonly changes: Changes } & (
  | LoadedState
  | { readonly misfit: Misfit }
);

/** Decodes a stored row, and may call `migrate`. New timers count from `sinceMs`, or from now. */
export function convertedMember(
  loader: StateLoader,
  [name, record, stored]: Row,
  { sinceMs, hasSummary }: { readonly sinceMs?: number | undefined; readonly hasSummary: boolean },
): ConvertedMember {
  const loaded = loader.load(name, record, memberHeaderBytes(name), sinceMs);
  // Each start loads a member without a label, and so finds that it does not fit.
  if ('problem' in loaded) {
    const row: Row = [name, record, stored && { ...stored, ...NO_LABEL }];
    return { row, changes: stored?.label ? 'summaries' : 'nothing', misfit: loaded };
  }
  const { state, record: value = record } = loaded;
  const wakeMs = storedWakeMsOf(loader.spec, state, loader.unixMs());
  const wanted = {
    birth: 0,
    createdMs: 0,
    updatedMs: 0,
    ...stored,
    wakeMs,
    label: labelOf(state.snapshot),
  };
  const summary = hasSummary ? ifStorable([name, value], wanted) : undefined;
  const isSame = summary?.wakeMs === stored?.wakeMs && summary?.label === stored?.label;
  const changes = value !== record ? 'records' : isSame ? 'nothing' : 'summaries';
  return { ...loaded, row: [name, value, summary], changes };
}

/**
 * The Unix time of the member's first timer, or of its expiry. It is 0 if the member has work that
 * only a loaded member can do, or that each restart must begin.
 */
export function wakeMsOf(spec: SystemFamily, state: ActorState): number {
  const { snapshot, timers, invokes, finishedMs } = state;
  if (invokes.length > 0 || handlesRestart(state)) return 0;
  if (timers.length > 0 && !keepsDeadlines(spec)) return 0;
  if (snapshot.status === 'done' && spec.expireAfterMs !== undefined) {
    return finishedMs === undefined ? 0 : finishedMs + spec.expireAfterMs;
  }
  return timers.reduce((wakeMs, { dueMs = 0 }) => Math.min(wakeMs, dueMs), Infinity);
}

/** Like `wakeMsOf`, for a state from a record. It is also 0 if a start would change the record. */
function storedWakeMsOf(spec: SystemFamily, state: ActorState, nowMs: number): number {
  const { timers, finishedMs = 0, version } = state;
  const isFromFuture = (startMs: number): boolean => startMs > nowMs + CLOCK_TOLERANCE_MS;
  if (spec.migrate !== undefined && !version?.isBinding) return 0;
  if (timers.some(({ dueMs = 0, delayMicros }) => isFromFuture(dueMs - delayMicros / 1000)))
    return 0;
  return isFromFuture(finishedMs) ? 0 : wakeMsOf(spec, state);
}

export function labelOf({ status, value }: AnyMachineSnapshot): string {
  return (status === 'done' ? 'd' : 'a') + JSON.stringify(value);
}

export function isDoneLabel(label: string): boolean {
  return label[0] === 'd';
}

export function valueOfLabel(label: string): StateValue {
  return JSON.parse(label.slice(1));
}

/** If the row has no space for the label, or for the whole summary, the result lacks that. */
export function ifStorable([name, record]: Row, summary: Summary): Summary | undefined {
  const { label } = summary;
  const rowBytes = memberHeaderBytes(name, label) + record.length;
  if (label.length <= LABEL_LENGTH_MAX && rowBytes <= RECORD_BYTES_MAX) return summary;
  return label === '' ? undefined : ifStorable([name, record], { ...summary, ...NO_LABEL });
}
