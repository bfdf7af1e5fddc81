/**
 * Building blocks for decoders. Each function checks one field of a message and throws
 * `MalformedMessage` if it has the wrong type. An actor logs and drops such a message.
 */
import { decodePart } from './positional.js';

/** A payload that is not valid in any version of the protocol. */
export class MalformedMessage extends Error {
  constructor(what: string) {
    super(`malformed message: ${what}`);
    this.name = 'MalformedMessage';
  }
}

/** The input ends inside a field. In a stream, the rest may still arrive. */
export class FieldCutOff extends MalformedMessage {
  /** The minimum number of bytes that are still needed. */
  readonly missingBytes: number;

  constructor(missingBytes: number) {
    super('a field is cut off');
    this.missingBytes = missingBytes;
  }
}

export function unpack(bytes: Uint8Array): unknown {
  return unpackPart(bytes, 0, bytes.length);
}

export function unpackPart(bytes: Uint8Array, start: number, end: number): unknown {
  try {
    return decodePart(bytes, start, end);
  } catch {
    throw new MalformedMessage('invalid MessagePack');
  }
}

export function array(value: unknown, lengthMin: number): readonly unknown[] {
  if (Array.isArray(value) && value.length >= lengthMin) return value;
  throw new MalformedMessage(`a list of at least ${lengthMin} items is expected`);
}

export function text(value: unknown): string {
  if (typeof value === 'string') return value;
  throw new MalformedMessage('a string is expected');
}

/** Checks for a non-negative integer. */
export function count(value: unknown): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw new MalformedMessage('a whole number is expected');
}

export function flag(value: unknown): boolean {
  if (typeof value === 'boolean') return value;
  throw new MalformedMessage('true or false is expected');
}
