/** The baseline for a system: a token machine under `createActor`, in a plain worker. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { createActor } from 'xstate';
import { TOKEN_MACHINES, type TokenMachine } from './token-machine.js';

const { other, machine }: { other: MessagePort; machine: TokenMachine } = workerData;
const actor = createActor(
  TOKEN_MACHINES[machine].provide({ actions: { pass: (_, token) => other.postMessage(token) } }),
);
actor.on('done', (event) => parentPort?.postMessage(event));
actor.start();
for (const port of [other, parentPort]) port?.on('message', actor.send);
