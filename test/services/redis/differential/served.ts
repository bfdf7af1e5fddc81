/** Runs `conclave serve` in this process on a TCP port, for the differential tests. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type RedisServerOptions, startServer } from '../../../../src/services/redis/index.js';
import type { SocketServer } from './deep-pipelines.js';
import { connectionOn, type RedisServer } from './servers.js';

/** In memory: what is compared are replies. */
export async function startServed(
  layout: Pick<RedisServerOptions, 'groups' | 'shards' | 'replicas'> = { groups: 1, shards: 1 },
): Promise<RedisServer & SocketServer> {
  const server = await startServer({ ...layout, memory: true, port: 0 });
  const sockets: Socket[] = [];
  const open = async (): Promise<Socket> => {
    const socket = connect({ port: server.port, host: '127.0.0.1', noDelay: true });
    sockets.push(socket);
    await once(socket, 'connect');
    return socket;
  };
  return {
    open,
    connect: async () => connectionOn(await open()),
    stop: async () => {
      for (const socket of sockets) socket.destroy();
      await server.close();
    },
  };
}
