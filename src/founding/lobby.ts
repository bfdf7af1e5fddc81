/**
 * The peer port of a server that belongs to no cluster yet: it answers questions, and tells whoever
 * wants to be connected to come later.
 */

import { BadFrame, FrameReader, frameOf, HELLO, QUESTION } from '../gateway/frames.js';
import { encodeGreeting } from '../gateway/hello.js';
import { type Answerer, answerQuestion } from '../gateway/questions.js';
import type {
  Accepted,
  ConnectionHandler,
  Listener,
  Place,
  Transport,
} from '../gateway/transport.js';
import { clearTimeout, setTimeout } from '../timers.js';

/** A connection that has asked nothing by then is ended, and so is one that takes no answer. */
const PATIENCE_MS = 5_000;
const REFUSED = 'it is about to found a cluster, or to join one';

/** Rejects with `LISTEN`. */
export function openLobby(
  transport: Transport,
  place: Place,
  answerer: Answerer,
): Promise<Listener> {
  return transport.listen(place, (accepted) => visitorOf(accepted, answerer));
}

function visitorOf({ connection, refusal }: Accepted, answerer: Answerer): ConnectionHandler {
  const timer = setTimeout(() => connection.destroy(), PATIENCE_MS);
  const reader = new FrameReader((body) => {
    const refused = refusal ?? REFUSED;
    if (body[0] === QUESTION) {
      const turnAway = (): Promise<object> => Promise.reject(new Error(refused));
      answerQuestion(connection, body, refusal === undefined ? answerer : turnAway);
    } else if (body[0] === HELLO) {
      connection.end(frameOf(HELLO, encodeGreeting({ refused })));
    } else throw new BadFrame('neither a question nor a hello');
  });
  return {
    received: (bytes) => {
      try {
        reader.read(bytes);
      } catch (error) {
        if (!(error instanceof BadFrame)) throw error;
        connection.destroy();
      }
    },
    drained: () => {},
    closed: () => clearTimeout(timer),
  };
}
