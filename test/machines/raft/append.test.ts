import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });

/** The reply of a follower in term 8. */
function answerTo(event: RaftEvent): unknown {
  const stepper = createStepper(raftMachine);
  const [state] = stepper.initial({
    id: 'a',
    options: DEFAULT_OPTIONS,
    currentTerm: 8,
    votedFor: null,
    log: logAfter({ index: 0, term: 0, configuration }),
    now: 0,
    draw: 0,
  });
  const [, effects] = stepper.step(state, event);
  return effects.find(({ type }) => type === 'send');
}

const heartbeat = (term: number): RaftEvent => ({
  type: 'appendEntries',
  from: 'b',
  now: 1_000,
  term,
  round: 23,
  prevIndex: 0,
  prevTerm: 0,
  commitIndex: 0,
  runs: [],
  count: 0,
  entries: new Uint8Array(),
  configurations: [],
});

test("raft: a reply confirms a round only in that round's term (thesis §6.4; H3)", async (t) => {
  t.match(answerTo(heartbeat(8)), { message: { term: 8, round: 23, isSuccess: true } });
  t.match(answerTo(heartbeat(6)), { message: { term: 8, round: 0, isSuccess: false } });
  const piece: RaftEvent = {
    type: 'installSnapshot',
    from: 'b',
    now: 1_000,
    term: 6,
    round: 23,
    lastIndex: 5,
    lastTerm: 6,
    configuration,
    offset: 0,
    bytes: new Uint8Array(3),
    isLast: true,
  };
  t.match(answerTo(piece), { message: { type: 'snapshotResult', term: 8, round: 0 } });
});
