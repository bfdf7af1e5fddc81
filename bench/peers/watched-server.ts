/** Starts `conclave serve` with the visualizer, and connects observers to it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { WebSocket } from 'ws';
import { LIVE_PATH, type ToPage } from '../../src/tools/viz/live/protocol.js';

const MAIN = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));

export interface WatchedServer {
  /** The Redis-protocol port. */
  readonly port: number;
  /** The visualizer's URL, including its token. */
  readonly page: URL;
  close(): Promise<void>;
}

/** Starts the server. Rejects if it exits before it is ready. */
export async function startWatched(directory: string): Promise<WatchedServer> {
  const words = ['--port', '0', '--http-port', '0', '--data', join(directory, 'data'), '--json'];
  const child = spawn(process.execPath, [MAIN, 'serve', ...words], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const gone = once(child, 'exit').then(([code]) => {
    throw new Error(`'conclave serve' exited with code ${code}`);
  });
  // Once the server is ready, its exit is expected and is not an error.
  gone.catch(() => {});
  const [line] = (await Promise.race([once(child.stdout, 'data'), gone])) as [Buffer];
  const { resp, http } = JSON.parse(line.toString()) as { resp: string; http: string };
  const port = Number(resp.split(':').at(-1));
  return { port, page: new URL(http), close: () => ended(child) };
}

export interface Observer {
  leave(): Promise<void>;
}

/** Connects like a browser and parses every message. Resolves after the initial state arrives. */
export async function connectObserver(page: URL): Promise<Observer> {
  const socket = new WebSocket(`ws://${page.host}${LIVE_PATH}`, {
    headers: { origin: page.origin },
  });
  const told = new Promise<void>((resolve) => {
    socket.on('message', (data: Buffer) => {
      const message = JSON.parse(data.toString()) as ToPage;
      if (message.type === 'events') resolve();
    });
  });
  await once(socket, 'open');
  socket.send(JSON.stringify({ type: 'token', token: page.hash.slice('#t='.length) }));
  await told;
  return {
    leave: async () => {
      const closed = once(socket, 'close');
      socket.close();
      await closed;
    },
  };
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const closed = once(child, 'exit');
  child.kill('SIGTERM');
  await closed;
}
