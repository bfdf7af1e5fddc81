/** S53, disk output: a snapshot and the log tail after it fill records of bounded size. */
import { forEachPacked } from '../../../../../../actors/log-cache.js';
import { splitHeader } from '../../../../../../actors/raft/framing.js';

const RECORD_BYTES = 1 << 20;
const ENTRIES = 1;

export type WrittenRecord = Uint8Array | readonly Uint8Array[];

/** `piecesBytesMax`: a larger snapshot belongs into a file. */
export function checkRecords(
  records: readonly WrittenRecord[],
  piecesBytesMax: number,
): string | undefined {
  let piecesBytes = 0;
  let roomBytes = 0;
  for (const record of records) {
    // The marker has no payload.
    if (record instanceof Uint8Array) continue;
    const [header, ...parts] = record;
    const [kind] = splitHeader(header as Uint8Array).fields as [number];
    if (kind !== ENTRIES) {
      const bytes = parts.reduce((sum, { length }) => sum + length, 0);
      const isFitting = piecesBytes % RECORD_BYTES === 0 && bytes > 0 && bytes <= RECORD_BYTES;
      if (!isFitting) return `a piece of ${bytes} bytes behind ${piecesBytes} of a snapshot`;
      piecesBytes += bytes;
      continue;
    }
    const sizes: number[] = [];
    for (const part of parts) forEachPacked(part, ({ length }) => sizes.push(length));
    if ((sizes[0] ?? 0) <= roomBytes) return 'a record of entries that the one before had room for';
    roomBytes = sizes.reduce((room, it) => room - it, RECORD_BYTES);
    if (roomBytes < 0 && sizes.length > 1) return `a record of ${RECORD_BYTES - roomBytes} bytes`;
  }
  return piecesBytes > piecesBytesMax ? `a snapshot of ${piecesBytes} bytes in the log` : undefined;
}
