/**
 * A fast path for encoding small events whose fields are short ASCII strings, unsigned integers and
 * booleans. It writes the same MessagePack bytes as `encodeStructured`, without that function's
 * check for shared references and without msgpackr's setup cost per call.
 */

/** Up to these sizes, MessagePack's header is a single byte. */
const FIELDS_MAX = 15;
const TEXT_LENGTH_MAX = 31;
export const FLAT_BYTES_MAX = 1 + 2 * FIELDS_MAX * (1 + TEXT_LENGTH_MAX);

/** Returns the number of bytes that it has written, or undefined if the event is not flat. */
export function writeFlatEvent(event: object, bytes: Uint8Array): number | undefined {
  if (Object.getPrototypeOf(event) !== Object.prototype || event.constructor !== Object)
    return undefined;
  const keys = Object.keys(event);
  if (keys.length > FIELDS_MAX) return undefined;
  // A getter may send another event, which would overwrite `bytes`. So all getters run first.
  const values = Object.values(event);
  bytes[0] = 0x80 | keys.length;
  let at: number | undefined = 1;
  for (let index = 0; index < keys.length; index++) {
    at = keys[index] === '__proto__' ? undefined : writeValue(keys[index], bytes, at);
    if (at !== undefined) at = writeValue(values[index], bytes, at);
    if (at === undefined) return undefined;
  }
  return at;
}

function writeValue(value: unknown, bytes: Uint8Array, start: number): number | undefined {
  let at = start;
  if (typeof value === 'string') {
    if (value.length > TEXT_LENGTH_MAX) return undefined;
    bytes[at++] = 0xa0 | value.length;
    for (let index = 0; index < value.length; index++) {
      const code = value.charCodeAt(index);
      if (code > 0x7f) return undefined;
      bytes[at++] = code;
    }
  } else if (typeof value === 'boolean') bytes[at++] = value ? 0xc3 : 0xc2;
  else if (typeof value !== 'number' || !Object.is(value >>> 0, value)) return undefined;
  else if (value < 0x80) bytes[at++] = value;
  else {
    const size = value < 0x100 ? 1 : value < 0x10000 ? 2 : 4;
    bytes[at++] = size === 1 ? 0xcc : size === 2 ? 0xcd : 0xce;
    for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) bytes[at++] = value >>> shift;
  }
  return at;
}
