import { setImmediate as nextRound } from 'node:timers/promises';
import * as fc from 'fast-check';
import { test } from 'tap';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import type { PortServices } from '../../../src/services/redis/port/port-services.js';
import { DEFAULT_TIMES } from '../../../src/services/redis/port/port-thread-protocol.js';
import {
  INPUT_BYTES_HIGH,
  OUTPUT_BYTES_HIGH,
} from '../../../src/services/redis/protocol/limits.js';
import { connect, makeServices, met, PatientShards, type SlowSocket } from './in-process.js';
import { Script } from './known-replies.js';

interface Plan {
  readonly seed: number;
  readonly clients: number;
  readonly commands: number;
  /** Pieces have up to so many bytes; 0: one for each command. */
  readonly pieceBytes: number;
  /** Chances in ten that a client reads, and that a shard answers, before the next round. */
  readonly reads: number;
  readonly answers: number;
  /** The number of requests in flight at which the store is full. */
  readonly openMax: number;
  /** The round in which the first client goes away. */
  readonly leaves: number;
  /** See `PatientShards`. */
  readonly haveOneGroup: number;
}

const plans = fc.record<Plan>({
  seed: fc.nat(),
  clients: fc.integer({ min: 1, max: 3 }),
  commands: fc.integer({ min: 1, max: 400 }),
  pieceBytes: fc.constantFrom(0, 0, 40, 3000, 65_536),
  reads: fc.integer({ min: 1, max: 10 }),
  answers: fc.integer({ min: 1, max: 10 }),
  openMax: fc.constantFrom(1, 3, 100),
  leaves: fc.integer({ min: 1, max: 300 }),
  haveOneGroup: fc.constantFrom(0, 5, 9, 10),
});

function* piecesOf(requests: readonly Buffer[], pieceBytes: number, random: Prng) {
  if (pieceBytes === 0) yield* requests;
  const whole = pieceBytes === 0 ? Buffer.alloc(0) : Buffer.concat(requests);
  for (let at = 0; at < whole.byteLength;) {
    const length = 1 + random.below(pieceBytes);
    yield whole.subarray(at, at + length);
    at += length;
  }
}

class Played {
  readonly socket: SlowSocket;
  readonly expected: Buffer;
  readonly #pieces: Iterator<Buffer, unknown>;
  #isSent = false;

  constructor(services: PortServices, id: number, { commands, pieceBytes }: Plan, random: Prng) {
    const script = new Script({ random, client: `c${id}`, valueBytes: 600_000 });
    const exchanges = script.exchanges(commands);
    this.expected = Buffer.concat(exchanges.map(({ reply }) => reply));
    this.#pieces = piecesOf(
      exchanges.map(({ request }) => request),
      pieceBytes,
      random,
    );
    this.socket = connect(services, id).socket;
  }

  /** Data that arrives while the socket is paused is buffered, as in the kernel. */
  send(count: number): void {
    const { socket } = this;
    if (socket.isPaused()) met.pauses++;
    for (let left = count; left > 0 && !this.#isSent && !socket.isPaused(); left--) {
      const next = this.#pieces.next();
      this.#isSent = next.done === true;
      socket.push(next.done === true ? null : next.value);
    }
    if (socket.writableLength > OUTPUT_BYTES_HIGH()) met.fullOutputs++;
  }
}

/** More than the slowest plan takes. */
const ROUNDS_MAX = 50_000;

