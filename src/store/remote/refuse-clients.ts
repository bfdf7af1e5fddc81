/** Answers the remote clients of a server that serves none, so that they do not keep trying. */
import type { ClientAcceptor } from '../../runtime/gateway/client-tunnel.js';
import { clientFrame, TO_CLIENT } from './client-protocol.js';

export function refuseClients(reason: string): ClientAcceptor {
  const refusal = { type: 'refused', reason, isFinal: true } as const;
  return (connection) => {
    connection.end(clientFrame(TO_CLIENT, refusal));
    return { received: () => {}, drained: () => {}, closed: () => {} };
  };
}
