/**
 * Addresses of actors on other servers. The actor or endpoint `counter` on server `b` is
 * `counter@b` to all other servers. The local directory has a single entry `@b` for the whole
 * server. That entry is placed in the gateway's thread and has links like any other name, so remote
 * actors use no directory slots.
 */
import type { Address } from '../../../actors/ports.js';

const AT = '@';

/**
 * Every message between servers has its addresses split and joined. A new string must be hashed
 * before each lookup, so the results are cached. A full cache is emptied.
 */
const CACHED_MAX = 4096;
const SPLIT = new Map<Address, ServerAddress>();
/** By server, and then by name. */
const JOINED = new Map<Address, Map<Address, Address>>();

function cache<T>(map: Map<Address, T>, key: Address, value: T): T {
  if (map.size >= CACHED_MAX) map.clear();
  map.set(key, value);
  return value;
}

/** Returns the name under which the directory lists a server. */
export function serverAddress(server: string): Address {
  return joinAddress(AT, server);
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
  const known = SPLIT.get(address);
  if (known !== undefined) return known;
  const at = address.lastIndexOf(AT);
  if (at < 1 || at === address.length - 1) return undefined;
  return cache(SPLIT, address, { name: address.slice(0, at), server: address.slice(at) });
}

/** The reverse of `splitAddress`. */
export function joinAddress(name: Address, server: Address): Address {
  const known = JOINED.get(server) ?? cache(JOINED, server, new Map<Address, Address>());
  // Unlike `+`, `join` returns a flat string, which V8 compares without a call into its runtime.
  return known.get(name) ?? cache(known, name, [name, server].join(''));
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
  if (to.startsWith(AT)) return { from, to: joinAddress(elsewhere, to) };
  return { from: joinAddress(elsewhere, from), to };
}
