/**
 * Single-decree Paxos. Two proposers compete, and three acceptors choose exactly one value.
 *
 *     conclave run examples/paxos.ts
 *     conclave sim examples/paxos.ts
 *     conclave playground examples/paxos.ts
 *
 * To break it, remove the action 'adoptValue' from the transition for a promise.
 */
import { defineSystem, peer, sender, senderOf } from 'conclave/system';
import { assign, enqueueActions, sendTo, setup } from 'xstate';

const ACCEPTORS = ['a', 'b', 'c'];
const PROPOSERS = 2;

type Proposal = { ballot: number; value: string };
type Request = { type: 'prepare'; ballot: number } | ({ type: 'accept' } & Proposal);
type Reply = { type: 'promise' | 'accepted'; ballot: number; last?: Proposal };

const proposer = setup({
  types: {
    input: {} as Proposal,
    // `adopted` is the ballot from which the value came, or 0.
    context: {} as Proposal & { adopted: number; replied: string[] },
    events: {} as Reply,
  },
  actions: {
    ask: enqueueActions(({ context: { ballot, value }, enqueue }, type: Request['type']) => {
      enqueue.assign({ replied: [] });
      const request = type === 'accept' ? { type, ballot, value } : { type, ballot };
      for (const name of ACCEPTORS) enqueue.sendTo(peer(name), request);
    }),
    // One proposer has the odd ballots, and the other has the even ones.
    nextBallot: assign({ ballot: ({ context }) => context.ballot + PROPOSERS, adopted: 0 }),
    noteReply: assign({
      replied: ({ context, event }) => [...new Set([...context.replied, senderOf(event)])],
    }),
    // The latest value that an acceptor has accepted may already be chosen.
    adoptValue: assign(({ context, event: { last } }) =>
      last && last.ballot > context.adopted ? { value: last.value, adopted: last.ballot } : {},
    ),
  },
  guards: {
    isCurrent: ({ context, event }) => event.ballot === context.ballot,
    hasMajority: ({ context }) => context.replied.length > ACCEPTORS.length / 2,
  },
  // With equal timeouts, the proposers could preempt each other forever.
  delays: { timeout: () => 200 + 200 * Math.random() },
}).createMachine({
  id: 'proposer',
  context: ({ input }) => ({ ...input, adopted: 0, replied: [] }),
  initial: 'preparing',
  states: {
    preparing: {
      entry: { type: 'ask', params: 'prepare' },
      on: { promise: { guard: 'isCurrent', actions: ['noteReply', 'adoptValue'] } },
      after: { timeout: { target: 'preparing', reenter: true, actions: 'nextBallot' } },
      always: { guard: 'hasMajority', target: 'proposing' },
    },
    proposing: {
      entry: { type: 'ask', params: 'accept' },
      on: { accepted: { guard: 'isCurrent', actions: 'noteReply' } },
      after: { timeout: { target: 'preparing', actions: 'nextBallot' } },
      always: { guard: 'hasMajority', target: 'decided' },
    },
    decided: { type: 'final' },
  },
});

const acceptor = setup({
  types: { context: {} as { promised: number; last?: Proposal }, events: {} as Request },
  guards: { isNotStale: ({ context, event }) => event.ballot >= context.promised },
}).createMachine({
  id: 'acceptor',
  context: { promised: 0 },
  initial: 'empty',
  states: { empty: {}, accepted: {} },
  on: {
    prepare: {
      guard: 'isNotStale',
      actions: [
        assign({ promised: ({ event }) => event.ballot }),
        sendTo(sender, ({ context: { promised, last } }) => ({
          type: 'promise',
          ballot: promised,
          last,
        })),
      ],
    },
    accept: {
      guard: 'isNotStale',
      target: '.accepted',
      actions: [
        assign(({ event: { ballot, value } }) => ({ promised: ballot, last: { ballot, value } })),
        sendTo(sender, ({ event }) => ({ type: 'accepted', ballot: event.ballot })),
      ],
    },
  },
});

/** A restarted proposer waits for a whole timeout again. */
const proposing = { machine: proposer, persist: true, keepDeadlines: false };

export default defineSystem({
  // The protocol must survive a network that loses, duplicates and reorders messages.
  lossy: true,
  actors: {
    p: { ...proposing, input: { ballot: 1, value: 'red' } },
    q: { ...proposing, input: { ballot: 2, value: 'blue' } },
    a: { machine: acceptor, persist: true },
    b: { machine: acceptor, persist: true },
    c: { machine: acceptor, persist: true },
  },
  // A value is chosen once a majority has accepted it in one ballot, even if they later move on.
  memory: () => ({ voters: new Map<number, Set<string>>(), chosen: new Set<string>() }),
  invariant: ({ p, q, ...acceptors }, { memory: { voters, chosen } }) => {
    for (const [name, { context }] of Object.entries(acceptors)) {
      if (context.last === undefined) continue;
      const names = (voters.get(context.last.ballot) ?? new Set<string>()).add(name);
      voters.set(context.last.ballot, names);
      if (names.size > ACCEPTORS.length / 2) chosen.add(context.last.value);
    }
    if (chosen.size > 1) return 'both values were chosen';
    const isWrong = [p, q].some((it) => it.matches('decided') && !chosen.has(it.context.value));
    return isWrong ? 'a proposer decided on a value that was not chosen' : true;
  },
  eventually: ({ p, q }) => p.matches('decided') && q.matches('decided'),
});
