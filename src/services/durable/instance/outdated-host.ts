/**
 * The rules for a host whose machine has a newer deploy. In an instance that the newer deploy has
 * written, the host takes only the steps whose structure is unchanged. It rejects other calls, and
 * hands other work over. In all other instances, it leaves only the messages that it would lose.
 */

import type { View } from '../../../../actors/durable/protocol.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import { jobKeyOf, type Signal } from '../definition.js';
import { instanceError } from '../instance-errors.js';
import { laterStampOf, outdatedAdvice, type Standing } from '../link/own-deploys.js';
import { headerOf, recordOf, runnable, stateOf, tokenOf } from '../record/header.js';
import { ActorTree } from '../xstate/actor-tree.js';
import type { TreeOptions } from '../xstate/isolated-system.js';
import { StepComparison } from '../xstate/later-deploys.js';
import { encodeCall } from '../xstate/pending-calls.js';
import { loadTree, storedWorkOf } from '../xstate/record.js';
import { shapeOf } from '../xstate/shape.js';
import { Batch } from './batch.js';
import type { Request } from './calls.js';
import { type BatchOptions, freeBytesOf } from './steps.js';
import { waitingStepsOf } from './waiting-steps.js';

/** The outcome of the comparison of a batch with the newer deploys. */
export interface OutdatedRefusal {
  readonly error: ConclaveError;
  /**
   * `instance`: it cannot even be loaded. `waiting`: its waiting steps differ. `message`: the host
   * would ignore its next message, and can only read it.
   */
  readonly scope: 'instance' | 'waiting' | 'message' | 'requests';
}

interface OutdatedOptions extends TreeOptions {
  readonly leaseMs: number;
}

const WAKE: readonly Request[] = [{ type: 'wake' }];
const FAILED_WORK = 'the machine, and its processes decide how failed work continues';

/** Loads an instance like `loadTree`. Throws `INCOMPATIBLE` if a newer deploy has changed it. */
export function loadUnchanged(
  options: OutdatedOptions,
  standing: Standing | undefined,
  view: View,
): ActorTree {
  if (standing && laterStampOf(standing, view) !== undefined) {
    const comparison = new StepComparison(shapeOf(options.definition), standing.newer);
    loadForComparison({ ...options, comparison }, view);
    if (comparison.change !== undefined) throw outdatedError(options, comparison.change);
  }
  return loadTree(options, view.record, view.committedMicros);
}

/** Tries a batch without effects. Returns undefined if the host may run it. */
export function refusalOf(
  options: BatchOptions,
  standing: Standing | undefined,
  view: View,
  requests: readonly Request[],
): OutdatedRefusal | undefined {
  if (standing === undefined || requests[0]?.type === 'delete') return undefined;
  if (laterStampOf(standing, view) === undefined) return undefined;
  const found = compare(options, standing, view, requests);
  if (found === undefined) return undefined;
  const waiting = found.scope === 'requests' && compare(options, standing, view, WAKE);
  return waiting ? { ...waiting, scope: 'waiting' } : found;
}

/** The refusal of a batch that cannot begin, because its first message is for a newer deploy. */
export function refusalOfMessage({ key, leaseMs }: OutdatedOptions, type: string): OutdatedRefusal {
  const problem = `this process cannot step ${key}, because a later deploy must handle its message`;
  const message = `${problem} '${type}' first. ${outdatedAdvice(leaseMs)}`;
  return { error: instanceError(key, 'INCOMPATIBLE', message), scope: 'message' };
}

