/**
 * Keeps the data of refused commands out of the log. During a shortage, the leader replaces each
 * such command with a small one. The command still needs its place in the log, because its session
 * must record the refusal, or return the result of an earlier copy.
 *
 * Servers refuse most writes earlier (`full-peers.ts`). Locks and writes in flight still reach the
 * leader of a key/value or durable store. Lock requests of up to 512 bytes stay unchanged.
 */
import { MalformedMessage } from '../codec/fields.js';
import type { StateMachine } from './state-machine.js';
import { encodeCommands, readEntry } from './wire.js';

/** The caller must mark the result with the shortage, or the replacements would be executed. */
export function entryWithoutRefusedData(entry: Uint8Array, machine: StateMachine): Uint8Array {
  const batch = { session: 0, first: 0, commands: [] as [number, Uint8Array][] };
  let isChanged = false;
  try {
    readEntry(entry, {
      begin: () => {},
      open: () => {},
      batch: (session, first) => {
        Object.assign(batch, { session, first });
        return true;
      },
      command: (sequence, command) => {
        const replacement = machine.withoutRefusedData?.(command) ?? command;
        isChanged ||= replacement !== command;
        batch.commands.push([sequence, replacement]);
      },
    });
  } catch (error) {
    // The entry is one of the leader's own, or has a command that every replica will reject.
    if (error instanceof MalformedMessage) return entry;
    throw error;
  }
  return isChanged ? encodeCommands(batch) : entry;
}
