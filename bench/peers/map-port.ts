/**
 * A minimal store in Node.js: one thread that parses `SET` and `GET` and uses a `Map`, with no log,
 * disk or replication.
 *
 *     node map-port.js <port>
 */
import { createServer } from 'node:net';
import { stringOf } from '../../actors/codec/byte-strings.js';
import { ReplyWriter } from '../../src/services/redis/protocol/reply-writer.js';
import {
  type Arguments,
  Refusal,
  RequestParser,
} from '../../src/services/redis/protocol/request-parser.js';
import type { Reply } from '../../src/services/redis/store/reply.js';

const values = new Map<string, Uint8Array>();
const writer = new ReplyWriter();

function replyTo([name, key, value]: Arguments): Reply {
  const command = name && stringOf(name);
  if (command === 'GET' && key !== undefined) return values.get(stringOf(key)) ?? null;
  if (command !== 'SET' || key === undefined || value === undefined) {
    return { error: 'ERR unknown command' };
  }
  values.set(stringOf(key), Buffer.from(value));
  return 'OK';
}

const server = createServer({ noDelay: true }, (socket) => {
  const parser = new RequestParser();
  socket.on('data', (chunk: Buffer) => {
    parser.push(chunk);
    for (let request = parser.next(); request !== undefined; request = parser.next()) {
      if (request instanceof Refusal) return void socket.destroy();
      writer.write(replyTo(request), 2);
    }
    if (writer.sizeBytes > 0) socket.write(writer.take());
  });
  socket.on('error', () => socket.destroy());
});
server.listen(Number(process.argv[2]), '127.0.0.1');
