/** The addresses and the contents of the recorded three-server clusters. */
import { createServer } from 'node:net';
import { join } from 'node:path';
import { assign, createMachine, sendTo } from 'xstate';
import { instanceRef } from '../../../src/entry/durable.js';
import { until } from '../../until.js';
import { PENDING_MS, range } from './released-contents.js';

/** A cluster stores its addresses. These ports are outside the range of `freePorts`. */
const PEER_PORTS = { a: 20_411, b: 20_412, c: 20_413 };
const LOCK_PORT = 20_410;

/** Waits until no other process runs a recorded cluster, and keeps others out until disposal. */
export async function lockRecordedPorts(): Promise<AsyncDisposable> {
  const lock = createServer();
  const tryLock = () =>
    new Promise<boolean>((resolve) => {
      lock.removeAllListeners().once('error', () => resolve(false));
      lock.listen(LOCK_PORT, '127.0.0.1', () => resolve(true));
    });
  await until(tryLock);
  return { [Symbol.asyncDispose]: () => new Promise((resolve) => lock.close(() => resolve())) };
}

/** The options of each server of the cluster in `folder`. */
export function membersOf(folder: string) {
  const addresses = Object.values(PEER_PORTS).map((port) => `127.0.0.1:${port}`);
  return Object.entries(PEER_PORTS).map(([name, peerPort]) => {
    return { name, peerPort, join: addresses, dataDir: join(folder, name) };
  });
}

/** Half of these keys are written before the snapshots, and half after them. */
export const KEYS = range(80).map((at) => `key-${at}`);

/** Cluster version 4 gave braces a meaning. Keys that were stored before it keep their shards. */
export const bracedKeysOf = (place: string): string[] =>
  ['{a}1', 'x{a}{b}', '{}{a}', '{{a}}', '}a{'].map((key) => `${key}${place}`);

/** No server has this machine when the cluster is killed, so its messages wait in the store. */
export const mailbox = createMachine({
  context: { received: [] as string[] },
  on: {
    '*': {
      actions: assign({ received: ({ context, event }) => [...context.received, event.type] }),
    },
  },
});

const toMailbox = (type: string, options = {}) =>
  sendTo(({ context }) => instanceRef('mailbox', context['id']), { type }, options);

/** Sends the mailbox with its id a message at once, a delayed message, and one from a timer. */
export const courier = createMachine({
  context: ({ input }) => ({ id: input }),
  entry: [toMailbox('immediate'), toMailbox('delayed', { delay: PENDING_MS })],
  initial: 'waiting',
  states: {
    waiting: { after: { [PENDING_MS + 1]: { target: 'sent', actions: toMailbox('timed') } } },
    sent: {},
  },
});
