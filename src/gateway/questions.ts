/**
 * What a server may be asked before it knows who asks: one frame with a question and one with the
 * answer, both JSON, on a connection of their own. So servers find out who is who, and a new one
 * asks to be let in.
 */

import { ConclaveError, messageOf } from '../errors.js';
import { clearTimeout, setTimeout } from '../timers.js';
import { BadFrame, FrameReader, frameOf, QUESTION } from './frames.js';
import type { Connection, Place, Transport } from './transport.js';

/** Whoever asks knows what he wants to hear. */
export type Answerer = (question: Readonly<Record<string, unknown>>) => Promise<object>;

/** An answer names all servers of a cluster. */
const ANSWER_BYTES_MAX = 256 * 1024;
const ENDED = 'it closed the connection without answering; it may be starting or stopping';

/**
 * Resolves with the answer of whoever listens there. Rejects with `UNREACHABLE` when there is none
 * in time, and with `REFUSED`; the message is the reason.
 */
export function askPlace(
  transport: Transport,
  place: Place,
  question: object,
  timeoutMs: number,
): Promise<Readonly<Record<string, unknown>>> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => reject(new ConclaveError('UNREACHABLE', reason));
    const reader = new FrameReader((body) => {
      const answer = parsed(body);
      const { refused } = answer;
      if (typeof refused === 'string') reject(new ConclaveError('REFUSED', refused));
      else resolve(answer);
      connection.destroy();
    });
    reader.limitBytes = ANSWER_BYTES_MAX;
    const timer = setTimeout(() => {
      fail('it does not answer');
      connection.destroy();
    }, timeoutMs);
    const connection: Connection = transport.dial(place, {
      opened: () => connection.write([questionFrame(question)]),
      received: (bytes) => {
        try {
          reader.read(bytes);
        } catch (error) {
          if (!(error instanceof BadFrame)) throw error;
          fail('that is not the peer port of a Conclave server: check the address');
          connection.destroy();
        }
      },
      drained: () => {},
      closed: (reason) => {
        clearTimeout(timer);
        fail(reason ?? ENDED);
      },
    });
  });
}

/** Answers a question, and ends the connection. Throws `BadFrame` when it is none. */
export function answerQuestion(connection: Connection, body: Buffer, answerer: Answerer): void {
  answerer(parsed(body)).then(
    (answer) => connection.end(questionFrame(answer)),
    (error: unknown) => connection.end(questionFrame({ refused: messageOf(error) })),
  );
}

export function questionFrame(value: object): Uint8Array {
  return frameOf(QUESTION, new TextEncoder().encode(JSON.stringify(value)));
}

function parsed(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = body[0] === QUESTION ? JSON.parse(body.toString('utf8', 1)) : undefined;
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  } catch {
    // What is no JSON is no question either.
  }
  throw new BadFrame('neither a question nor an answer');
}
