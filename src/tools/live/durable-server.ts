/**
 * Serves the visualizer for durable statecharts, with the host, origin and token checks of a live
 * system. It runs in the application's thread, because only that thread can load the instances. The
 * browser polls, so the server does no work while no browser is connected.
 */
import { randomBytes } from 'node:crypto';
import { WebSocketServer } from 'ws';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { type BrowserRequest, LIVE_PATH } from '../viz/live/protocol.js';
import { Browser, SOCKET_OPTIONS } from './browser.js';
import { readServerPage } from './page-file.js';
import { PageServer, type TakeSocket } from './page-server.js';

/** Answers a query of `src/tools/viz/live/durable-protocol.ts`. The query is not validated yet. */
export type AnswerQuery = (query: unknown) => Promise<unknown>;

/** Rejects with `LISTEN` if the port cannot be opened. */
export async function serveDurable(
  port: number,
  answer: AnswerQuery,
): Promise<{ readonly address: string; close(): Promise<void> }> {
  const token = randomBytes(16).toString('hex');
  const browsers = new Set<Browser>();
  const sockets = new WebSocketServer(SOCKET_OPTIONS);
  const take: TakeSocket = (request, connection, head) => {
    sockets.handleUpgrade(request, connection, head, (socket) => {
      const browser: Browser = new Browser({
        socket,
        token,
        onJoined: () => server.markAuthenticated(request),
        onRequest: async (id, deed) => {
          browser.send({ type: 'answer', id, ...(await replyTo(deed, answer)) });
        },
        onGone: () => {},
      });
      browsers.add(browser);
      socket.on('close', () => browsers.delete(browser));
    });
  };
  const server = await PageServer.listen({
    port,
    contents: new Map([['/', readServerPage()]]),
    sockets: new Map([[LIVE_PATH, take]]),
  }).catch((cause) => {
    const problem = `the visualizer's port ${port} cannot be opened: ${messageOf(cause)}`;
    const advice = 'choose another port, or 0 for a free one';
    throw new ConclaveError('LISTEN', `${problem}; ${advice}`, { cause });
  });
  return {
    address: `${server.address}#durable=${token}`,
    close: () => {
      for (const browser of browsers) browser.close();
      return server.close();
    },
  };
}

async function replyTo(
  deed: BrowserRequest,
  answer: AnswerQuery,
): Promise<{ readonly isError: boolean; readonly text: string }> {
  if (deed.type !== 'command') return { isError: true, text: 'this visualizer is read-only' };
  try {
    return { isError: false, text: JSON.stringify(await answer(JSON.parse(deed.line))) };
  } catch (error) {
    return { isError: true, text: messageOf(error) };
  }
}