function compare(
  { observers: _, ...given }: BatchOptions,
  { newer }: Standing,
  view: View,
  requests: readonly Request[],
): OutdatedRefusal | undefined {
  const comparison = new StepComparison(shapeOf(given.definition), newer);
  const options = { ...given, comparison };
  const tree = loadForComparison(options, view);
  if (comparison.change !== undefined) {
    return { error: outdatedError(given, comparison.change), scope: 'instance' };
  }
  const { hold, beforeFailure } = headerOf(view.record);
  const type = requests[0]?.type;
  const resumes = (type === 'retry' || type === 'skip') && (hold ?? beforeFailure) !== undefined;
  // The newer code may have a fix, so this host must not count or end a failure.
  let hasFailure = resumes || type === 'abandoned' || type === 'upgrade';
  try {
    if (!hasFailure) {
      const { undone, errors } = Batch.run(
        options,
        view,
        tree,
        requests,
        'trial',
        Infinity,
      ).lifecycle;
      // An undo takes no step. Until it is committed, no event can be stored for the newer deploy.
      hasFailure = undone.length === 0 && errors.some(({ code }) => code !== 'EVENT_IGNORED');
    }
  } catch {
    hasFailure = true;
  }
  const change = comparison.change ?? (hasFailure ? FAILED_WORK : undefined);
  if (change === undefined) return undefined;
  return { error: outdatedError(given, change), scope: 'requests' };
}

/** Never calls `migrate`. An instance that needs any upgrade belongs to another deploy. */
function loadForComparison(
  options: TreeOptions & { readonly comparison: StepComparison },
  { record, committedMicros }: View,
): ActorTree | undefined {
  const { definition: own, comparison } = options;
  if (stateOf(record) === '') return undefined;
  const definition = { ...own, migrate: own.migrate && (() => undefined) };
  try {
    const tree = loadTree({ ...options, definition }, record, committedMicros);
    if (!tree.isOutdated && headerOf(record).loading === undefined) return tree;
  } catch {
    // A process of the newer deploy reports the problem, if it has one too.
  }
  comparison.change ??= 'the state of this instance';
  return undefined;
}

function outdatedError({ key, leaseMs }: OutdatedOptions, change: string): ConclaveError {
  const problem = `this process cannot step ${key}, because a later deploy has changed ${change}`;
  return instanceError(key, 'INCOMPATIBLE', `${problem}. ${outdatedAdvice(leaseMs)}`);
}

/** An instance as an outdated host leaves it to the newer deploy. */
export interface HandOver {
  /** The record with the signals as pending steps, or an empty string if it has not changed. */
  readonly record: string;
  /** The idempotency keys of the jobs that must still run. */
  readonly jobKeys: readonly string[];
  readonly unstored: readonly Signal[];
}

/** Stores the results and events of jobs after the waiting steps. It needs no machine. */
export function handOverOf(
  options: BatchOptions,
  view: View,
  signals: readonly Signal[],
): HandOver {
  try {
    if (stateOf(view.record) !== '') return withSignals(options, view, signals);
  } catch {
    // A remote client may have stored a malformed record. A current host reports it.
  }
  return { record: '', jobKeys: [], unstored: signals };
}

function withSignals(options: BatchOptions, view: View, signals: readonly Signal[]): HandOver {
  const { incarnation, timers, jobs } = storedWorkOf(view);
  const codec = new ActorTree(options, incarnation);
  const header = headerOf(view.record);
  const pending = waitingStepsOf({ timers }, header, view.inbox, view.nowMicros);
  const waiting = pending.length;
  const unstored: Signal[] = [];
  for (const signal of signals) {
    const { isResult, to } = signal;
    const isRunning = runnable(jobs, { ...header, pending }).some((it) => it.number === to);
    if ((signal.incarnation ?? incarnation) !== incarnation || (isResult && !isRunning)) continue;
    const bytesMax = isResult ? options.maxRecordBytes : freeBytesOf(pending);
    const step = encodeCall(codec, { type: 'signal', signal }, bytesMax);
    // The host that has lost its lock may still commit, which would overwrite the pending steps.
    if (step.encoded === '' || tokenOf(view.record) !== undefined) unstored.push(signal);
    else pending.push(isResult ? { ...step, job: to } : step);
  }
  const stored = { ...header, pending };
  return {
    record: pending.length > waiting ? recordOf(stored, stateOf(view.record)) : '',
    jobKeys: runnable(jobs, stored).map((it) => jobKeyOf(options.key, incarnation, it.number)),
    unstored,
  };
}
