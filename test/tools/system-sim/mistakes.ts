/** Classic mistakes in protocols, each as an edit of a correct module. */

interface Mistake {
  readonly edit: readonly [from: string | RegExp, to: string];
  /** The faulty step, as the story must show it. */
  readonly step: RegExp;
}

/** The first mistake of an example is the one that its header suggests. */
export const MISTAKES: Record<string, Record<string, Mistake>> = {
  'examples/two-phase-commit.ts': {
    'the coordinator does not store its decision': {
      edit: ["['a', 'b'] }, persist: true", "['a', 'b'] }"],
      step: /coordinator restarts as voting/,
    },
    'a prepared participant aborts on a timeout': {
      edit: ['    prepared: {', "prepared: { after: { 2000: 'aborted' },"],
      step: /\(after 2000\): prepared → aborted/,
    },
    'a duplicate vote counts twice': {
      edit: [
        "yes: { actions: 'noteReply' }",
        'yes: { actions: assign({ waitingFor: ({ context }) => context.waitingFor.slice(1) }) }',
      ],
      step: /gets yes from (\w).*gets yes from \1[^:]*: voting → committing/,
    },
    'a repeated commit is not acknowledged': {
      edit: [/committed: \{ on.*/, "committed: { type: 'final' },"],
      step: /is in a final state, and ignores commit/,
    },
  },
  'examples/paxos.ts': {
    'a proposer keeps its own value': {
      edit: [", 'adoptValue']", ']'],
      step: /last \{ballot: \d+, value: (\w+)\}\) from.*sends accept\(ballot \d+, value (?!\1)/,
    },
    'a proposer adopts the last value instead of the highest': {
      edit: [' && last.ballot > context.adopted', ''],
      step: /value = \w+, adopted = \d.*value = \w+, adopted = \d/,
    },
    'a promise for an old ballot counts': {
      edit: ["promise: { guard: 'isCurrent',", 'promise: {'],
      step: /gets promise\([^)]*\) from \w, sent at \d+ ms: (replied|value|preparing →)/,
    },
    'an acceptor does not store its state': {
      edit: [/acceptor, persist: true/g, 'acceptor'],
      step: /restarts as empty \(promised 0\)/,
    },
    'an accept does not raise the promise': {
      edit: ['promised: ballot, last', 'last'],
      step: /gets accept[^:]*: (empty → accepted; )?last = /,
    },
  },
};
