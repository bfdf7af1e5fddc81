/** Certificates and clients for the TLS tests. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import type { Test } from 'tap';
import {
  makeAuthority,
  makeClientCertificate,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';
import { WireClient } from '../../services/redis/wire-client.js';

export const HOST = '127.0.0.1';

/** Creates a CA in `root`, with the folders of a server and of a client. */
export async function makeCertificates(root: string) {
  const [server, client] = [join(root, 'server'), join(root, 'clients', 'app')];
  await makeAuthority(root, 90);
  await makeServerCertificate(root, server, { hosts: [HOST, 'localhost'], days: 60 });
  await makeClientCertificate(root, client, { name: 'app', days: 60 });
  return { server, client, caFile: join(root, 'ca.crt') };
}

/** The options of `node:tls` for the files in a client's or a server's folder. */
export function credentialsIn(folder: string, stem: 'client' | 'server' = 'client') {
  const read = (file: string): Buffer => readFileSync(join(folder, file));
  return { ca: read('ca.crt'), cert: read(`${stem}.crt`), key: read(`${stem}.key`) };
}

/** Opens a connection that is closed when the test ends. */
export function wireTo(t: Test, port: number, tls?: ConnectionOptions): WireClient {
  const wire = new WireClient(port, HOST, tls);
  t.teardown(() => wire.close());
  return wire;
}
