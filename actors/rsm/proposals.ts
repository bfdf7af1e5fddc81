/** What a turn proposes, as events of the Raft machine: packed entries and those who wait. */
import type { RaftEvent } from '../../machines/raft/messages.js';
import type { Micros } from '../ports.js';
import type { Caller } from '../raft/clients.js';
import { packCommands } from '../raft/entries.js';
import { stamp } from './wire.js';

export interface Proposal extends Caller {
  readonly entry: Uint8Array;
}

/** One event, and so one record, carries at most this many bytes, or one batch. */
const PROPOSE_BYTES_MAX = 4 * 1024 * 1024;
/** In a packed entry before the batch: its length, and Raft's kind of entry. */
export const PACKED_HEAD_BYTES = 5;

/** All entries are given the same time. */
export function proposeEvents(
  proposals: readonly Proposal[],
  timeMicros: number,
  now: Micros,
): readonly RaftEvent[] {
  const events: RaftEvent[] = [];
  let from = 0;
  let bytes = 0;
  for (const [at, { entry }] of proposals.entries()) {
    if (at > from && bytes + entry.length > PROPOSE_BYTES_MAX) {
      events.push(eventOf(proposals.slice(from, at), timeMicros, now));
      from = at;
      bytes = 0;
    }
    bytes += entry.length;
  }
  if (from < proposals.length) events.push(eventOf(proposals.slice(from), timeMicros, now));
  return events;
}

function eventOf(batch: readonly Proposal[], timeMicros: number, now: Micros): RaftEvent {
  const entries = packCommands(batch.map(({ entry }) => entry));
  let at = 0;
  for (const { entry } of batch) {
    stamp(entries, at + PACKED_HEAD_BYTES, timeMicros);
    at += PACKED_HEAD_BYTES + entry.length;
  }
  const waiters = batch.map(({ client, correlation }): Caller => ({ client, correlation }));
  return { type: 'propose', now, count: batch.length, entries, waiters };
}
