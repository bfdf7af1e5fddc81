/**
 * Persistent state. A node syncs its term, its vote and its entries before it sends a message that
 * depends on them, so a restart cannot undo a vote or an acknowledgement (Raft Figure 2).
 */
import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { SNAPSHOT_TOKENS } from '../../../machines/raft/persistence.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';
import { follower, leader, messageTo, routesOf } from './harness.js';

test('persistent state: the term survives a restart', async (t) => {
  const a = follower({ term: 2 });
  a.from('b').appendEntries({ term: 5 });
  a.restart();
  t.equal(a.term, 5);
});

test('persistent state: the vote survives a restart', async (t) => {
  const a = follower({ term: 2 });
  a.from('b').requestVote({ term: 2 });
  a.restart();
  t.hasStrict(a.from('c').requestVote({ term: 2 }), { isGranted: false });
});

test('persistent state: the log survives a restart, with its truncations', async (t) => {
  const a = follower({ log: '1 1 1' });
  a.from('b').appendEntries({ prevIndex: 1, prevTerm: 1, entries: '2' });
  a.restart();
  t.equal(a.log, '1 2');
});

test('volatile state: a leader restarts as a follower, without a commit index', async (t) => {
  const a = leader();
  a.propose('x');
  a.restart();
  t.strictSame([a.role, a.commitIndex, a.log, a.context.votedFor], ['follower', 0, '1 2 2', 'a']);
});

test('persistent state: a voter replies only after its vote is synced', async (t) => {
  const a = follower();
  a.pauseDisk();
  t.equal(a.from('b').requestVote({ term: 3 }), undefined);
  t.hasStrict(messageTo('b', a.resumeDisk()), { isGranted: true });
});

test('persistent state: a candidate asks for votes only after its term is synced', async (t) => {
  const a = follower();
  a.pauseDisk();
  t.strictSame(a.timeOut(), []);
  t.strictSame(routesOf(a.resumeDisk()), ['requestVote to b', 'requestVote to c']);
});

test('persistent state: a candidate counts its own vote only after the sync', async (t) => {
  const a = follower({ voters: ['a'] });
  a.pauseDisk();
  a.timeOut();
  t.equal(a.role, 'candidate');
  a.resumeDisk();
  t.equal(a.role, 'leader');
});

test('persistent state: a follower acknowledges entries only after the sync', async (t) => {
  const a = follower({ log: '1' });
  a.pauseDisk();
  const append = { prevIndex: 1, prevTerm: 1, entries: '2' };
  t.equal(a.from('b').appendEntries(append), undefined);
  t.equal(a.from('b').appendEntries(append), undefined, 'a duplicate waits too');
  t.hasStrict(a.resumeDisk(), [{ matchIndex: 2 }, { matchIndex: 2 }]);
});

test('persistent state: the sync of a deleted entry does not cover its replacement', async (t) => {
  const a = follower({ term: 3, log: '1 2' });
  a.pauseDisk();
  a.from('b').appendEntries({ entries: '2' });
  const deletedWrite = a.context.writtenToken;
  a.from('b').appendEntries({ prevIndex: 1, prevTerm: 1, entries: '3' });
  a.handle({ type: 'persisted', upTo: deletedWrite });
  a.advance(50);
  // The follower reports its progress during a long sync, so that the leader knows it is alive.
  t.hasStrict(a.from('b').appendEntries(), { isSuccess: true, matchIndex: 1 });
});

/** A follower that has committed 90 entries: they are in the record of token 1. */
function followerWithEntries() {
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
  const { take, persisted } = followerWithEntries();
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
