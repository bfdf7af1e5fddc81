/**
 * The simplest possible Redis server in Node.js. It replies to each `redis-benchmark` command after
 * looking only at its first letter. Its throughput is limited by system calls and Node's sockets,
 * so it is an upper bound for any single-threaded server.
 *
 *     node bare-port.js <port> <value size in bytes>
 */
import { createServer } from 'node:net';

const [port, sizeBytes] = process.argv.slice(2).map(Number) as [number, number];
const ASTERISK = 0x2a;
/** The offset of the command name in `*3\r\n$3\r\nSET…`. */
const NAME_AT = 8;
const COMMANDS_MAX = 1024;

const replies = {
  set: Buffer.from('+OK\r\n'.repeat(COMMANDS_MAX)),
  get: Buffer.from(`$${sizeBytes}\r\n${'x'.repeat(sizeBytes)}\r\n`.repeat(COMMANDS_MAX)),
};

/** Counts commands by their leading asterisk, which appears nowhere else in this load. */
function commandsIn(chunk: Buffer): number {
  let count = 0;
  for (let at = chunk.indexOf(ASTERISK); at >= 0; at = chunk.indexOf(ASTERISK, at + 1)) count++;
  return count;
}

const server = createServer((socket) => {
  socket.setNoDelay(true);
  let reply = replies.set;
  socket.on('data', (chunk: Buffer) => {
    const count = commandsIn(chunk);
    if (chunk[0] === ASTERISK) {
      reply = chunk[NAME_AT] === 'G'.charCodeAt(0) ? replies.get : replies.set;
    }
    const replyBytes = reply.byteLength / COMMANDS_MAX;
    if (count > 0) socket.write(reply.subarray(0, count * replyBytes));
  });
  socket.on('error', () => socket.destroy());
});
server.listen(port, '127.0.0.1');
