/** The server that a part of a store is on, where the store has several. */

import type { StoreServer } from '../../machines/topology/layout.js';
import { ConclaveError, hasCode, messageOf } from '../errors.js';
import type { ActorSystemOptions } from '../host/system-options.js';

export interface Home extends Pick<ActorSystemOptions, 'listen' | 'certs'> {
  /** By which the others call this server. */
  readonly name: string;
  readonly cluster: string;
  /** All servers, this one included. */
  readonly members: readonly StoreServer[];
}

/** What the system of actors is told of it. */
export function systemOptionsOf(home: Home): ActorSystemOptions {
  const { name: server, cluster, members, listen, certs } = home;
  const others = members.filter(({ name }) => name !== server);
  return {
    server,
    cluster,
    peers: Object.fromEntries(others.map(({ name, place }) => [name, place])),
    ...(listen !== undefined && { listen }),
    ...(certs !== undefined && { certs }),
  };
}

/** Throws it again. A member cannot just take another port, as a founder can. */
export function withPortAdvice(cause: unknown): never {
  if (!hasCode(cause, 'LISTEN')) throw cause;
  const remedy = 'the others know this server there, so end the program that has it';
  throw new ConclaveError('LISTEN', `${messageOf(cause)}; ${remedy}`, { cause });
}

/** The message for a server that an operator has removed from its cluster. */
export function removalNotice(server: string): string {
  const remedy = 'to join again, start it with an empty data directory';
  return `server '${server}' was removed from its cluster: ${remedy}`;
}
