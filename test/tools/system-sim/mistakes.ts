/** Classic mistakes in protocols, each as an edit of a correct module. */

interface Mistake {
  readonly edit: readonly [from: string | RegExp, to: string];
  /** The faulty step, as the story must show it. */
  readonly step: RegExp;
  /** The search starts here, because earlier seeds miss the mistake or take long to shrink. */
  readonly firstSeed?: number;
}

/** The first mistake of an example is the one that its header suggests. */
export const MISTAKES: Record<string, Record<string, Mistake>> = {
  'examples/two-phase-commit.ts': {
    'the coordinator does not store its decision': {
      edit: ['persist: true,\n      keepDeadlines', 'keepDeadlines'],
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
  'examples/checkout.ts': {
    'a timeout allows another payment': {
      edit: ["target: 'unconfirmed'", "target: 'holding'"],
      step: /onError.*charging → holding.* gets pay from application#\d.*was charged twice/,
    },
    'the stock ignores the size of an order': {
      edit: ['event.count <= context.left', 'context.left > 0'],
      step: /gets hold\(count 2\) from order#\w: left = -1.*oversold/,
    },
    'an expired order does not release its items': {
      edit: ["900000: 'released'", "900000: 'soldOut'"],
      step: /\(after 900000\): holding → soldOut.*a hold is unpaid/,
    },
  },
  'examples/fulfilment.ts': {
    'an item does not wait for its reservation': {
      edit: ['{ actions: assign({ isCancelled: true }) }', "'released'"],
      step: /order#A\/\w+: reserving → released.*not compensated/,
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
      firstSeed: 4278,
    },
  },
  'examples/chat.ts': {
    'the posts of the chat may be lost': {
      edit: ['export default defineSystem({', '$& lossy: true,'],
      step: /(drops|misses|could send) post|post\([^)]*\) from server to \S+ is (lost|dup|delayed)/,
    },
    'a room does not store its lines': {
      edit: [
        'machine: room, persist: true } },',
        'machine: room } }, faults: { loss: false, duplicate: false, reorder: false, crash: ["room"] },',
      ],
      step: /room\S* (crashes|restarts)/,
    },
  },
  'examples/kv-server.ts': {
    'a clerk reports a retried put as failed': {
      edit: ["? 'maybe'", "? 'version'"],
      step: /is lost.*isRetry = true.*emits return\(error version\).*no order of the calls/,
    },
  },
  'examples/election.ts': {
    'a server forgets its vote in a restart': {
      edit: ['assign({ votes: [] })', 'assign({ votes: [], votedFor: null })'],
      step: /gets conclave.restored:[^:]* votedFor = null/,
      firstSeed: 145,
    },
  },
  'test/fixtures/systems/ring.ts': {
    'the ring forwards weaker candidates': {
      edit: ['=> beats(event, context)', '=> true'],
      step: /gets candidate[^:]*: forwarded =/,
    },
    'the ring forwards each candidate only once': {
      edit: [
        '=> beats(event, context)',
        '=> beats(event, context) && !context.forwarded.includes(event.name)',
      ],
      step: /forwarded = .*gets candidate[^:]*: no guard passes in electing/,
    },
    'the ring announces the leader only once': {
      edit: ["after: { 500: { target: 'announcing', reenter: true } },", ''],
      step: /(misses|drops|could send) elected|elected\([^)]*\) from \w to \w is lost/,
    },
    'the ring forgets its priority in a crash': {
      edit: ['persist: true', 'persist: false'],
      step: /restarts as electing/,
    },
  },
  'test/fixtures/systems/chain.ts': {
    'the chain acknowledges a write at the head': {
      edit: [
        "enqueue.sendTo(peer('middle'), { type: 'update'",
        "enqueue.sendTo(sender, { type: 'reply', id, value }); $&",
      ],
      step: /gets reply\(id \d+, value \d+\) from head/,
    },
    'the chain applies an old update over a newer one': {
      edit: ['if (value > context.value) ', ''],
      step: /(\w+) gets update[^:]*: value = (\d).*\1 gets update[^:]*: value = (?!\2)/,
    },
    'the chain does not deduplicate a retried write': {
      edit: ['id > (context.lastId[client] ?? 0)', 'true'],
      step: /(head gets increment\(id \d+\) from \w+)[^:]*: value =.*\1[^:]*: value =/,
    },
    'the chain accepts a late reply to an earlier request': {
      edit: ['event.id === context.id', 'true'],
      step: /reply\(id [135],[^:]*: reading →|reply\(id [246],[^:]*: writing →/,
    },
  },
  'test/fixtures/systems/pool.ts': {
    'the pool never reassigns the task of a silent worker': {
      edit: [' || leases[name] < Date.now()', ''],
      step: /sends task.*dispatcher gets poll from w\d: no change/,
    },
    'the pool counts a result twice': {
      edit: ['!context.finished.includes(event.file)', 'true'],
      step: /finished = \[[^\]]*(\w), [^\]]*\1/,
    },
    'the pool reports success after a failed write': {
      edit: ["'fail' }, // The write failed.", "'succeed' },"],
      step: /the write failed"\): writing → backoff; sends ok/,
    },
    'the pool appends to the output file': {
      edit: ["flag: 'w'", "flag: 'a'"],
      step: /(write\(file \w)[^)]*flag a\).*\1/,
    },
  },
};
