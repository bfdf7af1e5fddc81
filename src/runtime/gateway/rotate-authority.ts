/**
 * Replaces a certificate authority (CA) in three steps. Each step updates the CA's folder and the
 * folders of its servers and clients. The operator distributes those folders between the steps, so
 * every holder trusts the new CA before any holder uses it.
 *
 * An interrupted step can be repeated. No step overwrites or deletes a private key.
 */
import type { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { renameFile } from '../storage/files/held-files.js';
import { usage } from '../support/errors.js';
import { readCertificates } from '../tls/tls-files.js';
import {
  CLIENT_FOLDERS,
  readAuthority,
  readOrCreateKey,
  reissue,
  selfSigned,
  writeCertificates,
} from './make-certificates.js';

/** The new CA's key, from the first step until the second one makes it `ca.key`. */
const NEXT_KEY = 'ca-next.key';
const NOT_STARTED = "no rotation is in progress: run 'conclave cert rotate start' to begin one";

/** A certificate of a server or client in the CA's folder. */
interface Issued {
  readonly path: string;
  readonly certificate: X509Certificate;
}

/** Step 1: creates the new CA, and adds it to every `ca.crt`. Returns the updated folders. */
export async function startRotation(directory: string, days: number): Promise<readonly string[]> {
  const { bundle, certificate } = await readAuthority(directory);
  const nextPath = join(directory, NEXT_KEY);
  if (!existsSync(nextPath) && bundle[0] !== certificate) {
    throw usage("the previous rotation is not finished: run 'conclave cert rotate finish' first");
  }
  const key = readOrCreateKey(nextPath);
  const isListed = bundle.some((it) => it.checkPrivateKey(key));
  const both = isListed ? bundle : [...bundle, await selfSigned(key, days)];
  return writeBundle(directory, both, issuedIn(directory, bundle));
}

/** Step 2: signs every certificate again with the new CA. Returns the updated folders. */
export async function reissueAll(directory: string, days: number): Promise<readonly string[]> {
  const [keyPath, nextPath] = [join(directory, 'ca.key'), join(directory, NEXT_KEY)];
  if (existsSync(nextPath)) {
    const next = readOrCreateKey(nextPath);
    const { certificates } = readCertificates(join(directory, 'ca.crt'));
    if (!certificates.some((it) => it.checkPrivateKey(next))) throw usage(NOT_STARTED);
    if (existsSync(keyPath)) {
      const { serialNumber } = (await readAuthority(directory)).certificate;
      renameFile(keyPath, join(directory, `ca-retired-${serialNumber.toLowerCase()}.key`));
    }
    renameFile(nextPath, keyPath);
  }
  const authority = await readAuthority(directory);
  if (authority.bundle.length === 1) throw usage(NOT_STARTED);
  const issued = issuedIn(directory, authority.bundle);
  for (const { path, certificate } of issued) {
    if (certificate.verify(authority.certificate.publicKey)) continue;
    writeCertificates(path, [await reissue(authority, certificate, days)]);
  }
  return writeBundle(directory, authority.bundle, issued);
}

/** Step 3: removes the old CA from every `ca.crt`. Returns the updated folders. */
export async function finishRotation(directory: string): Promise<readonly string[]> {
  const { bundle, certificate } = await readAuthority(directory);
  if (bundle.length === 1) throw usage(NOT_STARTED);
  const issued = issuedIn(directory, bundle);
  const isReissued = issued.every((it) => it.certificate.verify(certificate.publicKey));
  if (existsSync(join(directory, NEXT_KEY)) || !isReissued) {
    const remedy = "run 'conclave cert rotate reissue' first, and copy the folders";
    throw usage(`some certificates are still from the old authority: ${remedy}`);
  }
  return writeBundle(directory, [certificate], issued);
}

/** Finds the certificates that a CA of the bundle has signed. Any others are left alone. */
function issuedIn(directory: string, bundle: readonly X509Certificate[]): readonly Issued[] {
  const inSubfolders = (parent: string, file: string): string[] =>
    existsSync(parent) ? readdirSync(parent).map((name) => join(parent, name, file)) : [];
  const paths = [
    ...inSubfolders(directory, 'server.crt'),
    ...inSubfolders(join(directory, CLIENT_FOLDERS.client), 'client.crt'),
    ...inSubfolders(join(directory, CLIENT_FOLDERS.app), 'app.crt'),
  ];
  return paths
    .filter((path) => existsSync(path))
    .sort()
    .map((path) => ({ path, certificate: readCertificates(path).certificates[0] }))
    .filter(({ certificate }) => bundle.some(({ publicKey }) => certificate.verify(publicKey)));
}

function writeBundle(
  directory: string,
  bundle: readonly X509Certificate[],
  issued: readonly Issued[],
): readonly string[] {
  const folders = issued.map(({ path }) => dirname(path));
  // The CA's own file comes last, because it shows which step is complete.
  for (const folder of [...folders, directory]) writeCertificates(join(folder, 'ca.crt'), bundle);
  return folders;
}
