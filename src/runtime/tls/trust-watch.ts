/**
 * Closes open connections whose certificate authority (CA) has been removed from the CA file. TLS
 * verifies a certificate only during the handshake, so such a connection would otherwise stay
 * trusted for as long as it is open.
 */
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { periodically } from '../support/periodic.js';
import type { TlsContents, TlsFiles } from './tls-files.js';

const CHECK_MS = 500;
const REMOVED = 'the authority that issued its certificate is no longer in ca.crt';

export class TrustWatch {
  readonly #files: TlsFiles;
  /** The CAs that signed a certificate in each connection's chain. */
  readonly #issuers = new Map<TLSSocket, readonly X509Certificate[]>();
  /** The version of the files against which all open connections have been checked. */
  #checked: TlsContents | undefined;
  /** The checks run only while a connection is open. */
  #stopChecks: (() => void) | undefined;

  constructor(files: TlsFiles) {
    this.#files = files;
  }

  /**
   * Watches a connection whose other end, with the certificate `peer`, was verified. A caller that
   * has checked the signature itself passes the CAs that signed `peer` as `signers`.
   */
  add(
    socket: TLSSocket,
    contents: TlsContents,
    peer = peerCertificate(socket),
    signers?: readonly X509Certificate[],
  ): void {
    if (socket.destroyed || peer === undefined) return;
    this.#issuers.set(socket, issuersOf(socket, signers ?? signersOf([peer], contents), contents));
    // The files may have changed during the handshake.
    if (contents !== this.#checked) this.#checked = undefined;
    this.#stopChecks ??= periodically(CHECK_MS, () => this.#check());
    socket.once('close', () => {
      this.#issuers.delete(socket);
      if (this.#issuers.size > 0) return;
      this.#stopChecks?.();
      this.#stopChecks = undefined;
    });
  }

  #check(): void {
    const { current } = this.#files;
    if (current === this.#checked) return;
    this.#checked = current;
    // Compare keys, because a CA's certificate may be renewed with the same key.
    const isTrusted = ({ publicKey }: X509Certificate): boolean =>
      current.authorities.some((it) => it.publicKey.equals(publicKey));
    for (const [socket, issuers] of this.#issuers) {
      if (!issuers.every(isTrusted)) socket.destroy(new Error(REMOVED));
    }
  }
}

/** Parses the other end's certificate. That is slow, so call it once for each connection. */
export function peerCertificate(socket: TLSSocket): X509Certificate | undefined {
  const raw = socket.getPeerCertificate()?.raw;
  return raw && new X509Certificate(raw);
}

function signersOf(
  chain: readonly X509Certificate[],
  { authorities }: TlsContents,
): readonly X509Certificate[] {
  return authorities.filter((authority) => {
    return chain.some((it) => it.issuer === authority.subject && it.verify(authority.publicKey));
  });
}

/** Returns the CAs of the whole chain. `direct` are those that signed its first certificate. */
function issuersOf(
  socket: TLSSocket,
  direct: readonly X509Certificate[],
  contents: TlsContents,
): readonly X509Certificate[] {
  // Reading the chain parses each of its certificates again. Only an intermediate CA requires that.
  const isFromRoot = direct.length > 0 && direct.every((it) => it.issuer === it.subject);
  return isFromRoot ? direct : signersOf(chainOf(socket), contents);
}

/** The other end's certificate and its issuers. A root certificate is its own issuer. */
function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  let next: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  for (; next?.raw !== undefined && !chain.has(next); next = next.issuerCertificate)
    chain.add(next);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}
