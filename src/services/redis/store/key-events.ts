/**
 * Key events, which drive keyspace notifications and client tracking. Each event class is a letter
 * in the `notify-keyspace-events` setting and a bit in a mask here.
 */

import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { count, flag, struct, u32 } from '../../../../actors/codec/schema.js';

/** The class letters, in the order in which Redis prints them. */
const CLASSES = 'g$lshzxetdnKE';

function bitOf(letter: string): number {
  const at = CLASSES.indexOf(letter);
  return at < 0 ? 0 : 1 << at;
}

/** The event classes. */
export const EVENT = {
  /** Events that apply to any type, such as `del`, `rename_to` and `expire`. */
  generic: bitOf('g'),
  string: bitOf('$'),
  expired: bitOf('x'),
  /** A key was created. */
  new: bitOf('n'),
  /** A database was flushed or swapped. Used for client tracking and never published. */
  flushed: 1 << 20,
  /** Events may have been lost, for example because the leader changed. */
  missed: 1 << 21,
  /**
   * Marks an event that carries the number of its batch (see `BatchNumber`) instead of a key
   * change.
   */
  numbered: 1 << 22,
} as const;

/** The classes that client tracking needs. */
export const CHANGES = EVENT.generic | EVENT.string | EVENT.expired | EVENT.flushed | EVENT.missed;

/** The flags that publish to `__keyspace@0__:key` and to `__keyevent@0__:event`. */
export const [TO_KEYSPACE, TO_KEYEVENT] = [bitOf('K'), bitOf('E')] as const;

/** The valid letters, for error messages. Key-miss events (`m`) are not supported. */
export const EVENT_LETTERS = 'Ag$lshzxeKEtdn';
/** The classes that the alias `A` stands for. */
const ALL = [...'g$lshzxetd'].reduce((bits, letter) => bits | bitOf(letter), 0);

/** Parses the setting into a bit mask. Returns undefined if a letter is invalid. */
export function parseEvents(text: string): number | undefined {
  let bits = 0;
  for (const letter of text) {
    const bit = letter === 'A' ? ALL : bitOf(letter);
    if (bit === 0) return undefined;
    bits |= bit;
  }
  return bits;
}

export function textOfEvents(bits: number): string {
  const hasAll = (bits & ALL) === ALL;
  const letters = [...CLASSES].filter((letter) => {
    const isSaid = hasAll && letter !== 'K' && letter !== 'E';
    return (bits & bitOf(letter)) !== 0 && !isSaid;
  });
  return `${hasAll ? 'A' : ''}${letters.join('')}`;
}

export interface KeyEvent {
  /** The bit of the event's class. */
  readonly type: number;
  /** Redis's name for the event, such as `set` or `del`. */
  readonly name: string;
  readonly key: Uint8Array;
  /** The database index. */
  readonly database: number;
}

/** Receives a state machine's key events. Listeners are not part of the replicated state. */
export interface KeyEvents {
  /** The classes that at least one listener needs. */
  readonly wanted: number;
  /** Emits an event. Its key is a view, so the receiver must copy it to keep it. */
  emit(event: KeyEvent): void;
}

export const NO_LISTENERS: KeyEvents = { wanted: 0, emit: () => {} };

export function encodeEvents(events: readonly KeyEvent[]): Uint8Array {
  const writer = new ByteWriter();
  for (const { type, name, key, database } of events) {
    writer.u32(type).text(name).bytes(key).u8(database);
  }
  return writer.finish();
}

/** The decoded keys are views of `bytes`. Throws `MalformedMessage`. */
export function decodeEvents(bytes: Uint8Array): readonly KeyEvent[] {
  const reader = new ByteReader(bytes);
  const events: KeyEvent[] = [];
  while (!reader.isAtEnd) {
    const [type, name, key] = [reader.u32(), reader.text(), reader.bytes()];
    events.push({ type, name, key, database: reader.u8() });
  }
  return events;
}

/**
 * The position of a batch among the batches that one replica sends to one server. The network may
 * drop batches, and the server detects a dropped batch as a gap in the sequence.
 */
export interface BatchNumber {
  /** The replica's time when the server registered. It changes when the replica restarts. */
  readonly stream: number;
  /** Counts the batches of a stream from 0. */
  readonly sequence: number;
}

/** Returns the event that starts a batch and carries its number. */
export function numberingEvent({ stream, sequence }: BatchNumber): KeyEvent {
  const key = new ByteWriter(16).number(stream).number(sequence).finish();
  return { type: EVENT.numbered, name: '', key, database: 0 };
}

/** The reverse of `numberingEvent`. Throws `MalformedMessage`. */
export function batchNumberOf({ key }: KeyEvent): BatchNumber {
  const reader = new ByteReader(key);
  return { stream: reader.number(), sequence: reader.number() };
}

/** A server's registration for key events. */
export const REGISTRATION = struct({
  /** The event classes to send. 0 cancels the registration. */
  wanted: u32,
  /** The Unix time in milliseconds at which the server's setting last changed. */
  madeAt: count,
  /** The server has only just started tracking, so it cannot have missed an event. */
  isNew: flag,
});
