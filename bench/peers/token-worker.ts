/** The baseline for a system: a token machine under `createActor`, in a plain worker. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { createActor } from 'xstate';
import { tokenMachine } from './token-machine.js';

const other: MessagePort = workerData;
const actor = createActor(
  tokenMachine.provide({ actions: { pass: (_, token) => other.postMessage(token) } }),
);
actor.on('done', (event) => parentPort?.postMessage(event));
actor.start();
for (const port of [other, parentPort]) port?.on('message', actor.send);
