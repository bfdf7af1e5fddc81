/**
 * Several clients pipeline hundreds of commands, split at arbitrary points and read quickly or
 * slowly. Each client's replies are independent of the other clients, so two servers can be
 * compared without synchronizing them.
 */
import type { Duplex } from 'node:stream';
import { setImmediate as nextRound } from 'node:timers/promises';
import { type Prng, stream } from '../../../../src/runtime/random/prng.js';
import { type Exchange, Script } from '../known-replies.js';

export interface SocketServer {
  open(): Promise<Duplex>;
}

export interface PipelineLoad {
  /** Another one has other keys. */
  readonly seed: number;
  readonly clients: number;
  /** How many each client sends before it waits for anything. */
  readonly commands: number;
  /** How long the largest values are. */
  readonly valueBytes: number;
}

export interface PipelineDifference {
  readonly client: number;
  /** Where the first byte is that is not the same. */
  readonly at: number;
  readonly ours: string;
  readonly theirs: string;
}

/** The replies to each client, until the server closes the connection on request. */
export function answersOf(server: SocketServer, load: PipelineLoad): Promise<Buffer[]> {
  return eachClient(load, async (exchanges, random, isFirst) => {
    const socket = await server.open();
    const answer = readAll(socket, random.below(3));
    for (const piece of piecesOf(exchanges, random, isFirst)) {
      socket.write(piece);
      // Writes in the same loop iteration are sent as one chunk.
      if (random.bernoulli(1, 2)) await nextRound();
    }
    return answer;
  });
}

/** The expected replies. */
export function rightAnswers(load: PipelineLoad): Promise<Buffer[]> {
  return eachClient(load, async (exchanges) => {
    return Buffer.concat(exchanges.map(({ reply }) => reply));
  });
}

const QUIT: Exchange = { request: Buffer.from('QUIT\r\n'), reply: Buffer.from('+OK\r\n') };

function eachClient(
  { seed, clients, commands, valueBytes }: PipelineLoad,
  play: (exchanges: readonly Exchange[], random: Prng, isFirst: boolean) => Promise<Buffer>,
): Promise<Buffer[]> {
  const all = Array.from({ length: clients }, (_, at) => {
    const client = `s${seed}c${at}`;
    const random = stream(seed, client);
    const script = new Script({ random, client, valueBytes });
    return play([...script.exchanges(commands), QUIT], random, at === 0);
  });
  return Promise.all(all);
}

/** Each request by itself, as most libraries send them, all in one, or cut anywhere. */
function piecesOf(
  exchanges: readonly Exchange[],
  random: Prng,
  isByRequest: boolean,
): readonly Buffer[] {
  const requests = exchanges.map(({ request }) => request);
  if (isByRequest || random.bernoulli(1, 2)) return requests;
  const whole = Buffer.concat(requests);
  const lengthMax = random.pick([2000, 20_000, whole.byteLength]);
  const pieces: Buffer[] = [];
  for (let at = 0; at < whole.byteLength;) {
    const length = 1 + random.below(lengthMax);
    pieces.push(whole.subarray(at, at + length));
    at += length;
  }
  return pieces;
}

/** After each piece so many rounds of the event loop pass. */
async function readAll(socket: Duplex, slowness: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of socket) {
    chunks.push(chunk as Buffer);
    for (let left = slowness; left > 0; left--) await nextRound();
  }
  return Buffer.concat(chunks);
}

/** Where the clients of the two were not answered the same; one place for each client. */
export function differencesOf(
  ours: readonly Buffer[],
  theirs: readonly Buffer[],
): readonly PipelineDifference[] {
  return ours.flatMap((answer, client) => {
    const other = theirs[client] as Buffer;
    if (answer.equals(other)) return [];
    const found = answer.findIndex((byte, index) => byte !== other[index]);
    const at = found < 0 ? answer.byteLength : found;
    const [left, right] = [answer, other].map((it) => it.toString('latin1', at - 80, at + 40));
    return [{ client, at, ours: left as string, theirs: right as string }];
  });
}
