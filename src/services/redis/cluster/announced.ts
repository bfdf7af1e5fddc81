/** The address advertised to clients. Behind a NAT it differs from the listening address. */
import type { ClientState } from '../clients/client-state.js';

export interface PortAddress {
  readonly host: string;
  readonly port: number;
}

/** Overrides for the advertised address. */
export interface Announced {
  /** If undefined, each client is given the host that it connected to. */
  readonly host: string | undefined;
  /**
   * The port to advertise for the server's first port, or 0 to advertise the real one. The ports of
   * other groups shift by the same amount.
   */
  readonly port: number;
}

export interface AnnouncingPort {
  readonly announced: Announced;
  /** The first port that the server opened. */
  readonly port: number;
}

/** Returns the address to advertise to a client for `port`, by default the first port. */
export function addressFor(
  client: Pick<ClientState, 'localHost'>,
  { announced, port: first }: AnnouncingPort,
  port = first,
): PortAddress {
  const shift = announced.port === 0 ? 0 : announced.port - first;
  return { host: announced.host ?? client.localHost, port: port + shift };
}
