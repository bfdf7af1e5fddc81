/** Starts the processes and creates the certificates of the remote clients' tests. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Test } from 'tap';
import {
  makeAuthority,
  makeClientCertificate,
  makeServerCertificate,
} from '../../../src/runtime/gateway/make-certificates.js';

/** See `order-process.ts`. The test fails if the process exits by itself. */
export function startProcess(
  t: Test,
  role: string,
  options: object,
  ...rest: unknown[]
): ChildProcess {
  const words = [role, JSON.stringify(options), ...rest.map(String)];
  const child = fork(new URL('./order-process.js', import.meta.url), words);
  child.once('exit', (code) => child.killed || t.threw(new Error(`${role} exited with ${code}`)));
  t.teardown(() => kill(child));
  return child;
}

export async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

export async function makeCertificates(
  ca: string,
): Promise<Record<'ca' | 'server' | 'app', string>> {
  const [server, app] = [join(ca, 'server'), join(ca, 'apps', 'shop')];
  await makeAuthority(ca, 100);
  await makeServerCertificate(ca, server, { hosts: ['127.0.0.1'], days: 100 });
  await makeClientCertificate(ca, app, { name: 'shop', days: 100 }, 'app');
  return { ca, server, app };
}
