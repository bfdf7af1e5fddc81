import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

const now = 300_000;
const term = 2;
const ANSWER = { type: 'appendResult', from: 'b', now, term, conflictTerm: 0 } as const;
const NONE = { matchIndex: 0, rejectedIndex: 0, conflictIndex: 0 };

const accepted = (round: number, matchIndex: number): RaftEvent => {
  return { ...ANSWER, ...NONE, round, isSuccess: true, matchIndex };
};
const rejected = (round: number, rejectedIndex: number): RaftEvent => {
  return { ...ANSWER, ...NONE, round, isSuccess: false, rejectedIndex };
};

/** A leader in round 1 with two entries on its disk. `b` has acknowledged the first. */
function leader() {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const log = logAfter({ index: 0, term: 0, configuration });
  const stepper = createStepper(raftMachine);
  const input = { id: 'a', options: DEFAULT_OPTIONS, currentTerm: 1, votedFor: null, log };
  let [state] = stepper.initial({ ...input, now: 0, draw: 0 });
  const step = (event: RaftEvent) => {
    const [next, effects] = stepper.step(state, event);
    state = next;
    const isReported = effects.some(({ type }) => type === 'reportLostEntries');
    return { commitIndex: next.context.commitIndex, isReported };
  };
  step({ type: 'electionTimer', now, draw: 0 });
  step({ type: 'preVoteResult', from: 'b', now, term, isGranted: true });
  step({ type: 'persisted', now, upTo: 1 });
  step({ type: 'voteResult', from: 'b', now, term, isGranted: true });
  step({ type: 'propose', now, count: 1, entries: new Uint8Array(8), waiters: [null] });
  step({ type: 'persisted', now, upTo: 3 });
  step(accepted(1, 1));
  return step;
}

test('raft: only a rejection of a round after the acknowledgement proves a loss', async (t) => {
  const step = leader();
  step({ type: 'heartbeatTimer', now });
  t.notOk(step(rejected(1, 1)).isReported, 'a delayed rejection');
  t.ok(step(rejected(2, 1)).isReported);
  t.notOk(step(rejected(2, 1)).isReported, 'a duplicate is not reported again');
});

test('raft: an acknowledgement from before the loss commits nothing', async (t) => {
  const step = leader();
  step({ type: 'heartbeatTimer', now });
  step(rejected(2, 1));
  t.equal(step(accepted(2, 2)).commitIndex, 1, 'it may have been sent before the loss');
  step({ type: 'heartbeatTimer', now });
  t.equal(step(accepted(3, 2)).commitIndex, 2);
});
