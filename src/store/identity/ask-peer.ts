/** Sends a question to another server, given its address as `HOST:PORT`. */
import type { Certificates } from '../../runtime/gateway/certificates.js';
import { isLoopback, parsePlace } from '../../runtime/gateway/place.js';
import { askPlace } from '../../runtime/gateway/questions.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { type PeerWatchHost, QUESTION_TIMEOUT_MS } from './peer-watch.js';

/** Rejects with `UNREACHABLE` or `REFUSED`. Without certificates, only this machine is dialled. */
export async function askPeer(
  certificates: Certificates | undefined,
  address: string,
  question: object,
  timeoutMs = QUESTION_TIMEOUT_MS,
): Promise<Readonly<Record<string, unknown>>> {
  const place = parsePlace(address);
  if (certificates === undefined && !isLoopback(place.host)) {
    throw new ConclaveError('REFUSED', 'it is not on this machine, so it needs --certs');
  }
  return askPlace(new SocketTransport(certificates), place, question, timeoutMs);
}

/** The `ask` of a `PeerWatch`. It drops the reason for a failure, which the gateway reports. */
export function askPeerWith(certificates: Certificates | undefined): PeerWatchHost['ask'] {
  return (address, question, done) => {
    void askPeer(certificates, address, question).then(done, () => done(undefined));
  };
}
