/**
 * One-off requests to a server from a caller that need not be a member. Each uses its own
 * connection, with one JSON frame for the question and one for the answer. Servers use questions to
 * discover each other during bootstrap, and to ask to join a cluster.
 */

import { ConclaveError, messageOf } from '../support/errors.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import { BadFrame, FrameReader, frameOf, parseObject, QUESTION } from './frames.js';
import type { Connection, Place, Transport } from './transport.js';

/** Returns the answer to a question. A rejection is sent to the caller as a refusal. */
export type Answerer = (question: Readonly<Record<string, unknown>>) => Promise<object>;

/** Larger than a hello, because an answer may list all the servers of a cluster. */
const ANSWER_BYTES_MAX = 256 * 1024;
const ENDED = 'it closed the connection without answering; it may be starting or stopping';

/**
 * Sends a question to an address and resolves with the answer. Rejects with `UNREACHABLE` if there
 * is no answer in time, and with `REFUSED` on a refusal or a failed TLS handshake. The error's
 * message is the reason.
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
    let isInHandshake = false;
    const connection: Connection = transport.dial(place, {
      reached: () => {
        isInHandshake = true;
      },
      opened: () => {
        isInHandshake = false;
        connection.write([questionFrame(question)]);
      },
      received: (bytes) => {
        if (reader.tryRead(bytes)) return;
        fail('that is not the peer port of a Conclave server: check the address');
        connection.destroy();
      },
      drained: () => {},
      closed: (reason) => {
        clearTimeout(timer);
        // A proxy whose server is down closes the connection without a reason.
        if (isInHandshake && reason !== undefined) reject(new ConclaveError('REFUSED', reason));
        else fail(reason ?? ENDED);
      },
    });
  });
}

/**
 * Answers a question and closes the connection. Throws `BadFrame` if the body is not a question.
 */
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
  if (body[0] === QUESTION) return parseObject(body.toString('utf8', 1));
  throw new BadFrame('neither a question nor an answer');
}

/** The answer of a server that cannot answer yet. */
export const STILL_STARTING: Answerer = () => {
  return Promise.reject(new Error('this server is still starting'));
};
