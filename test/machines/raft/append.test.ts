/**
 * The receiver of AppendEntries. A follower accepts entries only if it has the entry before them.
 * By induction, two logs with the same term at an index are identical up to that index (Raft
 * Figure 2, §5.3).
 */
import { test } from 'tap';
import { follower, leader } from './harness.js';

test('AppendEntries 1: a node rejects a leader of an older term', async (t) => {
  const a = follower({ term: 3, log: '1' });
  const reply = a.from('b').appendEntries({ term: 2, entries: '2', commitIndex: 2 });
  t.hasStrict(reply, { isSuccess: false, term: 3 });
  t.strictSame([a.log, a.commitIndex, a.context.leaderId], ['1', 0, null]);
});

test('AppendEntries 2: a follower rejects entries if it lacks the previous entry', async (t) => {
  const a = follower({ log: '1' });
  const reply = a.from('b').appendEntries({ prevIndex: 2, prevTerm: 1, entries: '2' });
  t.hasStrict(reply, { isSuccess: false, rejectedIndex: 2 });
  t.equal(a.log, '1');
});

test('AppendEntries 2: a follower rejects if the previous entry has another term', async (t) => {
  const a = follower({ log: '1 1' });
  const reply = a.from('b').appendEntries({ prevIndex: 2, prevTerm: 2, commitIndex: 2 });
  t.hasStrict(reply, { isSuccess: false, rejectedIndex: 2 });
  t.strictSame([a.log, a.commitIndex], ['1 1', 0]);
});

test('AppendEntries 2: a rejection names the last possible match (Raft §5.3)', async (t) => {
  const b = follower({ term: 5, log: '1 1 4 4 4' }).from('b');
  t.hasStrict(b.appendEntries({ prevIndex: 9, prevTerm: 5 }), { conflictIndex: 5 }, 'a short log');
  const reply = b.appendEntries({ prevIndex: 5, prevTerm: 3 });
  t.hasStrict(reply, { conflictIndex: 2, conflictTerm: 1 }, 'the whole of term 4 is skipped');
});

test('AppendEntries 3: a conflict deletes that entry and all later entries', async (t) => {
  const a = follower({ term: 3, log: '1 1 2 2 2' });
  const reply = a.from('b').appendEntries({ prevIndex: 1, prevTerm: 1, entries: '1 3' });
  t.hasStrict(reply, { isSuccess: true, matchIndex: 3 });
  t.equal(a.log, '1 1 3');
});

test('AppendEntries 3: a delayed message without a conflict deletes nothing', async (t) => {
  // The follower may have acknowledged the later entries, and the leader may have committed them.
  const a = follower({ log: '1 2 2 2' });
  const reply = a.from('b').appendEntries({ prevIndex: 1, prevTerm: 1, entries: '2' });
  t.hasStrict(reply, { isSuccess: true, matchIndex: 2 }, 'only entry 2 is known to match');
  t.equal(a.log, '1 2 2 2');
});

test('AppendEntries 4: a follower appends only the entries that it lacks', async (t) => {
  const a = follower({ log: '1 1' });
  const reply = a.from('b').appendEntries({ prevIndex: 0, prevTerm: 0, entries: '1 1 2 2' });
  t.hasStrict(reply, { isSuccess: true, matchIndex: 4 });
  t.equal(a.log, '1 1 2 2');
  t.hasStrict(a.effectsOf('persistEntries'), [{ first: 3, skip: 2 }]);
});

test("AppendEntries 5: a follower commits up to the leader's commit index", async (t) => {
  const a = follower({ log: '1' });
  a.from('b').appendEntries({ entries: '2 2', commitIndex: 2 });
  t.equal(a.commitIndex, 2);
});

test("AppendEntries 5: a follower commits nothing after the message's last entry", async (t) => {
  // The leader's log is '1 1 2'. The follower's third entry is not the committed one.
  const a = follower({ log: '1 1 1' });
  a.from('b').appendEntries({ prevIndex: 1, prevTerm: 1, entries: '1', commitIndex: 3 });
  t.equal(a.commitIndex, 2);
});

test('AppendEntries 5: the commit index never decreases', async (t) => {
  const a = follower({ log: '1 2 2' });
  a.from('b').appendEntries({ commitIndex: 3 });
  a.from('c').appendEntries({ term: 3, commitIndex: 1 });
  t.equal(a.commitIndex, 3);
});

test('all servers: a node applies each committed entry once, in log order', async (t) => {
  const a = follower({ log: '1 2 2 2 2' });
  for (const commitIndex of [2, 2, 4]) a.from('b').appendEntries({ commitIndex });
  t.strictSame(a.applied, [1, 2, 3, 4]);
});

test('election safety: a leader crashes if its term has a second leader', async (t) => {
  t.throws(() => leader({ term: 2 }).from('b').appendEntries({ term: 2 }), /both lead term 2/);
});

test("rounds: a reply confirms a round only in that round's term (thesis §6.4; H3)", async (t) => {
  const b = follower({ term: 8 }).from('b');
  t.hasStrict(b.appendEntries({ term: 8, round: 23 }), { term: 8, round: 23, isSuccess: true });
  t.hasStrict(b.appendEntries({ term: 6, round: 23 }), { term: 8, round: 0, isSuccess: false });
  const snapshot = { term: 6, round: 23, lastIndex: 5, lastTerm: 6 };
  t.hasStrict(b.installSnapshot(snapshot), { term: 8, round: 0 });
});
