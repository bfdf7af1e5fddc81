/** Certificates for servers of a test, made by `openssl`. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Why there can be none: for a test to skip. */
export const NO_OPENSSL = hasOpenssl() ? false : 'there is no openssl: install the package openssl';

const EC = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

/** A certificate authority. `issue` creates the certificate folder of a server. */
export class Authority {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
    this.#run('req', '-x509', ...EC, '-days', '2', '-subj', '/CN=test authority', ...KEY_AND_OUT);
  }

  /** `days` is -1 for a certificate that has expired. */
  issue(directory: string, { names = 'IP:127.0.0.1', days = 2 } = {}): string {
    mkdirSync(directory, { recursive: true });
    const path = (file: string): string => join(directory, file);
    const extensions = `subjectAltName=${names}\nextendedKeyUsage=serverAuth,clientAuth\n`;
    writeFileSync(path('extensions'), extensions);
    const request = ['-keyout', path('server.key'), '-out', path('server.csr')];
    this.#run('req', '-new', ...EC, '-subj', '/CN=test server', ...request);
    const signed = ['-CA', 'ca.crt', '-CAkey', 'ca.key', '-CAcreateserial', '-days', String(days)];
    const files = ['-extfile', path('extensions'), '-out', path('server.crt')];
    this.#run('x509', '-req', '-in', path('server.csr'), ...signed, ...files);
    copyFileSync(join(this.#directory, 'ca.crt'), path('ca.crt'));
    return directory;
  }

  #run(...args: string[]): void {
    execFileSync('openssl', args, { cwd: this.#directory, stdio: 'pipe' });
  }
}

const KEY_AND_OUT = ['-keyout', 'ca.key', '-out', 'ca.crt'];

function hasOpenssl(): boolean {
  try {
    execFileSync('openssl', ['version']);
    return true;
  } catch {
    return false;
  }
}
