/**
 * Validates a server's cluster options before it writes anything or contacts other servers.
 * Bootstrap stores these options, so a mistake would be hard to correct later.
 */

import { join } from 'node:path';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { parsePlace } from '../../runtime/gateway/place.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { type NamesOf, NUMBER, STRING, ValueRule } from '../../runtime/support/misspelt.js';
import { unixMs } from '../../runtime/support/timers.js';
import { checkedName } from '../../runtime/system/servers.js';
import { certificateNames } from '../../runtime/tls/tls-files.js';

/** The options that make a server part of a cluster. */
export interface JoinOptions {
  /** All servers of the cluster, including this one, each as `HOST[:PORT]`; default: no cluster. */
  readonly join?: readonly string[];
  /**
   * The folder with `ca.crt`, `server.crt` and `server.key`; default: none, which allows only
   * servers on the same machine.
   */
  readonly certs?: string;
  /** The port on which this server listens for other servers; default 6370. */
  readonly peerPort?: number;
  /** This server's name in the cluster; default: derived from its address in `join`. */
  readonly name?: string;
  /**
   * The `HOST[:PORT]` at which other servers reach this one; default: its address in `join`, or the
   * machine's host name.
   */
  readonly advertise?: string;
}

export const JOIN_OPTIONS: NamesOf<JoinOptions> = {
  join: new ValueRule("a list of addresses, such as ['a:6370']", (it) => {
    return Array.isArray(it) && it.every(STRING.accepts);
  }),
  certs: STRING,
  peerPort: NUMBER,
  name: STRING,
  advertise: STRING,
};

/** Throws `USAGE`, or `INPUT` for an unusable certificate. */
export function checkJoinOptions({ join: list = [], name, advertise, certs }: JoinOptions): void {
  if (name !== undefined) checkedName(name);
  for (const text of advertise === undefined ? list : [...list, advertise]) {
    if (!['0.0.0.0', '::'].includes(parsePlace(text.trim()).host)) continue;
    throw usage(`no other server can dial ${text}: give the name or the address of the machine`);
  }
  if (certs === undefined) return;
  const problem = problemIn(certs);
  if (problem === undefined) return;
  throw new ConclaveError('INPUT', `${join(certs, 'server.crt')} ${problem}`);
}

/**
 * Throws `USAGE` unless the certificate names `host`, because peers would otherwise never trust
 * this server.
 */
export function assertNamed(folder: string, host: string): void {
  const own = new Certificates(folder).current.certificate;
  if (certificateNames(own, host)) return;
  const what = `${join(folder, 'server.crt')} does not name ${host}`;
  const remedy = `give --advertise a host that it names (${own.subjectAltName ?? 'none'})`;
  throw usage(`${what}, the address that other servers would connect to: ${remedy}`);
}

/** The certificate's expiry as ISO 8601, or null if it is unreadable, as during a rotation. */
export function certificateEnd(folder: string): string | null {
  try {
    const { validTo } = new Certificates(folder).current.certificate;
    return new Date(validTo).toISOString();
  } catch {
    return null;
  }
}

/** Each file may hold several certificates: a chain, or the old and new CA during a rotation. */
function problemIn(folder: string): string | undefined {
  const { certificate, chain, authorities } = new Certificates(folder).current;
  const remedy = "make a new one with 'conclave cert server HOST'";
  if (!chain.some((own) => authorities.some(({ publicKey }) => own.verify(publicKey)))) {
    return `was issued by another authority than ca.crt: ${remedy}, and copy its whole folder`;
  }
  const { validTo } = certificate;
  return Date.parse(validTo) < unixMs() ? `has expired on ${validTo}: ${remedy}` : undefined;
}
