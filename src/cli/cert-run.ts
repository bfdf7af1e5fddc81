/** Runs `conclave cert`: creates a CA or a server certificate, and prints the next step. */
import { join } from 'node:path';
import { makeAuthority, makeServerCertificate } from '../gateway/make-certificates.js';
import { usage } from '../support/errors.js';
import type { ExitCode } from './command.js';
import type { CertInvocation } from './commands/cert.js';

const AUTHORITY_DAYS = 3650;
const SERVER_DAYS = 365;

export async function runCert({ operands, values, output }: CertInvocation): Promise<ExitCode> {
  const [what, ...hosts] = operands;
  const { dir, days } = values;
  if (what === 'ca' && hosts.length === 0) {
    await makeAuthority(dir, days ?? AUTHORITY_DAYS);
    output.report({ folder: dir });
    output.print(`created ${join(dir, 'ca.crt')} and ca.key; keep ca.key secret`);
    return 0;
  }
  const [host] = hosts;
  if (what !== 'server' || host === undefined) {
    throw usage(`invalid arguments '${operands.join(' ')}': use 'cert ca' or 'cert server HOST'`);
  }
  const folder = join(dir, host.replace(/[^\w.-]/g, '_'));
  await makeServerCertificate(dir, folder, { hosts, days: days ?? SERVER_DAYS });
  output.report({ folder });
  output.print(`created ${folder}; copy this folder to that server and pass it as --certs`);
  return 0;
}
