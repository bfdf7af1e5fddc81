/**
 * Committing and stepping down. An entry is committed when no future leader can lack it: a majority
 * stores it, or a later entry, from the leader's own term (Raft Figure 2, §5.4.2).
 */
import { test } from 'tap';
import { FIVE_VOTERS, HEARTBEAT_MS, leader, newLeader, routesOf, TIMEOUT_MS } from './harness.js';

test('commit: the leader commits and applies the entries that a majority stores', async (t) => {
  const a = leader({ voters: FIVE_VOTERS });
  a.propose('x', 'y', 'z');
  a.from('b').acknowledge({ matchIndex: 5 });
  t.equal(a.commitIndex, 2, 'two of five nodes store the new entries');
  a.from('c').acknowledge({ matchIndex: 4 });
  t.equal(a.commitIndex, 4, 'three of five nodes store entry 4');
  t.strictSame(a.applied, [1, 2, 3, 4]);
});

test('commit: a majority does not commit an entry of an earlier term (Figure 8)', async (t) => {
  // A node with the log '1 3' could still be elected, and would overwrite entry 2.
  const a = newLeader({ term: 4, log: '1 2' });
  a.from('b').acknowledge({ matchIndex: 2 });
  t.equal(a.commitIndex, 0);
});

test("commit: a new leader's first entry commits all earlier entries (Raft §8)", async (t) => {
  const a = newLeader({ term: 4, log: '1 2' });
  t.equal(a.log, '1 2 4');
  a.from('b').acknowledge({ matchIndex: 3 });
  t.strictSame(a.applied, [1, 2, 3]);
});

test('commit: an acknowledgement from an earlier term does not count', async (t) => {
  // The follower acknowledged another entry at that index.
  const a = newLeader({ term: 4, log: '1 2' });
  a.from('b').acknowledge({ term: 2, matchIndex: 3 });
  t.equal(a.commitIndex, 0);
});

test('commit: a delayed acknowledgement does not lower the match index', async (t) => {
  const a = leader({ voters: FIVE_VOTERS });
  a.propose('x', 'y');
  a.from('b').acknowledge({ matchIndex: 4 });
  a.from('b').acknowledge({ matchIndex: 3 });
  a.from('c').acknowledge({ matchIndex: 4 });
  t.equal(a.commitIndex, 4);
});

test('commit: the leader counts its own copy only after the sync (thesis §10.2.1)', async (t) => {
  const a = leader();
  a.pauseDisk();
  t.strictSame(routesOf(a.propose('x')), ['appendEntries to b', 'appendEntries to c']);
  a.from('b').acknowledge();
  t.equal(a.commitIndex, 2);
  a.resumeDisk();
  t.equal(a.commitIndex, 3);
});

test("commit: a majority of followers commits without the leader's disk", async (t) => {
  const a = leader();
  a.pauseDisk();
  a.propose('x');
  a.from('b').acknowledge();
  a.from('c').acknowledge();
  t.equal(a.commitIndex, 3);
});

test('stepping down: a former leader stops its heartbeats, and can campaign again', async (t) => {
  const a = leader({ term: 2 });
  a.advance(10 * HEARTBEAT_MS);
  a.from('b').reject({ term: 3 });
  t.hasStrict(a.effectsOf('reportLeadership'), [{ isLeader: true }, { isLeader: false }]);
  t.strictSame(routesOf(a.timeOut()), ['requestVote to b', 'requestVote to c']);
});

// CheckQuorum (thesis §6.2). A leader that cannot commit steps down, so that clients try elsewhere.

const checking = { options: { checkQuorum: true } };

test('CheckQuorum: a leader steps down if no majority replies within a timeout', async (t) => {
  const a = leader({ ...checking, term: 2, voters: FIVE_VOTERS });
  a.advance(TIMEOUT_MS - 1);
  a.from('b').acknowledge();
  t.equal(a.role, 'leader');
  a.advance(HEARTBEAT_MS);
  t.strictSame([a.role, a.term], ['follower', 2]);
});

test('CheckQuorum: a leader stays while a majority replies', async (t) => {
  const a = leader({ ...checking, term: 2 });
  for (let heartbeats = 0; heartbeats < 20; heartbeats++) {
    a.advance(HEARTBEAT_MS);
    a.from('b').acknowledge();
  }
  t.strictSame([a.role, a.term], ['leader', 2]);
});

test('CheckQuorum: a leader steps down if its own disk stalls for a timeout', async (t) => {
  const a = leader(checking);
  a.pauseDisk();
  a.propose('x');
  for (let elapsed = 0; elapsed <= TIMEOUT_MS; elapsed += HEARTBEAT_MS) {
    a.from('b').acknowledge();
    a.advance(HEARTBEAT_MS);
  }
  t.equal(a.role, 'follower');
});
