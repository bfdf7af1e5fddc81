/**
 * Listens on the peer port while the server bootstraps or checks its own address. It answers
 * queries, and refuses gateway connections.
 */

import { BadFrame, FrameReader, frameOf, HELLO, QUESTION } from '../../runtime/gateway/frames.js';
import { encodeGreeting } from '../../runtime/gateway/hello.js';
import { type Answerer, answerQuestion } from '../../runtime/gateway/questions.js';
import type {
  Accepted,
  ConnectionHandler,
  Listener,
  Place,
  Transport,
} from '../../runtime/gateway/transport.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';

/** Every connection is closed after this long, even if it has not finished its query. */
const CONNECTION_TIMEOUT_MS = 5_000;
const REFUSED = 'it is still bootstrapping, or checking its own address';

/** Rejects with `LISTEN`. */
export function openBootstrapListener(
  transport: Transport,
  place: Place,
  answerer: Answerer,
): Promise<Listener> {
  return transport.listen(place, (accepted) => visitorOf(accepted, answerer));
}

function visitorOf({ connection, refusal }: Accepted, answerer: Answerer): ConnectionHandler {
  const timer = setTimeout(() => connection.destroy(), CONNECTION_TIMEOUT_MS);
  const reader = new FrameReader((body) => {
    const refused = refusal ?? REFUSED;
    if (body[0] === QUESTION) {
      const refuse = (): Promise<object> => Promise.reject(new Error(refused));
      answerQuestion(connection, body, refusal === undefined ? answerer : refuse);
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
