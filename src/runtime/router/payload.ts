/** Helpers for payloads, which a sender may pass whole or as a list of parts. */

/**
 * Returns the total length of a payload. Throws a `TypeError` if a part is not a `Uint8Array`,
 * because the elements of another typed array would be truncated to bytes.
 */
export function payloadBytes(payload: Uint8Array | readonly Uint8Array[]): number {
  if (payload instanceof Uint8Array) return payload.length;
  let length = 0;
  for (const part of payload) {
    if (!(part instanceof Uint8Array))
      throw new TypeError('a payload must be a Uint8Array or an array of them');
    length += part.length;
  }
  return length;
}

/** Copies a payload into one new buffer, so that the sender may reuse its own. */
export function payloadCopy(payload: Uint8Array | readonly Uint8Array[]): Uint8Array {
  // Not `slice`, which returns a view when the payload is a `Buffer`.
  if (payload instanceof Uint8Array) return new Uint8Array(payload);
  const copy = new Uint8Array(payloadBytes(payload));
  copyPayload(payload, copy, 0);
  return copy;
}

/** Copies a payload into `target` at index `at`, where it must fit. Returns the index after it. */
export function copyPayload(
  payload: Uint8Array | readonly Uint8Array[],
  target: Uint8Array,
  at: number,
): number {
  if (payload instanceof Uint8Array) {
    target.set(payload, at);
    return at + payload.length;
  }
  let end = at;
  for (const part of payload) {
    target.set(part, end);
    end += part.length;
  }
  return end;
}
