/** Connects a process without replicas to the servers of a cluster. */
import type { ClientRole } from '../../../actors/client-address.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { isLoopback, parsePlace } from '../../runtime/gateway/place.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import type { Place } from '../../runtime/gateway/transport.js';
import { onAbort, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import type { NamesOf } from '../../runtime/support/misspelt.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { TIMEOUT_MS_MAX } from '../clients/base-client.js';
import type { StoreAccess } from '../store-access.js';
import { backOff, NODE_PORTS } from './node-ports.js';
import { CONNECT_TIMEOUT_MS, RemoteStore } from './remote-store.js';
import { clusterCandidates } from './server-connector.js';

/** The options of `connectStore`, which `connectDurable` accepts too. */
export interface ConnectOptions {
  /** The peer ports of some servers, each as `HOST[:PORT]`. The client learns of the others. */
  readonly servers: readonly string[];
  /** The folder from `conclave cert app`; default: none, which allows only local servers. */
  readonly certs?: string;
  /** How long the first connection may take; default 10,000. */
  readonly connectTimeoutMs?: number;
  /** Aborts the first connection. It has no effect later. */
  readonly signal?: AbortSignal;
}

export const CONNECT_OPTIONS: NamesOf<ConnectOptions> = {
  servers: 0,
  certs: 0,
  connectTimeoutMs: 0,
  signal: 0,
};

/** Rejects with `USAGE`, with `INPUT` for unusable certificates, `REFUSED` or `UNREACHABLE`. */
export async function connectToServers(
  content: string,
  role: ClientRole,
  options: ConnectOptions,
  roundsMax = Infinity,
): Promise<StoreAccess> {
  const { certs, connectTimeoutMs = CONNECT_TIMEOUT_MS } = options;
  if (typeof connectTimeoutMs !== 'number' || !(connectTimeoutMs > 0)) {
    throw usage(`connectTimeoutMs must be a number above 0, not ${String(connectTimeoutMs)}`);
  }
  const places = placesOf(options);
  const transport = new SocketTransport(
    certs === undefined ? certs : new Certificates(certs, 'app'),
  );
  const isAllowed = ({ host }: Place): boolean => certs !== undefined || isLoopback(host);
  const candidates = clusterCandidates(places, NODE_PORTS.loop, isAllowed);
  const usesTls = certs !== undefined;
  const store = new RemoteStore({ content, role, transport, candidates, usesTls }, NODE_PORTS);
  const over = new AbortController();
  const timer = setTimeout(() => over.abort(), Math.min(connectTimeoutMs, TIMEOUT_MS_MAX));
  const unsubscribe = onAbort(signalOf(options), () => over.abort());
  try {
    let problem: string | undefined;
    for (let round = 0; round < roundsMax && !over.signal.aborted; round++) {
      const failure = await store.connect(over.signal);
      if (failure === undefined) return store;
      if (failure.code === 'REFUSED') throw failure;
      // A round that the timeout has cut short explains less than a complete one.
      if (problem === undefined || !over.signal.aborted) problem = failure.message;
      await backOff(round, over.signal);
    }
    const remedy = "check that the servers run, and that 'servers' lists their peer ports";
    throw new ConclaveError('UNREACHABLE', `${problem}; ${remedy}`);
  } finally {
    clearTimeout(timer);
    unsubscribe();
  }
}

function placesOf({ servers, certs }: ConnectOptions): readonly Place[] {
  if (
    !Array.isArray(servers) ||
    servers.length === 0 ||
    servers.some((it) => typeof it !== 'string')
  ) {
    throw usage("the option 'servers' must list at least one address, such as ['127.0.0.1:6370']");
  }
  if (certs !== undefined && typeof certs !== 'string') throw usage('certs must name a folder');
  return servers.map((text: string) => {
    const place = parsePlace(text.trim());
    if (certs !== undefined || isLoopback(place.host)) return place;
    throw usage(
      `${text} is not a loopback address: set 'certs' to a folder from 'conclave cert app'`,
    );
  });
}
