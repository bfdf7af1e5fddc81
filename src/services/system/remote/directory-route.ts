/** The way to the running system of a data directory. It takes no lock, and writes nothing. */
import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { SocketTransport } from '../../../runtime/gateway/socket-transport.js';
import { ConclaveError, codeOf } from '../../../runtime/support/errors.js';
import { ATTACH_FILE, readAttachPort } from '../../../store/remote/attach-port.js';
import type { ConnectorOptions } from '../../../store/remote/server-connector.js';

export const CHECK_DIRECTORY = 'start the system, or check the path';

export function routeToDirectory(
  dataDir: string,
): Pick<ConnectorOptions, 'transport' | 'candidates'> {
  const path = resolve(dataDir);
  const candidates = () => [readAttachPort(path) ?? []].flat();
  return { transport: new SocketTransport(undefined), candidates };
}

/** Explains a failed attempt to connect. The code is `REFUSED` if another one would fail too. */
export function directoryFailure(dataDir: string, cause: ConclaveError): ConclaveError {
  if (cause.code === 'REFUSED') return cause;
  if (isOfOtherUser(join(dataDir, ATTACH_FILE))) {
    const remedy = "run this as that user, or connect to the server's peer port";
    return new ConclaveError('REFUSED', `${dataDir} belongs to another OS user; ${remedy}`);
  }
  const message = `no running system uses ${resolve(dataDir)}`;
  return new ConclaveError('UNREACHABLE', message, { cause });
}

function isOfOtherUser(path: string): boolean {
  try {
    const { uid } = statSync(path);
    return uid !== (process.geteuid?.() ?? uid);
  } catch (error) {
    return codeOf(error) === 'EACCES';
  }
}
