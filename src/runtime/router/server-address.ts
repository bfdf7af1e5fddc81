/**
 * Addresses of actors on other servers. The actor or endpoint `counter` on server `b` is
 * `counter@b` to all other servers. The local directory has a single entry `@b` for the whole
 * server. That entry is placed in the gateway's thread and has links like any other name, so remote
 * actors use no directory slots.
 */
import type { Address } from '../../../actors/ports.js';

const AT = '@';

/** Returns the name under which the directory lists a server. */
export function serverAddress(server: string): Address {
  return AT + server;
}

export function isServerAddress(address: Address): boolean {
  return address.startsWith(AT);
}

/** The two parts of a remote address. */
export interface ServerAddress {
  /** The actor's name on its own server. */
  readonly name: Address;
  /** The server's name in the directory, such as `@b`. */
  readonly server: Address;
}

/** Splits an address such as `counter@b`. Returns undefined if it has no server part. */
export function splitAddress(address: Address): ServerAddress | undefined {
  const at = address.lastIndexOf(AT);
  if (at < 1 || at === address.length - 1) return undefined;
  return { name: address.slice(0, at), server: address.slice(at) };
}

/**
 * Returns a message's sender and receiver as local actors address them. `elsewhere` is the name of
 * the remote actor, which is not in the directory, or empty if both are local.
 */
export function fullAddresses(
  from: Address,
  to: Address,
  elsewhere: Address,
): { from: Address; to: Address } {
  if (elsewhere === '') return { from, to };
  return to.startsWith(AT) ? { from, to: elsewhere + to } : { from: elsewhere + from, to };
}
