/**
 * S53, input: the machine receives every mailbox message once and in order, merged into as few
 * events as possible. Messages of other protocols are dropped. Malformed messages are dropped and
 * logged.
 */
import { forEachPacked } from '../../../../../../actors/log-cache.js';
import type { Envelope, Input } from '../../../../../../actors/ports.js';
import { type Caller, decodeAdminRequest } from '../../../../../../actors/raft/clients.js';
import { decodeMessage } from '../../../../../../actors/raft/wire.js';
import type { EventOf, RaftEvent } from '../../../../../../machines/raft/messages.js';
import { isSameAnswer } from '../steps/outbox.js';
import { isSameData } from '../steps/same-data.js';

/** Proposals of so many bytes fill an event. */
export const EVENT_BYTES = 4 << 20;

/** What a node has made of its mailbox. */
export interface Reading {
  readonly events: readonly RaftEvent[];
  readonly now: number;
  readonly warnings: number;
  /** The random number that it was given last. */
  readonly drawn: number;
}

export function checkInbox(inputs: readonly Input[], reading: Reading): string | undefined {
  const { events, now, warnings } = reading;
  const told: RaftEvent[] = [];
  const readers: Caller[] = [];
  const proposals: Envelope[] = [];
  const signals: Input[] = [];
  let unreadable = 0;
  for (const input of inputs) {
    if (input.type === 'noReply') continue;
    if (input.type !== 'message') {
      signals.push(input);
      continue;
    }
    const it = input.envelope;
    if (it.kind === 'raftRead') readers.push(callerOf(it));
    else if (it.kind === 'raftPropose') proposals.push(it);
    else if (!read(it, now, told)) unreadable++;
  }
  if (warnings !== unreadable) return `${warnings} warnings of ${unreadable} unreadable messages`;
  const reads: unknown[] = [];
  const proposed: EventOf<'propose'>[] = [];
  let heard = 0;
  let isSame = true;
  for (const it of events) {
    const { type } = it;
    if (type === 'readsRequested') reads.push(it.waiters);
    else if (type === 'propose') proposed.push(it);
    else if ('from' in it || 'waiter' in it) isSame &&= isSameEvent(it, told[heard++]);
    else isSame &&= isSignal(it, signals.shift(), reading);
  }
  if (!isSame || heard !== told.length || signals.length > 0) {
    return `it is told [${told.map((it) => it.type)}], and hears [${events.map((it) => it.type)}]`;
  }
  if (!isSameData(reads, readers.length > 0 ? [readers] : [])) return 'other reads were asked for';
  return checkProposals(proposals, proposed);
}

/** Whether that event says what its disk, a timer or its service has said. */
export function isSignal(
  event: RaftEvent | undefined,
  input: Input | undefined,
  { now, drawn }: Pick<Reading, 'now' | 'drawn'>,
): boolean {
  if (input === undefined || event?.now !== now) return false;
  const { type } = event;
  switch (input.type) {
    case 'persisted':
      if (type !== 'persisted') return false;
      return event.upTo === input.upTo && event.syncMicros === (input.syncMicros ?? 0);
    case 'timer':
      if (type === 'electionTimer') return input.timer === 'election' && event.draw === drawn;
      return type === `${input.timer}Timer`;
    case 'completed':
      return isSameData(event, { ...(input.event as object), now });
    default:
      return false;
  }
}

/** False: it does not decode, or should not. */
function read(it: Envelope, now: number, told: RaftEvent[]): boolean {
  try {
    const event = it.kind === 'raftAdmin' ? decodeAdminRequest(it, now) : decodeMessage(it, now);
    if (event !== undefined && !isSound(event)) return false;
    if (event !== undefined) join(told, event);
    return true;
  } catch {
    return false;
  }
}

/** Whether a leader's log can be like that; not by the decoder, which may be at fault. */
function isSound(event: RaftEvent): boolean {
  if (event.type === 'installSnapshot') return event.lastTerm <= event.term;
  if (event.type !== 'appendEntries') return true;
  let [last, left] = [event.prevTerm, event.count];
  let least = Math.max(1, last);
  for (const [term, count] of event.runs) {
    if (term < least || count === 0) return false;
    [last, least, left] = [term, term + 1, left - count];
  }
  return left === 0 && last <= event.term;
}

function isSameEvent(a: RaftEvent, b: RaftEvent | undefined): boolean {
  if (a.type !== 'appendResult' || b?.type !== 'appendResult') return isSameData(a, b);
  return a.from === b.from && a.now === b.now && isSameAnswer(a, b);
}

/** Agreements of a follower, one after the other in one term, say what the best of them says. */
function join(told: RaftEvent[], event: RaftEvent): void {
  if (event.type === 'appendResult' && event.isSuccess) {
    const at = told.findLastIndex((it) => it.type === event.type && it.from === event.from);
    const last = at < 0 ? undefined : (told[at] as EventOf<'appendResult'>);
    if (last?.isSuccess === true && last.term === event.term) {
      const round = Math.max(last.round, event.round);
      told[at] = Object.assign(last.matchIndex > event.matchIndex ? last : event, { round });
      return;
    }
  }
  told.push(event);
}

function checkProposals(
  left: Envelope[],
  events: readonly EventOf<'propose'>[],
): string | undefined {
  for (const { count, entries, waiters } of events) {
    const own = left.splice(0, count);
    const sizes = own.map(({ payload }) => payload.length);
    const packed: number[] = [];
    forEachPacked(entries, (entry) => packed.push(entry.length - 1));
    if (count === 0 || !isSameData([waiters, packed], [own.map(callerOf), sizes])) {
      return `${count} proposals that nobody has made`;
    }
    const bytes = sizes.reduce((sum, it) => sum + it, 0);
    const isOverfull = bytes - (sizes.at(-1) as number) >= EVENT_BYTES;
    if (isOverfull || (left.length > 0 && bytes < EVENT_BYTES)) return `${bytes} bytes in an event`;
  }
  return left.length === 0 ? undefined : `${left.length} proposals are not heard`;
}

function callerOf({ from, correlation }: Envelope): Caller {
  return { client: from, correlation };
}
