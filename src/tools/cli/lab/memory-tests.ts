/**
 * The memory tests of the single server. MIT's tests measure the whole process. These feed the
 * clerks' entries directly to the server's state, so that only the server is measured: heap and
 * buffers after two garbage collections.
 */

import {
  decodeGot,
  encodeAppend,
  encodeGet,
  encodePut,
  encodePutIf,
} from '../../../../actors/kv/commands.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import {
  decodeAnswer,
  decodeSession,
  encodeCommands,
  encodeOpenSession,
} from '../../../../actors/rsm/wire.js';
import { collectGarbage } from '../../../runtime/platform/collect-garbage.js';
import type { Outcome, RunnableTest } from './suite.js';

const MIB = 1024 * 1024;
const LARGE = 10 * MIB;
/** Allowance for an empty server and for uncollected garbage. */
const SLACK = MIB / 2;
const CLERKS = 100_000;

/** A server and what it has grown by since it began. */
class Server {
  readonly #state = new Replicated(
    new KvMachine(),
    new Sessions(DEFAULT_RSM_OPTIONS.sessionTtlMicros),
  );
  readonly #before: number;
  #index = 0;
  operations = 0;

  constructor() {
    this.#before = usedBytes();
  }

  grownBytes(): number {
    return usedBytes() - this.#before;
  }

  open(): number {
    const answer = decodeAnswer(this.#apply(encodeOpenSession()));
    return answer.status === 'done' ? decodeSession(answer.results[0]) : 0;
  }

  /** A command of a clerk; 0: one that keeps no session. */
  do(session: number, sequence: number, command: Uint8Array): Uint8Array {
    const commands = [[sequence, command]] as const;
    this.operations++;
    return this.#apply(encodeCommands({ session, first: sequence, commands }));
  }

  get(key: string): Uint8Array | undefined {
    this.operations++;
    const result = this.#state.machine.read(encodeGet(key), {
      index: 0,
      timeMicros: 0,
      nowMicros: 0,
    });
    return result && decodeGot(result)?.value;
  }

  #apply(entry: Uint8Array): Uint8Array {
    return this.#state.apply(++this.#index, entry, true) as Uint8Array;
  }
}

function usedBytes(): number {
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Runs the clerks' workload, and returns a failure message, if any. */
type Use = (server: Server) => string | undefined;

/** Two clerks read a large value, which is then replaced. No copy of it may remain. */
function get(server: Server): string | undefined {
  const clerk = server.open();
  server.do(clerk, 1, encodePut('k', new Uint8Array(LARGE)));
  const isThere = [1, 2].every(() => server.get('k')?.byteLength === LARGE);
  server.do(clerk, 2, encodePut('k', Uint8Array.of(48)));
  return isThere ? undefined : 'the value is not there';
}

function put(server: Server): undefined {
  const [first, second] = [server.open(), server.open()];
  server.do(first, 1, encodePut('k', new Uint8Array(LARGE)));
  server.do(second, 1, encodePut('k', Uint8Array.of(48)));
}

/** The value, and the reply to the second append: what was there before. */
function append(server: Server): undefined {
  const [first, second] = [server.open(), server.open()];
  server.do(first, 1, encodeAppend('k', new Uint8Array(LARGE), true));
  server.do(second, 1, encodeAppend('k', new Uint8Array(LARGE), true));
}

function putManyClients(server: Server): undefined {
  const value = new Uint8Array(1000);
  for (let clerk = 0; clerk < CLERKS; clerk++) server.do(server.open(), 1, encodePut('k', value));
}

function getManyClients(server: Server): undefined {
  server.do(server.open(), 1, encodePut('k', new Uint8Array(1000)));
  for (let clerk = 0; clerk < CLERKS; clerk++) server.get('k');
}

function manyAppends(server: Server): undefined {
  const clerk = server.open();
  const value = new Uint8Array(1000);
  for (let at = 1; at <= 1000; at++) server.do(clerk, at, encodeAppend('k', value, true));
}

/** Each clerk first puts what is not there, then at the next version. */
function putManyVersions(server: Server): undefined {
  const value = new Uint8Array(1000);
  for (let clerk = 0; clerk < CLERKS; clerk++) server.do(0, 0, encodePutIf('n', value, 1));
  for (let clerk = 0; clerk < CLERKS; clerk++) server.do(0, 0, encodePutIf('k', value, clerk));
}

function memory(part: string, name: string, use: Use, bytesMax: number): RunnableTest {
  const run = (): Outcome => {
    const server = new Server();
    // Measured when the frame that made the values is gone, and they with it.
    const wrong = use(server);
    const grown = server.grownBytes();
    const isMuch = grown > bytesMax;
    const failure = isMuch ? `the server has grown by ${grown} bytes, at most ${bytesMax}` : wrong;
    const { operations } = server;
    return { failure, millis: 0, calls: operations, bytes: 0, operations, traceHash: undefined };
  };
  return { lab: 'kvsrv', part, name, servers: 1, run };
}

export const MEMORY: readonly RunnableTest[] = [
  memory('2024', 'MemGet', get, SLACK),
  memory('2024', 'MemPut', put, SLACK),
  memory('2024', 'MemAppend', append, 3 * LARGE + SLACK),
  memory('2024', 'MemPutManyClients', putManyClients, 200 * CLERKS),
  memory('2024', 'MemGetManyClients', getManyClients, 10 * CLERKS),
  memory('2024', 'MemManyAppends', manyAppends, 3 * 1000 * 1000),
  memory('2025', 'MemPutManyClientsReliable', putManyVersions, 200 * CLERKS),
];
