/** Decodes the batches that a client sends. */
import { decodeQueries, readEntry } from '../../../../actors/rsm/wire.js';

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
