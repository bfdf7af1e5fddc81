/** Packs the proposals of a turn, and their callers, into `propose` events for the Raft machine. */

import { limit } from '../../machines/limits.js';
import type { RaftEvent } from '../../machines/raft/messages.js';
import type { Micros } from '../ports.js';
import type { Caller } from '../raft/clients.js';
import { packCommands } from '../raft/entries.js';
import { entryWithoutRefusedData } from './refused-data.js';
import type { Shortage } from './shortage.js';
import type { StateMachine } from './state-machine.js';
import { markShortage, stamp } from './wire.js';

export interface Proposal extends Caller {
  readonly entry: Uint8Array;
}

/** The size limit of one event, and so of one log record. A single larger batch is not split. */
const PROPOSE_BYTES_MAX = limit('rsm.proposeBytes', 4 * 1024 * 1024, [1, 256]);
/** The header of a packed entry: its length and its Raft entry kind. */
export const PACKED_HEAD_BYTES = 5;

/**
 * Stamps all entries with the same time, and marks them if there is a `shortage`. Marked entries
 * lose the data that `machine` refuses. That machine must have applied every acknowledged command.
 */
export function proposeEvents(
  given: readonly Proposal[],
  timeMicros: number,
  now: Micros,
  shortage?: Shortage,
  machine?: StateMachine,
): readonly RaftEvent[] {
  const proposals =
    shortage === undefined || machine === undefined
      ? given
      : given.map((it) => ({ ...it, entry: entryWithoutRefusedData(it.entry, machine) }));
  const events: RaftEvent[] = [];
  let from = 0;
  let bytes = 0;
  for (const [at, { entry }] of proposals.entries()) {
    if (at > from && bytes + entry.length > PROPOSE_BYTES_MAX()) {
      events.push(eventOf(proposals.slice(from, at), timeMicros, now, shortage));
      from = at;
      bytes = 0;
    }
    bytes += entry.length;
  }
  if (from < proposals.length)
    events.push(eventOf(proposals.slice(from), timeMicros, now, shortage));
  return events;
}

function eventOf(
  batch: readonly Proposal[],
  timeMicros: number,
  now: Micros,
  shortage: Shortage | undefined,
): RaftEvent {
  const entries = packCommands(batch.map(({ entry }) => entry));
  let at = 0;
  for (const { entry } of batch) {
    stamp(entries, at + PACKED_HEAD_BYTES, timeMicros);
    if (shortage !== undefined) markShortage(entries, at + PACKED_HEAD_BYTES, shortage);
    at += PACKED_HEAD_BYTES + entry.length;
  }
  const waiters = batch.map(({ client, correlation }): Caller => ({ client, correlation }));
  return { type: 'propose', now, count: batch.length, entries, waiters };
}
