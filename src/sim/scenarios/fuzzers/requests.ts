/** Requests for the client fuzzers. Each has a number that identifies it on the wire. */
import { ByteReader } from '../../../../actors/codec/bytes.js';
import type { Outcome } from '../../../../actors/rsm/requests.js';
import { decodeQueries, readEntry } from '../../../../actors/rsm/wire.js';

export function numbered(id: number, sizeBytes = 4): Uint8Array {
  const bytes = new Uint8Array(sizeBytes);
  for (let at = 0; at < 4; at++) bytes[at] = id >>> (8 * at);
  return bytes;
}

export function idOf(bytes: Uint8Array): number {
  return new ByteReader(bytes).u32();
}

export function wordsOf(outcome: Outcome): string {
  if (outcome.ok) return `${idOf(outcome.result)} ${outcome.isRepeated}`;
  return `${outcome.error} ${outcome.isUnknown}`;
}

/** A batch as a replica reads it. */
export interface Unpacked {
  opens: boolean;
  session: number;
  first: number;
  readonly parts: Uint8Array[];
  readonly sequences: number[];
}

export function unpack(isRead: boolean, payload: Uint8Array): Unpacked {
  const batch: Unpacked = { opens: false, session: 0, first: 0, parts: [], sequences: [] };
  if (isRead) return { ...batch, parts: [...decodeQueries(payload)] };
  readEntry(payload, {
    begin: () => {},
    open: () => {
      batch.opens = true;
    },
    batch: (session, first) => {
      Object.assign(batch, { session, first });
      return true;
    },
    command: (sequence, command) => {
      batch.sequences.push(sequence);
      batch.parts.push(command);
    },
  });
  return batch;
}
