/** Starts a token machine on two threads, under `createActor` or as the actors of a system. */
import { EventEmitter, once } from 'node:events';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { startSystem } from '../../src/services/system/index.js';
import type { Start, TokenMachine } from './token-machine.js';
import type tokens from './token-system.js';

const SYSTEM = new URL('./token-system.js', import.meta.url);
const WORKER = new URL('./token-worker.js', import.meta.url);

export interface TokenPair {
  /** Resolves when all tokens have made their trips. */
  run(start: Start): Promise<unknown>;
  close(): Promise<unknown>;
}

export const TOKEN_PAIRS = {
  async createActor(machine: TokenMachine): Promise<TokenPair> {
    const { port1, port2 } = new MessageChannel();
    const workerOn = (other: MessagePort): Worker => {
      return new Worker(WORKER, { workerData: { other, machine }, transferList: [other] });
    };
    const first = workerOn(port1);
    const second = workerOn(port2);
    return {
      run: (start) => Promise.all([once(first, 'message'), first.postMessage(start)]),
      close: () => Promise.all([first.terminate(), second.terminate()]),
    };
  },
  async startSystem(machine: TokenMachine): Promise<TokenPair> {
    const emitted = new EventEmitter();
    const onEmit = (): unknown => emitted.emit('done');
    const system = await startSystem<typeof tokens>({ module: `${SYSTEM}?${machine}`, onEmit });
    return {
      run: (start) => Promise.all([once(emitted, 'done'), system.actors.a.send(start)]),
      close: () => system.close(),
    };
  },
};
