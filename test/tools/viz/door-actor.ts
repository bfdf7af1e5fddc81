/** An actor with a machine that the visualizer does not know. */
import { createMachine } from 'xstate';
import { defineActor } from '../../../actors/index.js';

const machine = createMachine({
  // A user's machine may have the same id as a built-in one.
  id: 'task',
  // It may also have the variables of the Raft paper, without being our Raft.
  context: { currentTerm: 1, votedFor: null, log: [], commitIndex: 0 },
  initial: 'closed',
  states: {
    closed: { on: { knocked: { description: 'someone knocks', target: 'open' } } },
    open: { on: { knocked: { description: 'second knock', target: 'closed' } } },
  },
});

export const actor = {
  definition: defineActor(machine, {
    boot: () => undefined,
    receive: (inputs) =>
      inputs.flatMap(({ type }) => (type === 'message' ? { type: 'knocked' } : [])),
    perform: {},
  }),
};
