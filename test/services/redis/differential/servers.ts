/** The targets of the differential tests: a real Redis, or any Redis-compatible server. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { VALUE_BYTES_MAX } from '../../../../src/services/redis/protocol/limits.js';
import { commandBytes, RespClient } from '../../../../src/services/redis/protocol/resp-client.js';
import type { SocketServer } from './deep-pipelines.js';
import { type Frame, frameOf } from './resp2.js';

export interface Connection {
  /** One command; resolves with its reply. */
  send(argv: readonly Uint8Array[]): Promise<Frame>;
}

export interface RedisServer {
  connect(): Promise<Connection>;
  stop(): Promise<void>;
}

/** Undefined: there is one. */
export function whyNoRedis(): string | undefined {
  const { status } = spawnSync('redis-server', ['--version'], { stdio: 'ignore' });
  return status === 0 ? undefined : 'there is no redis-server (Debian package redis-server)';
}

/** A Redis of our own, with our limits, that keeps nothing. */
export async function startRedis(): Promise<
  RedisServer & SocketServer & { readonly path: string }
> {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-redis-'));
  const path = join(directory, 'socket');
  const options = { port: 0, unixsocket: path, dir: directory, save: '' };
  const limits = { 'proto-max-bulk-len': VALUE_BYTES_MAX, appendonly: 'no' };
  const args = Object.entries({ ...options, ...limits }).flatMap(([name, value]) => {
    return [`--${name}`, String(value)];
  });
  const server = spawn('redis-server', args, { stdio: 'ignore' });
  const sockets: Socket[] = [];
  const open = async (): Promise<Socket> => {
    const socket = await patientConnect(server, { path });
    sockets.push(socket);
    return socket;
  };
  return {
    path,
    open,
    connect: async () => connectionOn(await open()),
    stop: async () => {
      for (const socket of sockets) socket.destroy();
      const ended = once(server, 'close');
      server.kill('SIGKILL');
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** Tries again until the server listens, or has ended. */
async function patientConnect(server: ChildProcess, to: NetConnectOpts): Promise<Socket> {
  for (;;) {
    const socket = connect(to);
    try {
      await once(socket, 'connect');
      return socket;
    } catch (error) {
      if (server.exitCode !== null) throw error;
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}

export function connectionOn(socket: Socket): Connection {
  const client = new RespClient(socket);
  return { send: async (argv) => frameOf(await client.send(commandBytes(argv))) };
}
