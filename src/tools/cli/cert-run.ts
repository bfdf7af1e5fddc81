/** Runs `conclave cert`: creates or rotates certificates, and prints the next step. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  CLIENT_FOLDERS,
  makeAuthority,
  makeClientCertificate,
  makeServerCertificate,
} from '../../runtime/gateway/make-certificates.js';
import {
  finishRotation,
  reissueAll,
  startRotation,
} from '../../runtime/gateway/rotate-authority.js';
import { usage } from '../../runtime/support/errors.js';
import type { ExitCode } from './command.js';
import type { CertInvocation } from './commands/cert.js';

const AUTHORITY_DAYS = 3650;
const CERTIFICATE_DAYS = 365;
const FORMS =
  "'cert ca', 'cert server HOST', 'cert client NAME', 'cert app NAME' or 'cert rotate STEP'";
const COPY = 'copy each folder to its server or client';

export async function runCert(invocation: CertInvocation): Promise<ExitCode> {
  const { operands, values, output } = invocation;
  const [what, ...words] = operands;
  const [first] = words;
  const { dir, days = CERTIFICATE_DAYS } = values;
  if (what === 'ca' && first === undefined) {
    await makeAuthority(dir, values.days ?? AUTHORITY_DAYS);
    output.report({ folder: dir });
    output.print(`created ${join(dir, 'ca.crt')} and ca.key; keep ca.key secret`);
  } else if (what === 'server' && first !== undefined) {
    const folder = join(dir, first.replace(/[^\w.-]/g, '_'));
    const done = outcomeFor(folder, 'server.key');
    await makeServerCertificate(dir, folder, { hosts: words, days });
    output.report({ folder });
    output.print(`${done}; copy this folder to that server and pass it as --certs`);
  } else if ((what === 'client' || what === 'app') && first !== undefined && words.length === 1) {
    const folder = join(dir, CLIENT_FOLDERS[what], first);
    const done = outcomeFor(folder, `${what}.key`);
    await makeClientCertificate(dir, folder, { name: first, days }, what);
    output.report({ folder });
    output.print(`${done}; give the client its ca.crt, ${what}.crt and ${what}.key`);
  } else if (what === 'rotate' && words.length <= 1) {
    const [folders, next] = await rotate(first, invocation);
    output.report({ folder: dir, folders });
    for (const folder of folders) output.print(`updated ${folder}`);
    output.print(next);
  } else throw usage(`invalid arguments '${operands.join(' ')}': use ${FORMS}`);
  return 0;
}

function outcomeFor(folder: string, key: string): string {
  return existsSync(join(folder, key)) ? `renewed ${folder} and kept ${key}` : `created ${folder}`;
}

/** Returns the updated folders, and the operator's next step. */
async function rotate(
  step: string | undefined,
  { values: { dir, days } }: CertInvocation,
): Promise<readonly [folders: readonly string[], next: string]> {
  switch (step) {
    case 'start': {
      const others = `give ${join(dir, 'ca.crt')} to all other clients`;
      const next = `${COPY} and ${others}; then run 'conclave cert rotate reissue'`;
      return [await startRotation(dir, days ?? AUTHORITY_DAYS), next];
    }
    case 'reissue': {
      const next = `${COPY} and reconnect those clients; then run 'conclave cert rotate finish'`;
      return [await reissueAll(dir, days ?? CERTIFICATE_DAYS), next];
    }
    case 'finish':
      return [await finishRotation(dir), `${COPY}; the servers then refuse the old authority`];
    default:
      throw usage("'cert rotate' needs a step: run start, reissue and finish, in that order");
  }
}
