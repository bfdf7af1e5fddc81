/** Runs for ten minutes with default options. `CONCLAVE_RESET_SECONDS` sets another duration. */
import { t as file, test } from 'tap';
import { checkResets } from './resets.js';

file.setTimeout(0);

const SECONDS = Number(process.env['CONCLAVE_RESET_SECONDS'] ?? 600);

test('failover: connection resets under heavy load cause no election', { timeout: 0 }, (t) =>
  checkResets(t, SECONDS),
);
