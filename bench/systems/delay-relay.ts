/**
 * A process that delays the bytes between servers, so that `--latency` needs no root:
 *
 *     node delay-relay.js <one-way ms> <relay port>:<server port>…
 *
 * A relay port refuses connections while its server does, because followers detect a killed leader
 * that way. The relay cannot delay that refusal, so it adds the refusal's round trip to the end of
 * the previous connection.
 */
import { connect, createServer, type Socket } from 'node:net';

/** Timers have a resolution of 1 ms. The rest of a delay is slept in slices, between polls. */
const SLICE_MS = 0.25;
/** The interval between attempts to reach a server that is down. */
const POLL_MS = 25;
const HOST = '127.0.0.1';
const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

const [delay, ...routes] = process.argv.slice(2);
/** All entries have the same delay, so the first one is due first. */
const queue: { readonly dueMs: number; readonly deliver: () => void }[] = [];

function later(deliver: () => void): void {
  if (queue.push({ dueMs: performance.now() + Number(delay), deliver }) === 1) setImmediate(pump);
}

function pump(): void {
  const leftMs = (): number => (queue[0]?.dueMs ?? Infinity) - performance.now();
  if (leftMs() < 1) Atomics.wait(NEVER_NOTIFIED, 0, 0, Math.min(leftMs(), SLICE_MS));
  while (leftMs() <= 0) queue.shift()?.deliver();
  if (queue.length === 0) return;
  if (leftMs() < 1) setImmediate(pump);
  else setTimeout(pump, Math.floor(leftMs()));
}

function forward(from: Socket, to: Socket): void {
  // A frozen server reads nothing. Its peers must notice that, and the queue must stay bounded.
  from.on('data', (bytes) => later(() => !to.writable || to.write(bytes) || from.pause()));
  for (const event of ['drain', 'close']) to.on(event, () => from.resume());
  // The `close` event follows each error.
  from.on('error', () => {});
  from.on('close', () => {
    for (const check of checks) check();
    setTimeout(later, 2 * Number(delay), () => to.destroySoon());
  });
}

/** Returns a function that opens or closes the relay port, to match the server's port. */
function relayFor(route: string): () => void {
  const [relayPort = 0, port = 0] = route.split(':').map(Number);
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: HOST, noDelay: true });
    forward(near, far);
    forward(far, near);
  });
  let isChecking = false;
  const attempt = (): void => {
    isChecking = true;
    const probe = connect(port, HOST, () => {
      probe.destroy();
      isChecking = false;
      if (!relay.listening) relay.listen(relayPort, HOST);
    });
    probe.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ECONNREFUSED' && relay.listening) relay.close();
      setTimeout(attempt, POLL_MS);
    });
  };
  return () => {
    if (!isChecking) attempt();
  };
}

const checks = routes.map(relayFor);
for (const check of checks) check();
