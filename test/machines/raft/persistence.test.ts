import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { SNAPSHOT_TOKENS } from '../../../machines/raft/persistence.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

/** A follower that has committed 90 entries: they are in the record of token 1. */
function follower() {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const stepper = createStepper(raftMachine);
  let [state] = stepper.initial({
    id: 'a',
    options: DEFAULT_OPTIONS,
    currentTerm: 1,
    votedFor: null,
    log: logAfter({ index: 0, term: 0, configuration }),
    now: 0,
    draw: 0,
  });
  const deliver = (event: RaftEvent) => {
    const [next, effects] = stepper.step(state, event);
    state = next;
    return effects.filter(({ type }) => type === 'forgetRecords');
  };
  const place = { prevIndex: 0, prevTerm: 0, commitIndex: 90, round: 1 };
  const entries = { runs: [[1, 90] as const], count: 90, entries: new Uint8Array(900) };
  const rest = { ...place, ...entries, configurations: [] };
  deliver({ type: 'appendEntries', from: 'b', now: 1, term: 1, ...rest });
  return {
    take: (index: number) =>
      deliver({ type: 'snapshotTaken', index, bytes: new Uint8Array(), now: 2 }),
    persisted: (upTo: number) => deliver({ type: 'persisted', upTo, now: 3 }),
  };
}

test('raft: a durable snapshot releases the log before it, even with writes in flight', (t) => {
  const { take, persisted } = follower();
  const last = (count: number) => 1 + count * SNAPSHOT_TOKENS;
  const forgets = (snapshotIndex: number, before: number) => {
    return [{ type: 'forgetRecords', before, snapshotIndex }];
  };
  t.same(take(10), [], 'it is not on disk yet');
  take(20);
  t.same(persisted(last(1) - 1), [], 'nor when a piece of it is missing');
  t.same(persisted(last(1)), forgets(10, 2));
  take(30);
  t.same(persisted(last(2)), forgets(20, last(1) + 1), 'each follows before the last is there');
  take(40);
  take(50);
  t.same(persisted(last(4)), forgets(40, last(3) + 1), 'of two at once the later counts');
  t.same(persisted(last(4) + 1), [], 'once');
  t.same(persisted(last(5)), forgets(50, last(4) + 1));
  t.end();
});
