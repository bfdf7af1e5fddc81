/** The options of a remote client, and its first connection. */
import { Certificates } from '../../runtime/gateway/certificates.js';
import { isLoopback, parsePlace } from '../../runtime/gateway/place.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import type { Place } from '../../runtime/gateway/transport.js';
import { onAbort, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import type { NamesOf } from '../../runtime/support/misspelt.js';
import { clearTimeout, setTimeout, TIMER_MS_MAX } from '../../runtime/support/timers.js';
import { backOff, NODE_PORTS } from './node-ports.js';
import { type ConnectorOptions, clusterCandidates } from './server-connector.js';

export const CONNECT_TIMEOUT_MS = 10_000;
const CHECK_SERVERS = "check that the servers run, and that 'servers' lists their peer ports";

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

/** The way to the servers of a cluster. Throws `USAGE`, or `INPUT` for unusable certificates. */
export function routeToServers(
  options: ConnectOptions,
): Pick<ConnectorOptions, 'transport' | 'candidates'> {
  const { certs } = options;
  const places = placesOf(options);
  const transport = new SocketTransport(
    certs === undefined ? certs : new Certificates(certs, 'app'),
  );
  const isAllowed = ({ host }: Place): boolean => certs !== undefined || isLoopback(host);
  return { transport, candidates: clusterCandidates(places, NODE_PORTS.loop, isAllowed) };
}

/** Runs `connect` with a signal that aborts at the timeout. Rejects with `USAGE` for a bad one. */
export async function withinConnectTimeout<T>(
  options: Pick<ConnectOptions, 'connectTimeoutMs' | 'signal'>,
  connect: (over: AbortSignal) => Promise<T>,
): Promise<T> {
  const { connectTimeoutMs = CONNECT_TIMEOUT_MS } = options;
  if (typeof connectTimeoutMs !== 'number' || !(connectTimeoutMs > 0)) {
    throw usage(`connectTimeoutMs must be a number above 0, not ${String(connectTimeoutMs)}`);
  }
  const over = new AbortController();
  const timer = setTimeout(() => over.abort(), Math.min(connectTimeoutMs, TIMER_MS_MAX));
  const unsubscribe = onAbort(signalOf(options), () => over.abort());
  try {
    return await connect(over.signal);
  } finally {
    clearTimeout(timer);
    unsubscribe();
  }
}

/** Repeats `round` until it succeeds. Rejects with `REFUSED` or `UNREACHABLE`. */
export async function dialInRounds(
  round: () => Promise<ConclaveError | undefined>,
  over: AbortSignal,
  { roundsMax = Infinity, remedy = CHECK_SERVERS },
): Promise<void> {
  let problem: string | undefined;
  for (let count = 0; count < roundsMax && !over.aborted; count++) {
    const failure = await round();
    if (failure === undefined) return;
    if (failure.code === 'REFUSED') throw failure;
    // A round that the timeout has cut short explains less than a complete one.
    if (problem === undefined || !over.aborted) problem = failure.message;
    await backOff(count, over);
  }
  throw new ConclaveError('UNREACHABLE', `${problem}; ${remedy}`);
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
