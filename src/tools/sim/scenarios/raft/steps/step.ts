/**
 * One step of a node, as passed to the step checkers: old state, event, new state and effects. The
 * shared rules are reimplemented from the Raft thesis, because a checker that called the code under
 * test would share its bugs.
 */
import type { Configuration, NodeId } from '../../../../../../machines/raft/configuration.js';
import type { PlainMessage, RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { Index, LogMetadata, Term } from '../../../../../../machines/raft/log-metadata.js';
import type { Micros, RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { Progress, RaftContext } from '../../../../../../machines/raft/state.js';

export interface CheckedStep {
  readonly event: RaftEvent;
  /** By the node's own clock. */
  readonly now: Micros;
  readonly was: RaftContext;
  readonly wasRole: string;
  readonly is: RaftContext;
  readonly role: string;
  readonly effects: readonly RaftEffect[];
}

/** An election takes so many syncs, and no time-out is longer for its disks than this. */
export const SYNCS = 4;
const STRETCHED_MICROS_MAX = 10_000_000;

export function configurationOf({ log }: RaftContext): Configuration {
  return (log.configurations.at(-1) as readonly [Index, Configuration])[1];
}

/** A majority of the voters, in a joint configuration of the old ones too (thesis §4.3). */
export function isAgreed(
  { voters, outgoing }: Configuration,
  agrees: (id: NodeId) => boolean,
): boolean {
  return isMost(voters, agrees) && (outgoing.length === 0 || isMost(outgoing, agrees));
}

function isMost(voters: readonly NodeId[], agrees: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const id of voters) if (agrees(id)) count++;
  return 2 * count > voters.length;
}

/** Undefined: the log does not say, or has no such entry. */
export function termOf(log: LogMetadata, index: Index): Term | undefined {
  if (index > log.lastIndex || index < log.firstIndex - 1) return undefined;
  let term = log.baseTerm;
  for (const run of log.runs) {
    if (run[1] > index) break;
    term = run[0];
  }
  return term;
}

export function lastTermOf({ runs, baseTerm }: LogMetadata): Term {
  return runs.length === 0 ? baseTerm : (runs[runs.length - 1] as readonly [Term, Index])[0];
}

/** About how many bytes there are up to `index`: between two marks all entries are as large. */
function bytesUpTo({ sizes }: LogMetadata, index: Index): number {
  let { 0: fromIndex, 1: fromBytes } = sizes[0] ?? [0, 0];
  for (const { 0: at, 1: bytes } of sizes) {
    if (at >= index && at > fromIndex) {
      const share = Math.max(0, index - fromIndex) / (at - fromIndex);
      return fromBytes + share * (bytes - fromBytes);
    }
    fromIndex = at;
    fromBytes = bytes;
  }
  return fromBytes;
}

/** Two estimates of the same bytes differ by their rounding. */
export const ROUNDING_BYTES = 2;

export function bytesOf(log: LogMetadata, first: Index, last: Index): number {
  return bytesUpTo(log, last) - bytesUpTo(log, first - 1);
}

/**
 * Where two logs may still agree, of which one has `term` at `index`: the last entry up to there
 * that is not of a later term. Nothing before the log's first entry is known.
 */
export function lastAgreeable(log: LogMetadata, index: Index, term: Term): Index {
  let at = Math.min(index, log.lastIndex);
  while (at >= log.firstIndex && (termOf(log, at) as Term) > term) at--;
  return at >= log.firstIndex ? at : Math.max(Math.min(at, log.firstIndex - 1), 0);
}

/** Whether a log that ends so has all that this one may have committed (thesis §3.6.1). */
export function isAsComplete(log: LogMetadata, term: Term, index: Index): boolean {
  const own = lastTermOf(log);
  return term === own ? index >= log.lastIndex : term > own;
}

/** The shortest time-out: longer where disks are slow, for an election waits for them. */
export function shortestSilence(context: RaftContext, now: Micros): Micros {
  const { slowDisk, votersSyncMicros, options } = context;
  const own = slowDisk === null || now >= slowDisk.until ? 0 : slowDisk.syncMicros;
  const syncs = SYNCS * Math.max(own, votersSyncMicros);
  return Math.max(options.electionMinMicros, Math.min(syncs, STRETCHED_MICROS_MAX));
}

export function progressIn({ leader }: RaftContext, id: NodeId): Progress | undefined {
  if (leader === null) return undefined;
  for (const entry of leader.progress) if (entry[0] === id) return entry[1];
  return undefined;
}

/** Who has answered this leader; an answer of an earlier term, or of a stranger, is none. */
export function answererIn({ event, was }: CheckedStep): NodeId | undefined {
  const { type } = event;
  if (type !== 'appendResult' && type !== 'snapshotResult') return undefined;
  const isHeard = event.term === was.currentTerm && progressIn(was, event.from) !== undefined;
  return isHeard ? event.from : undefined;
}

/** Some kinds of message have one shape. */
type Sent<T, M = PlainMessage> = M extends { readonly type: infer K }
  ? T extends K
    ? M
    : never
  : never;

/** What a step says to somebody, of one kind, in order. */
export function saidTo<T extends PlainMessage['type']>(
  effects: readonly RaftEffect[],
  to: NodeId,
  type: T,
): readonly Sent<T>[] {
  const said: Sent<T>[] = [];
  for (const it of effects) {
    if (it.type === 'send' && it.to === to && it.message.type === type) {
      said.push(it.message as Sent<T>);
    }
  }
  return said;
}

/**
 * Whether the first answer leaves when it may. One that says only that a term has been heard of
 * waits for a slow disk only until that has the term.
 */
export function isPrompt({ is, now, effects }: CheckedStep, to: NodeId): boolean {
  const waited = now - (is.unsynced[0]?.at ?? now);
  const isSlow = is.slowDisk !== null || waited > is.options.heartbeatMicros / 4;
  const after = is.termToken === null && isSlow ? 'now' : 'durable';
  for (const it of effects) if (it.type === 'send' && it.to === to) return it.after === after;
  return false;
}
