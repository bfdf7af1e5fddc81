/** Connects a process without replicas to the servers of a cluster. */
import type { ClientRole } from '../../../actors/client-address.js';
import type { StoreAccess } from '../store-access.js';
import {
  type ConnectOptions,
  dialInRounds,
  routeToServers,
  withinConnectTimeout,
} from './first-connection.js';
import { NODE_PORTS } from './node-ports.js';
import { RemoteStore } from './remote-store.js';

/** Rejects with `USAGE`, with `INPUT` for unusable certificates, `REFUSED` or `UNREACHABLE`. */
export function connectToServers(
  content: string,
  role: ClientRole,
  options: ConnectOptions,
  roundsMax = Infinity,
): Promise<StoreAccess> {
  return withinConnectTimeout(options, async (over) => {
    const usesTls = options.certs !== undefined;
    const route = routeToServers(options);
    const store = new RemoteStore({ content, role, ...route, usesTls }, NODE_PORTS);
    await dialInRounds(() => store.connect(over), over, { roundsMax });
    return store;
  });
}
