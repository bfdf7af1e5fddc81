/**
 * Two-phase commit. A coordinator asks the participants to prepare, and commits only if all of
 * them vote yes. Every actor stores its state, and the coordinator repeats its decision until each
 * participant has acknowledged it.
 *
 *     conclave run examples/two-phase-commit.ts
 *     conclave sim examples/two-phase-commit.ts
 *     conclave playground examples/two-phase-commit.ts
 *
 * To break it, remove `persist: true` from the coordinator.
 */
import { defineSystem, peer, sender, senderOf } from 'conclave/system';
import { assign, enqueueActions, sendTo, setup } from 'xstate';

type Request = { type: 'prepare' | 'commit' | 'abort' };

const coordinator = setup({
  types: {
    input: {} as { participants: string[] },
    context: {} as { participants: string[]; waitingFor: string[] },
    events: {} as { type: 'yes' | 'no' | 'ack' },
  },
  actions: {
    waitForAll: assign({ waitingFor: ({ context }) => context.participants }),
    ask: enqueueActions(({ context, enqueue }, request: Request) => {
      for (const name of context.waitingFor) enqueue.sendTo(peer(name), request);
    }),
    // This tracks names and not a number, because the network may duplicate a reply.
    noteReply: assign({
      waitingFor: ({ context, event }) => context.waitingFor.filter((it) => it !== senderOf(event)),
    }),
  },
  guards: { allReplied: ({ context }) => context.waitingFor.length === 0 },
}).createMachine({
  id: 'coordinator',
  context: ({ input }) => ({ participants: input.participants, waitingFor: input.participants }),
  initial: 'voting',
  states: {
    voting: {
      entry: { type: 'ask', params: { type: 'prepare' } },
      exit: 'waitForAll',
      on: { yes: { actions: 'noteReply' }, no: 'aborting' },
      after: { 1000: 'aborting' },
      always: { guard: 'allReplied', target: 'committing' },
    },
    committing: {
      entry: { type: 'ask', params: { type: 'commit' } },
      on: { ack: { actions: 'noteReply' } },
      after: { 500: { target: 'committing', reenter: true } },
      always: { guard: 'allReplied', target: 'done' },
    },
    aborting: {
      entry: { type: 'ask', params: { type: 'abort' } },
      on: { ack: { actions: 'noteReply' } },
      after: { 500: { target: 'aborting', reenter: true } },
      always: { guard: 'allReplied', target: 'done' },
    },
    done: { type: 'final' },
  },
});

const participant = setup({
  types: { events: {} as Request },
  actions: {
    voteYes: sendTo(sender, { type: 'yes' }),
    voteNo: sendTo(sender, { type: 'no' }),
    ack: sendTo(sender, { type: 'ack' }),
  },
  // In the simulator, the seed determines Math.random().
  guards: { canCommit: () => Math.random() < 0.9 },
}).createMachine({
  id: 'participant',
  initial: 'working',
  states: {
    working: {
      on: {
        prepare: [
          { guard: 'canCommit', target: 'prepared', actions: 'voteYes' },
          { target: 'aborted', actions: 'voteNo' },
        ],
        abort: { target: 'aborted', actions: 'ack' },
      },
    },
    // After a yes, only the coordinator may decide, however long that takes.
    prepared: {
      on: {
        commit: { target: 'committed', actions: 'ack' },
        abort: { target: 'aborted', actions: 'ack' },
      },
    },
    // These states are not final, because the coordinator asks again if an ack is lost.
    committed: { on: { commit: { actions: 'ack' } } },
    aborted: { on: { abort: { actions: 'ack' } } },
  },
});

export default defineSystem({
  // The protocol must survive a network that loses, duplicates and reorders messages.
  lossy: true,
  actors: {
    // A restarted coordinator waits for a whole timeout again.
    coordinator: {
      machine: coordinator,
      input: { participants: ['a', 'b'] },
      persist: true,
      keepDeadlines: false,
    },
    a: { machine: participant, persist: true },
    b: { machine: participant, persist: true },
  },
  invariant: ({ a, b }) => {
    const states = [a.value, b.value];
    const isSplit = states.includes('committed') && states.includes('aborted');
    return isSplit ? `a has ${a.value}, but b has ${b.value}` : true;
  },
  eventually: ({ coordinator }) => coordinator.matches('done'),
});
