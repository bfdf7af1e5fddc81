/** Sends one command to a Redis-protocol server and returns its raw reply. */

import { connect } from 'node:net';
import { commandBytes, RespClient } from '../../src/services/redis/protocol/resp-client.js';

export async function ask(port: number, words: readonly string[]): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  try {
    return (await new RespClient(socket).send(commandBytes(words))).toString('latin1');
  } finally {
    socket.destroy();
  }
}
