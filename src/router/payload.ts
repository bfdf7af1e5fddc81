/** Payloads as senders give them: whole, or in parts that belong together. */

/**
 * The length of a payload in parts. Throws a `TypeError` for anything else: another kind of view
 * would arrive as so many cut numbers.
 */
export function payloadBytes(payload: Uint8Array | readonly Uint8Array[]): number {
  if (payload instanceof Uint8Array) return payload.length;
  let length = 0;
  for (const part of payload) {
    if (!(part instanceof Uint8Array)) throw new TypeError('a payload is a Uint8Array, or several');
    length += part.length;
  }
  return length;
}

/** A payload in one piece of its own: nothing that the sender does to its parts changes it. */
export function payloadCopy(payload: Uint8Array | readonly Uint8Array[]): Uint8Array {
  // The `slice` of a `Buffer` would be a view.
  if (payload instanceof Uint8Array) return new Uint8Array(payload);
  const copy = new Uint8Array(payloadBytes(payload));
  copyPayload(payload, copy, 0);
  return copy;
}

/** Puts it there, where there must be room; returns the place behind it. */
export function copyPayload(
  payload: Uint8Array | readonly Uint8Array[],
  target: Uint8Array,
  at: number,
): number {
  let end = at;
  for (const part of payload instanceof Uint8Array ? [payload] : payload) {
    target.set(part, end);
    end += part.byteLength;
  }
  return end;
}
