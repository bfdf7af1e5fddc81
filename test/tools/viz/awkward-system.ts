/** A user's system with the names and ids of built-in actors and charts, and HTML in its data. */
export const AWKWARD_SYSTEM = `import { readFile } from 'node:fs/promises';
import { defineSystem, peer, sender } from 'conclave/system';
import { assign, createMachine, emit, fromPromise, sendTo } from 'xstate';

const LIMIT: number = 2;
const asker = createMachine({
  id: 'raft',
  context: { answers: 0, big: 1n, seen: new Set(['<b>']) },
  initial: 'reading',
  states: {
    reading: {
      invoke: { id: 'read', src: fromPromise(() => readFile('in.txt', 'utf8')), onDone: 'asking' },
    },
    asking: {
      entry: ['g1n1', 'mr-worker-1'].map((it) => sendTo(peer(it), { type: 'ping', note: '<i>' })),
      on: { pong: { actions: assign({ answers: ({ context }) => context.answers + 1 }) } },
      always: { guard: ({ context }) => context.answers === 2, target: 'served' },
    },
    served: { type: 'final', entry: emit({ type: 'result', sum: 2n }) },
  },
});
const answerer = createMachine({
  initial: 'idle',
  states: {
    idle: { on: { ping: { target: 'answered', actions: sendTo(sender, { type: 'pong' }) } } },
    answered: { type: 'final' },
  },
});
const twin = createMachine({ id: 'raft', initial: 'over', states: { over: { type: 'final' } } });
export default defineSystem({
  actors: {
    coordinator: { machine: asker, persist: true },
    g1n1: { machine: answerer, persist: false },
    'mr-worker-1': { machine: answerer, persist: false },
    c1: { machine: twin, persist: false },
  },
  stubs: { read: () => 'text' },
  invariant: ({ coordinator }) => coordinator.context.answers <= LIMIT || 'too many answers',
});
`;

export const BROKEN_SYSTEM = AWKWARD_SYSTEM.replace('number = 2', 'number = 1');
