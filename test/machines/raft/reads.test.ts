/**
 * Linearizable reads without log entries. A deposed leader may not know that it is deposed, so the
 * leader answers a read only after a majority has confirmed its leadership: by a heartbeat round
 * (ReadIndex, thesis §6.4), or in advance by a lease (thesis §6.4.1).
 */
import { test } from 'tap';
import {
  FIVE_VOTERS,
  follower,
  HEARTBEAT_MS,
  leader,
  messageTo,
  newLeader,
  TIMEOUT_MS,
} from './harness.js';

test('ReadIndex: a read waits until a majority has answered a heartbeat round', async (t) => {
  const a = leader({ voters: FIVE_VOTERS, learners: ['f'] });
  t.hasStrict(messageTo('b', a.read('r')), { round: 2, entries: '' });
  a.from('b').acknowledge({ round: 2 });
  a.from('f').acknowledge({ round: 2 });
  t.equal(a.answerTo('r'), 'pending', 'the learner does not count');
  a.from('c').acknowledge({ round: 2 });
  t.strictSame([a.answerTo('r'), a.log], ['index 2 by round', '1 2']);
});

test('ReadIndex: a round that started before the read does not confirm it', async (t) => {
  // Another leader may have been elected after the followers answered that round.
  const a = leader();
  t.hasStrict(messageTo('b', a.advance(HEARTBEAT_MS)), { round: 2 });
  a.read('r');
  a.from('b').acknowledge({ round: 2 });
  t.equal(a.answerTo('r'), 'pending');
});

test('ReadIndex: a read uses the commit index at its arrival', async (t) => {
  const a = leader();
  a.propose('x');
  a.read('r');
  a.from('b').acknowledge();
  t.strictSame([a.answerTo('r'), a.commitIndex], ['index 2 by round', 3]);
});

test("ReadIndex: a new leader's reads wait for the first commit of its term", async (t) => {
  // Until then, the leader does not know which of its entries are committed.
  const a = newLeader({ term: 2, log: '1 1' });
  a.read('r');
  a.from('b').acknowledge({ matchIndex: 2 });
  t.equal(a.answerTo('r'), 'pending');
  a.from('b').acknowledge({ matchIndex: 3 });
  a.from('b').acknowledge();
  t.equal(a.answerTo('r'), 'index 3 by round');
});

test('ReadIndex: rounds overlap, and each confirms only the reads before it', async (t) => {
  const a = leader();
  const answers = () => ['one', 'two', 'three'].map((client) => a.answerTo(client));
  a.read('one');
  t.hasStrict(messageTo('b', a.read('two')), { round: 3 });
  t.hasStrict(messageTo('b', a.read('three')), { round: 4 });
  a.from('b').acknowledge({ round: 2 });
  t.strictSame(answers(), ['index 2 by round', 'pending', 'pending']);
  a.from('c').acknowledge({ round: 4 });
  t.strictSame(answers(), Array(3).fill('index 2 by round'));
});

test('ReadIndex: with many rounds in flight, further reads share the next round', async (t) => {
  const a = leader();
  const answers = () => ['one', 'two', 'three'].map((client) => a.answerTo(client));
  a.read('one');
  for (let round = 3; round <= 25; round++) a.read(`other ${round}`);
  t.strictSame([...a.read('two'), ...a.read('three')], []);
  t.hasStrict(messageTo('b', a.from('b').acknowledge({ round: 2 })), { round: 26 });
  t.strictSame(answers(), ['index 2 by round', 'pending', 'pending']);
  t.strictSame(a.from('b').acknowledge({ round: 26 }), []);
  t.strictSame(answers(), Array(3).fill('index 2 by round'));
});

test('ReadIndex: the next heartbeat replaces a lost round', async (t) => {
  const a = leader();
  a.read('one');
  a.read('two');
  t.hasStrict(messageTo('b', a.advance(HEARTBEAT_MS)), { round: 4 });
  a.from('b').acknowledge({ round: 4 });
  t.strictSame([a.answerTo('one'), a.answerTo('two')], Array(2).fill('index 2 by round'));
});

