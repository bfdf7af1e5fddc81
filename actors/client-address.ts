/**
 * The addresses of remote clients, which are processes without replicas. Such an address names no
 * server, because the client may move to another one. A leader sends the client's notifications to
 * the endpoint `CLIENTS` of its own server, which passes them on.
 */
import type { Address } from './ports.js';

export const CLIENTS: Address = 'remote-clients';

/** A `worker` runs the timers, messages and jobs of durable statecharts. A `caller` does not. */
export type ClientRole = 'worker' | 'caller';

export function clientAddress(role: ClientRole, id: string): Address {
  return `${CLIENTS}/${role}/${id}`;
}

/** Reaches every process that runs durable statecharts, with or without replicas. */
export const ALL_WORKERS = clientAddress('worker', '*');
/** This prefix and an address tell `ALL_WORKERS` that the client has closed a connection. */
export const DEPARTED = 'departed ';
const CALLERS = clientAddress('caller', '');

export function isClientAddress(address: Address): boolean {
  return address.startsWith(`${CLIENTS}/`);
}

/** Accepts an address, or the name of a durable host, which starts with its address. */
export function isCaller(address: Address): boolean {
  return address.startsWith(CALLERS);
}
