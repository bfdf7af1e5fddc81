import { once } from 'node:events';
import { createServer, connect as netConnect, type Socket } from 'node:net';
import { connect } from 'node:tls';
import { test } from 'tap';
import { Certificates, PEER_TLS } from '../../../src/runtime/gateway/certificates.js';
import { TlsAcceptor } from '../../../src/runtime/tls/tls-acceptor.js';
import { listening } from '../../cut-streams.js';
import { makeCertificates } from '../../store/remote/processes.js';

const CLIENTS = 5;

test('TLS acceptor: it starts one handshake in each turn, and completes them all', async (t) => {
  const files = new Certificates((await makeCertificates(t.testdir())).server);
  const acceptor = new TlsAcceptor(files, PEER_TLS, 600_000);
  const accepted: Socket[] = [];
  const server = createServer({ pauseOnConnect: true }, (tcp) => accepted.push(tcp));
  const port = await listening(t, server);
  const clients: Socket[] = [];
  t.teardown(() => {
    for (const it of clients) it.destroy();
  });
  for (let count = 0; count < CLIENTS; count++) {
    const socket = netConnect({ host: '127.0.0.1', port });
    await Promise.all([once(socket, 'connect'), once(server, 'connection')]);
    clients.push(
      connect({ socket, host: '127.0.0.1', ...files.credentials }).on('error', () => {}),
    );
  }
  // The acceptor reads the files when it starts a handshake.
  let turn = 0;
  const startTurns: number[] = [];
  const { current } = files;
  Object.defineProperty(files, 'current', { get: () => startTurns.push(turn) && current });
  const countTurns = (): void => {
    turn++;
    if (startTurns.length < CLIENTS) setImmediate(countTurns);
  };
  countTurns();
  const handshakes = accepted.map((tcp) => {
    return new Promise((secured, failed) => {
      acceptor.accept(tcp, { secured, plain: failed, failed });
      tcp.resume();
    });
  });
  await Promise.all(handshakes);
  t.equal(new Set(startTurns).size, CLIENTS);
});

test('TLS acceptor: it skips a client that has left while it waited', async (t) => {
  const files = new Certificates((await makeCertificates(t.testdir())).server);
  const acceptor = new TlsAcceptor(files, PEER_TLS, 600_000);
  const accepted: Socket[] = [];
  const server = createServer({ pauseOnConnect: true }, (tcp) => accepted.push(tcp));
  const port = await listening(t, server);
  for (let count = 0; count < CLIENTS; count++) {
    const socket = netConnect({ host: '127.0.0.1', port }).on('error', () => {});
    t.teardown(() => socket.destroy());
    socket.end(Uint8Array.of(0x16, 3, 1));
    await Promise.all([once(socket, 'finish'), once(server, 'connection')]);
  }
  let startCount = 0;
  const { current } = files;
  Object.defineProperty(files, 'current', { get: () => ++startCount && current });
  const failures = accepted.map((tcp) => {
    return new Promise((failed, unexpected) => {
      acceptor.accept(tcp, { secured: unexpected, plain: unexpected, failed });
      tcp.resume();
    });
  });
  t.same(await Promise.all(failures), Array(CLIENTS).fill(true), 'each had sent its first bytes');
  // A socket reports its end one turn after its data, so the first handshake may have started.
  t.ok(startCount < CLIENTS, `${startCount} handshakes started`);
});
