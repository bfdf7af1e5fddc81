/** Serves a page on loopback, prints its address and opens it in a browser. */
import { spawn } from 'node:child_process';
import { browserCommand, hasDisplay } from '../../runtime/platform/system.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { type Content, PageServer } from '../live/page-server.js';
import type { Output } from './output.js';

interface ServedPage {
  readonly port: number;
  /** By default, a browser opens if there is a display. */
  readonly open: boolean | undefined;
  readonly contents: ReadonlyMap<string, Content>;
  /** The part of the address after the first slash. */
  readonly path: string;
}

export async function servePage(page: ServedPage, output: Output): Promise<PageServer> {
  const { port, open = hasDisplay(), contents, path } = page;
  const server = await PageServer.listen({ port, contents }).catch((cause: unknown) => {
    const message = `port ${port} cannot be used: ${messageOf(cause)}`;
    throw new ConclaveError('LISTEN', `${message}; choose another one with --port`, { cause });
  });
  const address = `${server.address}${path}`;
  output.report({ address });
  output.print(address);
  output.note('Press Ctrl-C to stop.');
  if (open) openBrowser(address);
  return server;
}

/** Tries to open a browser. Failure is ignored, because the address is also printed. */
export function openBrowser(address: string): void {
  const [command, ...words] = browserCommand(address);
  const child = spawn(command, words, { stdio: 'ignore', detached: true });
  child.on('error', () => {});
  child.unref();
}
