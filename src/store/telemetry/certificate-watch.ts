/**
 * Exports the expiry of each certificate that a port uses or trusts, and logs changes of the files.
 * The port's own thread reloads the same files by the same rules, at its next connection.
 */
import type { CertificateExpiry, TlsContents, TlsFiles } from '../../runtime/tls/tls-files.js';
import type { LogEvent } from './events.js';
import type { AddSample, Collector } from './metrics.js';

/** The interval at which the owner calls `check`. */
export const CHECK_MS = 1_000;

export class CertificateWatch implements Collector {
  readonly #port: CertificateExpiry['port'];
  readonly #files: TlsFiles;
  readonly #report: (event: LogEvent) => void;
  #contents: TlsContents;
  #problem: string | undefined;
  #isProblemLogged = false;

  constructor(port: CertificateExpiry['port'], files: TlsFiles, report: (event: LogEvent) => void) {
    this.#port = port;
    this.#files = files;
    this.#report = report;
    this.#contents = files.current;
  }

  collect(add: AddSample): void {
    for (const { port, kind, file, serialNumber, expiresMs } of this.#files.expiries(this.#port)) {
      const labels = { port, kind, file, serial: serialNumber };
      add('certificate_expiry_timestamp_seconds', expiresMs / 1000, labels);
    }
  }

  check(): void {
    const { current, problem, paths } = this.#files;
    const source = `${this.#port} port`;
    if (current !== this.#contents) {
      this.#contents = current;
      const expiry = new Date(current.certificate.validTo).toISOString();
      const message = `reloaded the certificates; ${paths.cert} expires on ${expiry}`;
      this.#report({ event: 'certificate_reloaded', level: 'info', source, message });
    }
    // Files are replaced one at a time, so a problem is logged only if two checks in a row see it.
    if (problem !== this.#problem) this.#isProblemLogged = false;
    else if (problem !== undefined && !this.#isProblemLogged) {
      this.#isProblemLogged = true;
      const message = `keeps its previous certificates, because ${problem}`;
      this.#report({ event: 'certificate_invalid', level: 'warn', source, message });
    }
    this.#problem = problem;
  }
}
