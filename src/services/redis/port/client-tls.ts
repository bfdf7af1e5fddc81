/** TLS on the Redis ports: the handshakes in flight, and the check of client certificates. */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import type { TLSSocket, TlsOptions } from 'node:tls';
import { clearTimeout, setTimeout, unixMs } from '../../../runtime/support/timers.js';
import { TlsAcceptor } from '../../../runtime/tls/tls-acceptor.js';
import { type TlsContents, TlsFiles, type TlsPaths } from '../../../runtime/tls/tls-files.js';
import { TrustWatch } from '../../../runtime/tls/trust-watch.js';

const OPTIONS: TlsOptions = {
  minVersion: 'TLSv1.2',
  // A resumed session skips the verification of the client's certificate, so issue no tickets.
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
};
/** A refused client's input is discarded for this long, so that the client receives the error. */
const LINGER_MS = 1_000;

const NEEDS_TLS = 'this port requires TLS: connect with rediss://, or pass --tls';
const NEEDS_CERTIFICATE = 'this server requires a client certificate: pass --cert and --key';
const HANDSHAKE_FAILED =
  "the TLS handshake failed: check that the client trusts this server's CA and supports TLS 1.2";
/** Explanations by verification error code. */
const PROBLEMS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired: renew it',
  CERT_NOT_YET_VALID: "is not valid yet: check the server's clock",
  INVALID_PURPOSE: 'does not allow clientAuth: issue one that does',
};

/** Called with the IP address of each client that is refused or whose handshake fails. */
type OnRefused = (client: string, reason: string) => void;

/** One instance serves all ports of a server, because they share the limit on clients. */
export class ClientTls {
  readonly #acceptor: TlsAcceptor;
  readonly #trust: TrustWatch | undefined;
  readonly #onRefused: OnRefused;
  /** The connections that are not clients yet, with their Unix time of arrival. Oldest first. */
  readonly #pending = new Map<Socket, number>();

  /** Throws `INPUT` if the files are unusable. */
  constructor(paths: TlsPaths, timeoutMs: number, onRefused: OnRefused) {
    this.#onRefused = onRefused;
    const files = new TlsFiles(paths);
    this.#acceptor = new TlsAcceptor(files, OPTIONS, timeoutMs);
    this.#trust = paths.ca === undefined ? undefined : new TrustWatch(files);
  }

  /** The number of connections that are in their handshake or are being refused. */
  get pendingCount(): number {
    return this.#pending.size;
  }

  /** Runs the handshake, and calls `admit` if the client passes. */
  accept(tcp: Socket, admit: (socket: TLSSocket) => void): void {
    const client = tcp.remoteAddress ?? 'unknown';
    this.#pending.set(tcp, unixMs());
    tcp.once('close', () => this.#pending.delete(tcp));
    this.#acceptor.accept(tcp, {
      plain: () => {
        this.#onRefused(client, NEEDS_TLS);
        refuse(tcp, NEEDS_TLS);
      },
      // A health check that only opens a connection is not a failure.
      failed: (hasStarted) => {
        if (hasStarted) this.#onRefused(client, HANDSHAKE_FAILED);
      },
      secured: (socket, contents) => {
        const refusal = this.#trust && whyUntrusted(socket, contents);
        if (refusal !== undefined) {
          this.#onRefused(client, refusal);
          refuse(socket, refusal);
          return;
        }
        this.#pending.delete(tcp);
        this.#trust?.add(socket, contents);
        admit(socket);
      },
    });
  }

  /** Closes the oldest pending connection if it arrived by `latestMs`. Returns true if it did. */
  evict(latestMs: number): boolean {
    const [oldest] = this.#pending;
    if (oldest === undefined || oldest[1] > latestMs) return false;
    this.#pending.delete(oldest[0]);
    oldest[0].destroy();
    return true;
  }

  /** Closes all pending connections. */
  abortHandshakes(): void {
    for (const socket of this.#pending.keys()) socket.destroy();
  }
}

function whyUntrusted(socket: TLSSocket, { certificate }: TlsContents): string | undefined {
  const { raw } = socket.getPeerCertificate() ?? {};
  if (raw === undefined || socket.isSessionReused()) return NEEDS_CERTIFICATE;
  if (socket.authorized) return undefined;
  // The visualizer connects with the server's own certificate, which may be from another CA.
  if (socket.remoteAddress === socket.localAddress && raw.equals(certificate.raw)) return undefined;
  const code = String(socket.authorizationError);
  const other = `is from an authority that this server does not trust (${code}): get a new one`;
  return `the client certificate ${PROBLEMS[code] ?? other}`;
}

function refuse(socket: Socket, reason: string): void {
  const timer = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.on('error', () => socket.destroy()).once('close', () => clearTimeout(timer));
  socket.resume().end(`-ERR ${reason}\r\n`);
}
