/**
 * What a gateway needs of a network: ordered streams of bytes between servers that know each other.
 * `socket-transport.ts` has them of TCP and TLS; another may take its place.
 */

/** Where a server listens. */
export interface Place {
  /** '' to listen at all addresses of this machine. */
  readonly host: string;
  readonly port: number;
}

/** One stream, seen from one end. */
export interface Connection {
  /** Hands bytes over, in order. They must not change any more. */
  write(parts: readonly Uint8Array[]): void;
  /** How much the network has not taken yet. */
  readonly waitingBytes: number;
  /** Says a last thing, and ends. */
  end(last: Uint8Array): void;
  /** Ends at once. `closed` follows. */
  destroy(): void;
}

/** What happens to a connection. */
export interface ConnectionHandler {
  received(bytes: Buffer): void;
  /** The network has taken all that waited. */
  drained(): void;
  /** Called once, whoever has ended it; with the reason, if an operator can use it. */
  closed(reason: string | undefined): void;
}

/** A connection that somebody else has begun. */
export interface Accepted {
  readonly connection: Connection;
  /** Why he is a stranger; undefined: he has shown that he belongs here. */
  readonly stranger: string | undefined;
  /** Why he cannot be the server at that host; undefined: he may be. */
  whyNotFrom(host: string): string | undefined;
  /** Call when the hello is accepted. A transport without TLS then stops evicting the peer. */
  welcomed?(): void;
}

export interface Listener {
  readonly port: number;
  close(): void;
}

export interface Transport {
  /** `opened` is called before all else, when both ends have shown who they are. */
  dial(place: Place, handler: ConnectionHandler & { opened(): void }): Connection;
  /** Rejects when the place cannot be had. */
  listen(place: Place, accept: (accepted: Accepted) => ConnectionHandler): Promise<Listener>;
  /** How many were turned away before they could say anything. */
  readonly strangerCount: number;
}