async function play(plan: Plan): Promise<void> {
  const random = stream(plan.seed, 'connection');
  const shards = new PatientShards(plan.haveOneGroup);
  const services = makeServices(shards, plan.openMax);
  const clients = Array.from({ length: plan.clients }, (_, at) => {
    return new Played(services, at + 1, plan, random);
  });
  const isActive = ({ socket }: Played) => !socket.writableFinished && !socket.destroyed;
  for (let round = 0; clients.some(isActive); round++) {
    if (round > ROUNDS_MAX) throw new Error('a client waits for ever');
    if (round === plan.leaves && plan.clients > 1) clients[0]?.socket.destroy();
    for (const client of clients.filter(isActive)) {
      client.send(random.below(30));
      if (random.bernoulli(plan.reads, 10)) client.socket.readOne();
    }
    while (shards.open.length > 0 && random.bernoulli(plan.answers, 11)) shards.answer(random);
    await nextRound();
  }
  if (services.store.client.pending.requests > 0)
    throw new Error('the store is waiting for an abandoned request');
  for (const { socket, expected } of clients) {
    const isWhole = socket.writableFinished;
    socket.destroy();
    const { taken } = socket;
    if (taken.equals(isWhole ? expected : expected.subarray(0, taken.byteLength))) continue;
    const at = taken.findIndex((byte, index) => byte !== expected[index]);
    const around = (bytes: Buffer) => bytes.toString('latin1', Math.max(0, at - 60), at + 60);
    throw new Error(`at ${at}: ${JSON.stringify([around(taken), around(expected)])}`);
  }
}

test('connection: replies are correct and in order, whichever side is slow', async (t) => {
  await fc.assert(fc.property(plans, play), { numRuns: 20, seed: 1, endOnFailure: true });
  t.ok(met.pauses > 0, `input beyond ${INPUT_BYTES_HIGH()} bytes was not read ${met.pauses} times`);
  t.ok(
    met.fullOutputs > 0,
    `${met.fullOutputs} times a client had not read ${OUTPUT_BYTES_HIGH()}`,
  );
  t.ok(met.partialCommands > 0, `${met.partialCommands} commands were answered in part`);
  t.ok(met.partialQueries > 0, `${met.partialQueries} queries were answered in part`);
  t.ok(met.whole > 0, `${met.whole} times a group was asked for all shards, and had them`);
  t.ok(met.refused > 0, `${met.refused} times it did not`);
});

test('connection: a client that sent a complete request is not disconnected because the store is full', async (t) => {
  const shards = new PatientShards();
  const services = makeServices(shards, 1);
  const [first, second] = [connect(services, 1), connect(services, 2)];
  const later = Date.now() + 2 * DEFAULT_TIMES.partialMs;
  second.socket.push('get ');
  await nextRound();
  first.socket.push('get a\r\n');
  await nextRound();
  second.socket.push('b\r\n');
  await nextRound();
  t.equal(shards.open.length, 1);
  t.equal(second.connection.check(later), false);
  shards.answer(stream(1, 'full'));
  await nextRound();
  t.equal(shards.open.length, 1, 'the other has its turn');
  shards.answer(stream(1, 'full'));
  second.socket.readOne();
  t.equal(second.socket.taken.toString(), '$-1\r\n');
  second.socket.push('get ');
  await nextRound();
  t.equal(second.connection.check(later), true, 'half a request is waited for no longer');
  first.socket.push('get a\r\n');
  await nextRound();
  t.equal(shards.open.length, 1);
  for (const { socket } of [first, second]) socket.destroy();
  await nextRound();
  t.equal(shards.open.length, 0, 'no request is sent for a disconnected client');
});

test('connection: a client that waits for store capacity precedes one that just got a reply', async (t) => {
  const shards = new PatientShards();
  const services = makeServices(shards, 1);
  const sockets = [1, 2, 3].map((id) => connect(services, id).socket);
  for (const [at, socket] of sockets.entries()) {
    socket.push(`get a${at}\r\n`);
    await nextRound();
  }
  // It has more to ask as soon as it is answered.
  sockets[0]?.push('get b0\r\n');
  await nextRound();
  const order: string[] = [];
  while (shards.open.length > 0) {
    order.push(...shards.open.map(({ bytes }) => keyIn(bytes)));
    shards.answer(stream(1, 'order'));
    await nextRound();
    for (const socket of sockets) socket.readOne();
    await nextRound();
  }
  t.same(order, ['a0', 'a1', 'a2', 'b0']);
  for (const socket of sockets) socket.destroy();
});

function keyIn(query: Uint8Array): string {
  return Buffer.from(query).toString('latin1').slice(-2);
}
