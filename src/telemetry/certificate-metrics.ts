/** Exports the expiry of each certificate that a port uses or trusts. */
import type { CertificateExpiry } from '../tls/tls-files.js';
import type { Collector } from './metrics.js';

export function certificateMetrics(
  expiries: () => readonly CertificateExpiry[] | undefined,
): Collector {
  return {
    collect: (add) => {
      for (const { port, kind, file, serialNumber: serial, expiresMs } of expiries() ?? []) {
        add('certificate_expiry_timestamp_seconds', expiresMs / 1000, { port, kind, file, serial });
      }
    },
  };
}
