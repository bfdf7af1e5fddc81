/**
 * The gateway's interface to the network: ordered byte streams between authenticated servers.
 * `socket-transport.ts` implements it with TCP and TLS, and tests substitute their own.
 */

/** The address at which a server listens. */
export interface Place {
  /** Empty to listen on all addresses of this machine. */
  readonly host: string;
  readonly port: number;
}

/** One end of a stream. */
export interface Connection {
  /** Queues bytes for sending, in order. The caller must not modify them afterwards. */
  write(parts: readonly Uint8Array[]): void;
  /** The number of bytes that are queued and not yet passed to the network. */
  readonly waitingBytes: number;
  /** Stops or resumes reading, for backpressure. */
  setPaused?(isPaused: boolean): void;
  /** Sends the last bytes and closes the connection. */
  end(last: Uint8Array): void;
  /** Closes the connection immediately. The handler's `closed` is called afterwards. */
  destroy(): void;
}

/** The `reason` of a failed dial when the host is up but nothing listens on the port. */
export const REFUSED = 'connection refused';

/** Receives the events of a connection. */
export interface ConnectionHandler {
  received(bytes: Buffer): void;
  /** All queued bytes have been passed to the network. */
  drained(): void;
  /**
   * Called once, whichever side closed the connection. `reason` is set if a useful one is known.
   */
  closed(reason: string | undefined): void;
}

/** Receives the events of an outgoing connection. */
export interface DialHandler extends ConnectionHandler {
  /**
   * TCP has connected to this IP address and port. Nothing has been sent yet, so closing the
   * connection here costs the peer no TLS handshake.
   */
  reached?(endpoint: Place): void;
  /** Called before any data, once the peer is authenticated. */
  opened(): void;
}

/** An incoming connection. */
export interface Accepted {
  readonly connection: Connection;
  /** Why the transport does not trust the peer as a server, or undefined if it does. */
  readonly refusal: string | undefined;
  /** Returns a reason if the peer's credentials do not match that host. */
  checkHost(host: string): string | undefined;
  /**
   * Call when the hello is accepted. A transport without TLS then protects this connection from
   * eviction.
   */
  welcomed?(): void;
  /**
   * Returns a reason if the peer may not be a remote client. Otherwise the connection stops
   * counting toward the limit of the port, so that clients cannot lock the servers out.
   */
  admitClient?(): string | undefined;
}

export interface Listener {
  readonly port: number;
  close(): void;
}

export interface Transport {
  dial(place: Place, handler: DialHandler): Connection;
  /** Rejects with `LISTEN` if the address cannot be bound. */
  listen(place: Place, accept: (accepted: Accepted) => ConnectionHandler): Promise<Listener>;
  /** The number of connections that failed before they reached `accept`. */
  readonly rejectedCount: number;
}
