/** The identity of this server within a multi-server cluster. */

import type { StoreServer } from '../../../machines/topology/layout.js';
import type { Certificates } from '../../runtime/gateway/certificates.js';
import type { ActorSystemOptions } from '../../runtime/host/system-options.js';
import { ConclaveError, hasCode, messageOf } from '../../runtime/support/errors.js';
import type { Whereabouts } from '../identity/rules.js';
import type { Content } from '../replicas/options.js';

export interface ClusterMember extends Pick<ActorSystemOptions, 'listen' | 'certs'> {
  /** This server's name in the cluster. */
  readonly name: string;
  readonly cluster: string;
  /** The address at which the other servers reach this one. The layout may have an older one. */
  readonly place: string;
  /** The addresses that this server may contact, as they were at its start. */
  readonly whereabouts: Whereabouts;
  /** Stores them for the next start. Throws `STORAGE`. */
  saveWhereabouts(whereabouts: Whereabouts): void;
  /** All servers, this one included. */
  readonly members: readonly StoreServer[];
  /** Whether a new layout follows `Content.hasReplicaPerServer`. All initial servers must agree. */
  readonly startsPerServer: boolean;
  /** The reply to a bootstrapping server that requests this server's identity. */
  readonly introduction: object;
  /** The TLS files of the peer port. Undefined without `certs`. */
  readonly certificates: Certificates | undefined;
  /** The expiry of this server's certificate as ISO 8601, or null if it has no readable one. */
  certificateEnd(): string | null;
  /** Rejects if the cluster turns out to run other code. Resolves once `signal` is aborted. */
  watchCode(signal: AbortSignal): Promise<void>;
}

/** The cluster options to pass to the actor system. `Peers` adds the other servers. */
export function systemOptionsOf(
  member: ClusterMember,
  { code, importsHash }: Pick<Content, 'code' | 'importsHash'>,
): ActorSystemOptions {
  const { name: server, cluster, listen, certs } = member;
  return {
    server,
    // Gateways refuse a peer with another cluster name, so different code never shares a log.
    cluster: code === undefined ? cluster : `${cluster} with code ${code}`,
    importsHash,
    ...(listen !== undefined && { listen }),
    ...(certs !== undefined && { certs }),
  };
}

/** Rethrows, adding advice to a `LISTEN` error: a member usually keeps its port. */
export function withPortAdvice(cause: unknown): never {
  if (!hasCode(cause, 'LISTEN')) throw cause;
  const remedy = 'choose another with --peer-port, or stop the program that is using it';
  throw new ConclaveError('LISTEN', `${messageOf(cause)}; ${remedy}`, { cause });
}

/** The message for a server that an operator has removed from its cluster. */
export function removalNotice(server: string): string {
  const remedy = 'to join again, start it with an empty data directory';
  return `server '${server}' was removed from its cluster: ${remedy}`;
}