test('ReadIndex: the only voter of a group confirms its own leadership', async (t) => {
  const a = follower({ voters: ['a'] });
  a.timeOut();
  a.read('r');
  t.equal(a.answerTo('r'), 'index 2 by round');
});

test('ReadIndex: pending reads fail when the leader steps down, as do new reads', async (t) => {
  for (const a of [newLeader({ term: 2 }), leader({ term: 2 })]) {
    a.read('before');
    a.from('b').reject({ term: 3 });
    a.read('after');
    t.strictSame([a.answerTo('before'), a.answerTo('after')], ['notLeader', 'notLeader']);
  }
});

// Leases. A follower refuses votes for one election timeout after a heartbeat. No other leader can
// therefore be elected within that time after the start of a round that a majority has answered.

const options = { leaseReads: true, checkQuorum: true, clockDriftPpm: 0 };

/** A leader that sent a round 40 ms ago, and has just received the reply. */
function leaseHolder(clockDriftPpm = 0) {
  const a = leader({ options: { ...options, clockDriftPpm } });
  a.advance(HEARTBEAT_MS - 1);
  a.handle({ type: 'heartbeatTimer' });
  a.advance(40);
  a.from('b').acknowledge();
  return a;
}

test('leases: a leader with a lease answers a read without messages', async (t) => {
  const a = leader({ options });
  t.strictSame(a.read('r'), []);
  t.equal(a.answerTo('r'), 'index 2 by lease');
});

test('leases: a lease lasts one timeout from the start of the round, not the reply', async (t) => {
  const a = leaseHolder();
  a.advance(TIMEOUT_MS - 40 - 1);
  a.read('before');
  a.advance(1);
  a.read('after');
  t.strictSame([a.answerTo('before'), a.answerTo('after')], ['index 2 by lease', 'pending']);
});

test('leases: a lease is shortened by the drift of both clocks', async (t) => {
  // With clocks that are 20% slow and 20% fast, the leader measures 100 ms as a follower's 150 ms.
  const a = leaseHolder(200_000);
  a.advance(100 - 40 - 1);
  a.read('before');
  a.advance(1);
  a.read('after');
  t.strictSame([a.answerTo('before'), a.answerTo('after')], ['index 2 by lease', 'pending']);
});

test("leases: a lease does not replace the first commit of the leader's term", async (t) => {
  const a = newLeader({ options, log: '1 1' });
  a.from('b').acknowledge({ matchIndex: 2 });
  a.read('r');
  t.equal(a.answerTo('r'), 'pending');
});

test('leases: there is no lease without leader stickiness', async (t) => {
  const a = leader({ options: { ...options, checkQuorum: false } });
  a.read('r');
  t.equal(a.answerTo('r'), 'pending');
});

test('leases: a transfer ends leases for the rest of the term, even if it fails', async (t) => {
  // A delayed TimeoutNow can start an election at any time, and that election ignores stickiness.
  const a = leader({ options });
  a.handle({ type: 'transferRequested', target: 'c', waiter: 'admin' });
  for (let elapsed = 0; elapsed <= TIMEOUT_MS; elapsed += HEARTBEAT_MS) {
    a.advance(HEARTBEAT_MS);
    a.from('b').acknowledge();
  }
  a.read('r');
  t.strictSame([a.answerTo('admin'), a.answerTo('r')], ['timeout', 'pending']);
});

test('leases: a restarted node refuses votes for one timeout', async (t) => {
  // A lease may depend on a heartbeat that the previous incarnation answered.
  const a = follower({ options });
  a.random = 100_000;
  a.restart();
  a.advance(TIMEOUT_MS - 1);
  t.hasStrict(a.from('c').requestVote({ term: 3 }), { isGranted: false });
  a.advance(1);
  t.hasStrict(a.from('c').requestVote({ term: 3 }), { isGranted: true });
});

test('leases: only a certain failure hint lets a follower vote during the lease', async (t) => {
  for (const isCertain of [false, true]) {
    const a = follower({ options: { ...options, preVote: true }, term: 2 });
    a.from('b').appendEntries();
    a.handle({ type: 'leaderDown', term: 2, isCertain });
    t.hasStrict(a.from('c').requestVote({ term: 3 }), { isGranted: isCertain });
  }
});
