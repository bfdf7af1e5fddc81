/** Framing of messages and records: a two-byte header length, the header, then the payload. */
import { MalformedMessage, unpackPart } from '../codec/fields.js';
import { type Encodable, encodeBehind } from '../codec/positional.js';

const HEADER_BYTES_MAX = 0xffff;

export function headerOf(fields: Encodable): Uint8Array {
  const header = encodeBehind(2, fields);
  const byteLength = header.length - 2;
  if (byteLength > HEADER_BYTES_MAX) throw new RangeError(`a header of ${byteLength} bytes`);
  header[0] = byteLength;
  header[1] = byteLength >>> 8;
  return header;
}

/** Decodes the header. `rest` is a view of the payload, not a copy. */
export function splitHeader(bytes: Uint8Array): { fields: unknown; rest: Uint8Array } {
  const end = 2 + ((bytes[0] ?? 0) | ((bytes[1] ?? 0) << 8));
  if (bytes.length < end) throw new MalformedMessage('the header is cut off');
  return { fields: unpackPart(bytes, 2, end), rest: bytes.subarray(end) };
}
