/**
 * The messages of a session, in which a server or a remote caller passes its calls and reads to the
 * active server. A batch of them has one byte for each message's form, and then:
 *
 *     CALL or REPLY   correlation | name of the driver | payload
 *     STRUCTURED      the message, in the format of `runtime/structured/`
 */
import { ByteReader, ByteWriter } from '../../../../../actors/codec/bytes.js';
import type { Address } from '../../../../../actors/ports.js';
import type { Failure } from '../../../../runtime/host/failure.js';
import { decodeStructured, encodeStructured } from '../../../../runtime/structured/structured.js';
import type { ActorHealth } from '../../application/health.js';
import type { Answer, Question } from '../../threads/feed.js';

const FORMS = ['call', 'reply'] as const;
const STRUCTURED = FORMS.length;

/** A call to a driver, or its reply. */
export interface Carried<Type extends 'call' | 'reply'> {
  readonly type: Type;
  readonly driver: Address;
  readonly correlation: number;
  readonly payload: Uint8Array;
}

/** `name` is that of an actor or a family. */
export interface Command {
  readonly type: 'kill' | 'restart';
  readonly name: string;
}

/** The health of each actor and family, as plain data. */
export type HealthReport = Record<
  string,
  Omit<ActorHealth, 'lastError'> & { readonly lastError: Failure | undefined }
>;

/** The answer to `hello`. */
export interface Admission {
  readonly type: 'admitted';
  /** It differs from the id in the `hello` if that one has expired. */
  readonly caller: number;
  /** See `outline.ts`. */
  readonly outline: string;
  /** Undefined on a single server. */
  readonly active: { readonly server: string; readonly version: string } | undefined;
}

export type ToActive =
  /** The first message of a server. */
  | { readonly type: 'open'; readonly slot: number }
  /** The first message of a remote caller, with its id, or 0. It then waits for its `Admission`. */
  | { readonly type: 'hello'; readonly caller: number }
  /** A remote caller closes, and gives up its id. */
  | { readonly type: 'leave' }
  | Carried<'call'>
  | {
      readonly type: 'question';
      readonly id: number;
      readonly driver: Address;
      readonly question: Question;
    }
  | { readonly type: 'withdraw'; readonly id: number }
  | { readonly type: 'command'; readonly id: number; readonly command: Command }
  /** The answer to `pause`. The caller keeps its further requests for the next active server. */
  | { readonly type: 'paused' };

export type FromActive =
  | Admission
  /** The other answer to `hello`. */
  | { readonly type: 'refused'; readonly error: Failure }
  | Carried<'reply'>
  | { readonly type: 'answer'; readonly id: number; readonly answer: Answer }
  /** Ends a command, or a question that has failed. */
  | { readonly type: 'done'; readonly id: number; readonly error: Failure | undefined }
  /** The driver has restarted, and may have lost pending calls. */
  | { readonly type: 'resend'; readonly driver: Address }
  | {
      readonly type: 'crashed';
      readonly driver: Address;
      readonly error: Failure;
      readonly restartInMs: number | undefined;
    }
  | { readonly type: 'health'; readonly health: HealthReport }
  /** The server is about to hand over. */
  | { readonly type: 'pause' };

export function encodeBatch(messages: readonly (ToActive | FromActive)[]): Uint8Array {
  const writer = new ByteWriter(128 * messages.length);
  for (const message of messages) {
    if (message.type === 'call' || message.type === 'reply') {
      const { type, correlation, driver, payload } = message;
      writer.u8(FORMS.indexOf(type)).number(correlation).text(driver).bytes(payload);
    } else writer.u8(STRUCTURED).bytes(encodeStructured(message, { isStrict: false }));
  }
  return writer.finishInPlace();
}

/** Payloads are views of the batch. */
export function decodeBatch<Message extends ToActive | FromActive>(batch: Uint8Array): Message[] {
  const messages: unknown[] = [];
  for (const reader = new ByteReader(batch); !reader.isAtEnd;) {
    const type = FORMS[reader.u8()];
    if (type === undefined) messages.push(decodeStructured(reader.bytes()));
    else {
      const correlation = reader.number();
      messages.push({ type, driver: reader.text(), correlation, payload: reader.bytes() });
    }
  }
  return messages as Message[];
}
