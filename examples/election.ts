/**
 * Raft's leader election, without the log. A follower that gets no heartbeat becomes a candidate in
 * the next term. Each server votes once in a term, so at most one candidate wins a majority.
 *
 *     conclave run examples/election.ts
 *     conclave sim examples/election.ts
 *     conclave playground examples/election.ts
 *
 * To break it, add `votedFor: null` to the action `forgetVotes`, as if the vote were not stored.
 */
import { defineSystem, peer, sender, senderOf } from 'conclave/system';
import { assign, enqueueActions, sendTo, setup } from 'xstate';

const SERVERS = ['a', 'b', 'c'];

type Message = { type: 'requestVote' | 'vote' | 'heartbeat'; term: number };

const server = setup({
  types: {
    context: {} as { term: number; votedFor: string | null; votes: string[] },
    events: {} as Message | { type: 'conclave.restored'; term?: never },
  },
  actions: {
    broadcast: enqueueActions(({ context, self, enqueue }, type: Message['type']) => {
      for (const name of SERVERS.filter((other) => other !== self.id)) {
        enqueue.sendTo(peer(name), { type, term: context.term });
      }
    }),
    startTerm: assign(({ context, self }) => {
      return { term: context.term + 1, votedFor: self.id, votes: [self.id] };
    }),
    adoptTerm: assign(({ context, event: { term = 0 } }) => {
      return term > context.term ? { term, votedFor: null } : {};
    }),
    recordVote: assign({ votedFor: ({ event }) => senderOf(event) }),
    sendVote: sendTo(sender, ({ context }) => ({ type: 'vote', term: context.term })),
    // This tracks names and not a number, because the network may duplicate a vote.
    countVote: assign({
      votes: ({ context, event }) => [...new Set([...context.votes, senderOf(event)])],
    }),
    forgetVotes: assign({ votes: [] }),
  },
  guards: {
    canVote: ({ context, event }) => {
      if (event.term !== context.term) return (event.term ?? 0) > context.term;
      return context.votedFor === null || context.votedFor === senderOf(event);
    },
    isCurrentTerm: ({ context, event }) => event.term === context.term,
    isCurrentLeader: ({ context, event }) => (event.term ?? 0) >= context.term,
    hasMajority: ({ context }) => context.votes.length > SERVERS.length / 2,
  },
  // Random timeouts make split votes rare. In the simulator, the seed determines Math.random().
  delays: { electionTimeout: () => 150 + 150 * Math.random() },
}).createMachine({
  id: 'server',
  context: { term: 0, votedFor: null, votes: [] },
  initial: 'follower',
  // Entering the follower's state again restarts its election timeout.
  on: {
    requestVote: {
      guard: 'canVote',
      target: '.follower',
      actions: ['adoptTerm', 'recordVote', 'sendVote'],
    },
    heartbeat: { guard: 'isCurrentLeader', target: '.follower', actions: 'adoptTerm' },
    // A server keeps its term and its vote across a restart, but not its role.
    'conclave.restored': { target: '.follower', actions: 'forgetVotes' },
  },
  states: {
    follower: { after: { electionTimeout: 'candidate' } },
    candidate: {
      entry: ['startTerm', { type: 'broadcast', params: 'requestVote' }],
      on: { vote: { guard: 'isCurrentTerm', actions: 'countVote' } },
      always: { guard: 'hasMajority', target: 'leader' },
      after: { electionTimeout: { target: 'candidate', reenter: true } },
    },
    leader: {
      entry: { type: 'broadcast', params: 'heartbeat' },
      after: { 50: { target: 'leader', reenter: true } },
    },
  },
});

/** A restarted server waits for a whole election timeout, so that it can find the leader. */
const actor = { machine: server, persist: true, keepDeadlines: false };

export default defineSystem({
  // The protocol must survive a network that loses, duplicates and reorders messages.
  lossy: true,
  actors: Object.fromEntries(SERVERS.map((name) => [name, actor])),
  // The leader of each term so far.
  memory: () => new Map<number, string>(),
  invariant: (servers, { memory: leaders }) => {
    for (const [name, snapshot] of Object.entries(servers)) {
      if (!snapshot.matches('leader')) continue;
      const { term } = snapshot.context;
      const other = leaders.get(term) ?? name;
      if (other !== name) return `${other} and ${name} are both leaders of term ${term}`;
      leaders.set(term, name);
    }
    return true;
  },
  eventually: (servers) => Object.values(servers).filter((it) => it.matches('leader')).length === 1,
  sometimes: {
    'the leader changes': (_, { memory: leaders }) => new Set(leaders.values()).size > 1,
    'two candidates compete': (servers) => {
      return Object.values(servers).filter((it) => it.matches('candidate')).length > 1;
    },
  },
});
