/** `conclave lab init`: writes the skeleton of a Raft, in TypeScript or in JavaScript. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ConclaveError, codeOf, messageOf, usage } from '../../../runtime/support/errors.js';
import type { ExitCode } from '../command.js';
import type { Output } from '../output.js';
import { quoted } from '../sim-story.js';
import type { Caller } from './plan.js';

/** The path is relative to this module's place in `dist/`. */
const GUIDE = '../../../../../docs/start/own-raft.md';

/** JavaScript leaves out the parts between « and ». */
const SKELETON = `// Your Raft. Follow Figure 2 of the paper: https://raft.github.io/raft.pdf
// The TODOs are the steps of the guide, docs/start/own-raft.md in Conclave's folder.
«import type { Command, Host, Raft } from 'conclave/lab';
»import { assertEvent, assign, createActor, setup } from 'xstate';
«
// Messages are plain objects. Add the types and the fields that you need.
type Message =
  | { type: 'RequestVote'; term: number }
  | { type: 'RequestVoteReply'; term: number; voteGranted: boolean }
  | { type: 'AppendEntries'; term: number }
  | { type: 'AppendEntriesReply'; term: number; success: boolean };

type Event =
  | (Message & { from: string })
  | { type: 'newerTerm'; term: number }
  | { type: 'start'; command: Command };

interface Persistent {
  currentTerm: number;
  votedFor: string | null;
  log: { term: number; command: Command }[];
}

interface Server extends Persistent {
  host: Host<Message, Persistent>;
  commitIndex: number;
  votes: string[];
}
»
const machine = setup({
«  types: { context: {} as Server, events: {} as Event, input: {} as Server['host'] },
»  delays: {
    electionTimeout: ({ context }) => 300 + 300 * context.host.random(),
    heartbeat: 100,
  },
  guards: {
    // TODO 2: return whether more than half of all servers have voted for this one.
    hasMajority: () => false,
  },
  actions: {
    adoptTerm: assign(({ event }) => {
      // A named action can get any event. This call checks the type, and tells it to the editor.
      assertEvent(event, 'newerTerm');
      return { currentTerm: event.term, votedFor: null };
    }),
    startElection: assign(({ context }) => ({
      currentTerm: context.currentTerm + 1,
      votedFor: context.host.me,
      votes: [context.host.me],
    })),
    requestVotes: ({ context: { host, currentTerm } }) => {
      for (const peer of host.peers) host.send(peer, { type: 'RequestVote', term: currentTerm });
    },
    sendHeartbeats: () => console.log('TODO 3: send AppendEntries to each peer'),
  },
}).createMachine({
  id: 'server',
  context: ({ input: host }) => ({
    host,
    currentTerm: 0,
    votedFor: null,
    // The entry with index 1 is log[0].
    log: [],
    commitIndex: 0,
    votes: [],
  }),
  initial: 'follower',
  states: {
    follower: {
      // A transition with { target: 'follower', reenter: true } restarts this timer.
      after: { electionTimeout: 'candidate' },
      on: {
        newerTerm: { actions: 'adoptTerm' },
        RequestVote: { actions: () => console.log('TODO 1: vote, and reply') },
        AppendEntries: { actions: () => console.log('TODO 4: restart the timer, and reply') },
      },
    },
    candidate: {
      entry: ['startElection', 'requestVotes'],
      always: { guard: 'hasMajority', target: 'leader' },
      after: { electionTimeout: { target: 'candidate', reenter: true } },
      on: {
        newerTerm: { target: 'follower', actions: 'adoptTerm' },
        RequestVoteReply: { actions: () => console.log('TODO 2: count the vote') },
        AppendEntries: { actions: () => console.log('TODO 4: follow the winner') },
      },
    },
    leader: {
      // Each heartbeat enters this state again. Put the actions that run once per term on the
      // transition from candidate to leader.
      entry: 'sendHeartbeats',
      after: { heartbeat: { target: 'leader', reenter: true } },
      on: {
        newerTerm: { target: 'follower', actions: 'adoptTerm' },
        start: { actions: () => console.log('TODO 3B: append the command, and replicate it') },
      },
    },
  },
});

// The tests call this function whenever a server starts or restarts.
export default function createRaft(host«: Server['host']»)«: Raft<Message>» {
  const actor = createActor(machine, { input: host }).start();
  const server = () => actor.getSnapshot().context;
  const getState = () => ({
    term: server().currentTerm,
    isLeader: actor.getSnapshot().matches('leader'),
  });
  return {
    getState,
    receive(from, message) {
      const { term } = message;
      if (term > server().currentTerm) actor.send({ type: 'newerTerm', term });
      // The statechart gets only messages of the current term.
      if (term === server().currentTerm) actor.send({ ...message, from });
      else console.log('TODO 5: refuse a request of an older term');
    },
    start(command) {
      const index = server().log.length + 1;
      actor.send({ type: 'start', command });
      return { index, ...getState() };
    },
    snapshot(index, snapshot) {
      console.log('TODO 3D: discard the log up to', index, 'and persist', snapshot);
    },
    // The tests and the playground read the variables that have the names of Figure 2.
    view: server,
  };
}
`;

export function skeletonFor(file: string): string {
  return SKELETON.replace(/«(.*?)»/gs, file.endsWith('ts') ? '$1' : '');
}

export function writeSkeleton(
  operands: readonly string[],
  { command }: Caller,
  output: Output,
): ExitCode {
  const [file = './raft.ts', ...more] = operands;
  if (more.length > 0 || !/\.m?[jt]s$/.test(file)) {
    throw usage(`init takes the name of one .ts or .js file, as in '${command} init raft.js'`);
  }
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, skeletonFor(file), { flag: 'wx' });
  } catch (cause) {
    const reason = codeOf(cause) === 'EEXIST' ? 'it already exists' : messageOf(cause);
    const advice = `choose another name, as in '${command} init raft2.ts'`;
    throw new ConclaveError('OUTPUT', `cannot write ${file}: ${reason}; ${advice}`, { cause });
  }
  output.report({ file });
  output.print(`Wrote ${file}. It runs, but elects no leader until you fill in its TODOs.

  Test it:   ${command} 3A ${quoted(file)}
  Watch it:  ${command.replace(' lab', ' playground')} ${quoted(file)}
  The guide: ${fileURLToPath(new URL(GUIDE, import.meta.url))}`);
  return 0;
}
