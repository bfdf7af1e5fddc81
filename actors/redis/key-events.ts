/**
 * What keyspace notifications are about: something was done to a key. The classes are letters of
 * the setting `notify-keyspace-events`, and bits here.
 */
import { ByteReader, ByteWriter } from '../codec/bytes.js';

/** In the order in which Redis writes them. */
const CLASSES = 'g$lshzxetdnKE';

function bitOf(letter: string): number {
  const at = CLASSES.indexOf(letter);
  return at < 0 ? 0 : 1 << at;
}

/** Classes of events. */
export const EVENT = {
  /** Whatever a key holds: it was deleted, renamed, or is to expire. */
  generic: bitOf('g'),
  string: bitOf('$'),
  expired: bitOf('x'),
  /** A key has come to be there. */
  new: bitOf('n'),
  /** The keys of a database are gone, or are those of another; nobody publishes that. */
  flushed: 1 << 20,
  /** Another has begun to tell: something may have been missed. */
  missed: 1 << 21,
  /** Not a change: it numbers its batch (see `BatchNumber`). Older servers ignore it. */
  numbered: 1 << 22,
} as const;

/** What those must hear who keep what they have read. */
export const CHANGES = EVENT.generic | EVENT.string | EVENT.expired | EVENT.flushed | EVENT.missed;

/** Told at `__keyspace@0__:key`, and at `__keyevent@0__:event`. */
export const [TO_KEYSPACE, TO_KEYEVENT] = [bitOf('K'), bitOf('E')] as const;

/** As Redis says what there is; nobody here tells what was looked for and not found (`m`). */
export const EVENT_LETTERS = 'Ag$lshzxeKEtdn';
/** What `A` stands for. */
const ALL = [...'g$lshzxetd'].reduce((bits, letter) => bits | bitOf(letter), 0);

/** Undefined: a letter is none. */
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
  /** The bit of its class. */
  readonly type: number;
  /** In Redis's words: `set`, `del`. */
  readonly name: string;
  readonly key: Uint8Array;
  /** The number of the database. */
  readonly database: number;
}

/** Where a state machine tells them; whether anybody hears is no part of the replicated state. */
export interface KeyEvents {
  /** Classes that somebody wants to hear of. */
  readonly wanted: number;
  /** The key is a view. */
  tell(event: KeyEvent): void;
}

export const UNHEARD: KeyEvents = { wanted: 0, tell: () => {} };

export function encodeEvents(events: readonly KeyEvent[]): Uint8Array {
  const writer = new ByteWriter();
  for (const { type, name, key, database } of events) {
    writer.u32(type).text(name).bytes(key).u8(database);
  }
  return writer.finish();
}

/** Keys are views. Throws `MalformedMessage`. */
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
 * The position of a batch of events among those that one replica sends to one server. The network
 * may drop batches, and the receiver detects that by a gap.
 */
export interface BatchNumber {
  /** The replica's time when the server registered. It changes when the replica restarts. */
  readonly stream: number;
  /** Counts the batches of a stream from 0. */
  readonly sequence: number;
}

/** The event that comes first in a batch. */
export function numberingEvent({ stream, sequence }: BatchNumber): KeyEvent {
  const key = new ByteWriter(16).number(stream).number(sequence).finish();
  return { type: EVENT.numbered, name: '', key, database: 0 };
}

/** The reverse of `numberingEvent`. Throws `MalformedMessage`. */
export function batchNumberOf({ key }: KeyEvent): BatchNumber {
  const reader = new ByteReader(key);
  return { stream: reader.number(), sequence: reader.number() };
}

/** What a port wants to hear of from now on, and since when it does, in Unix milliseconds. */
export interface Wanted {
  /** 0: of nothing any more. */
  readonly wanted: number;
  readonly madeAt: number;
  /** It has just begun to listen, and can have missed nothing. */
  readonly isNew: boolean;
}

export function encodeWanted({ wanted, madeAt, isNew }: Wanted): Uint8Array {
  return new ByteWriter(13)
    .u32(wanted)
    .number(madeAt)
    .u8(isNew ? 1 : 0)
    .finish();
}

export function decodeWanted(bytes: Uint8Array): Wanted {
  const reader = new ByteReader(bytes);
  return { wanted: reader.u32(), madeAt: reader.count(), isNew: reader.u8() === 1 };
}
