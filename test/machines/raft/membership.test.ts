/**
 * Membership changes by joint consensus. The group passes through a joint configuration, in which
 * every decision needs a majority of the old voters and a majority of the new voters. The two sets
 * can therefore never decide independently (Raft §6; thesis §4).
 */
import { test } from 'tap';
import { jointConfiguration, simpleConfiguration } from '../../../machines/raft/configuration.js';
import { follower, leader, newLeader, routesOf, type TestNode } from './harness.js';

const OLD = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
const NEW = simpleConfiguration({ voters: ['a', 'd', 'e'], learners: [] });
const JOINT = jointConfiguration(OLD, NEW);
/** All peers of one set of voters reply first, and then one peer of the other set. */
const VOTER_ORDERS = [
  { oneSet: ['b', 'c'], otherSet: 'd' },
  { oneSet: ['d', 'e'], otherSet: 'b' },
];

function requestChange(a: TestNode, voters: readonly string[], waiter = 'admin', epoch?: number) {
  const membership = { voters, learners: [], ...(epoch !== undefined && { epoch }) };
  return a.handle({ type: 'changeRequested', membership, waiter });
}

function acknowledge(a: TestNode, ...peers: string[]): void {
  const matchIndex = a.context.log.lastIndex;
  for (const peer of peers) a.from(peer).acknowledge({ matchIndex });
}

/** A leader that has appended JOINT as entry 4, and has committed entry 3. */
function jointLeader(): TestNode {
  const a = leader();
  requestChange(a, NEW.voters);
  acknowledge(a, 'b', 'd', 'e');
  return a;
}

/** A follower whose entry 2 is JOINT, which is not committed. */
function jointFollower(): TestNode {
  const a = follower({ log: '1' });
  a.from('b').appendEntries({ entries: '2', configurations: [[2, JOINT]] });
  return a;
}

test('configurations: a node uses a configuration before it is committed', async (t) => {
  const a = jointFollower();
  t.strictSame([a.configuration, a.commitIndex], [JOINT, 0]);
});

test('configurations: deleting the entry restores the previous configuration', async (t) => {
  const a = jointFollower();
  a.from('c').appendEntries({ term: 3, prevIndex: 1, prevTerm: 1, entries: '3' });
  t.strictSame(a.configuration, OLD);
});

test('configurations: a snapshot records the configuration at its own index', async (t) => {
  const a = jointFollower();
  a.from('b').appendEntries({ commitIndex: 1 });
  a.handle({ type: 'snapshotTaken', index: 1, bytes: new Uint8Array() });
  t.strictSame([a.context.log.snapshot.configuration, a.configuration], [OLD, JOINT]);
});

test('joint consensus: an election needs a majority of both sets of voters', async (t) => {
  for (const { oneSet, otherSet } of VOTER_ORDERS) {
    const a = jointFollower();
    t.equal(a.timeOut().length, 4, 'the candidate asks both sets');
    for (const voter of oneSet) a.from(voter).voteResult();
    t.equal(a.role, 'candidate', `with the votes of ${oneSet}`);
    a.from(otherSet).voteResult();
    t.equal(a.role, 'leader');
  }
});

test('joint consensus: a commit needs a majority of both sets of voters', async (t) => {
  for (const { oneSet, otherSet } of VOTER_ORDERS) {
    const a = jointLeader();
    acknowledge(a, ...oneSet);
    t.equal(a.commitIndex, 3, `stored by ${oneSet}`);
    acknowledge(a, otherSet);
    t.equal(a.commitIndex, 4);
  }
});

test('joint consensus: the new configuration follows the commit of the joint one', async (t) => {
  const a = jointLeader();
  acknowledge(a, 'b');
  t.strictSame(a.configuration, JOINT);
  acknowledge(a, 'd');
  t.strictSame([a.configuration, a.answerTo('admin')], [NEW, 'pending']);
  acknowledge(a, 'd');
  t.equal(a.answerTo('admin'), 'ok', 'the new voters alone commit the new configuration');
  t.strictSame(routesOf(a.propose('x')), ['appendEntries to d', 'appendEntries to e']);
});

test("joint consensus: a new leader finishes its predecessor's change", async (t) => {
  const a = jointFollower();
  a.timeOut();
  for (const voter of ['b', 'd']) a.from(voter).voteResult();
  acknowledge(a, 'b', 'd');
  t.strictSame(a.configuration, NEW);
});

test('changes: a leader first commits an entry of its own term', async (t) => {
  // Until then, another node may hold a newer configuration that this leader has never seen.
  const a = follower({ log: '1' });
  a.from('b').appendEntries({ commitIndex: 1 });
  a.timeOut();
  a.from('b').voteResult();
  requestChange(a, ['a', 'b']);
  t.strictSame(a.configuration, OLD);
  acknowledge(a, 'b');
  t.strictSame(a.configuration.outgoing, OLD.voters);
});

test('changes: only one change is pending at a time', async (t) => {
  const a = jointLeader();
  requestChange(a, ['a', 'b'], 'second');
  t.strictSame([a.answerTo('admin'), a.answerTo('second')], ['pending', 'busy']);
});

test('changes: a newer epoch replaces the pending change, and fences older epochs', async (t) => {
  const a = newLeader();
  requestChange(a, ['a', 'b'], 'replaced', 1);
  requestChange(a, ['a', 'c'], 'newest', 3);
  requestChange(a, ['a', 'b'], 'late', 2);
  const answers = ['replaced', 'newest', 'late'].map((client) => a.answerTo(client));
  t.strictSame(answers, ['busy', 'pending', 'invalid']);
});

test('changes: a request can be retried with its epoch at every stage', async (t) => {
  for (let commits = 0; commits <= 2; commits++) {
    const a = leader();
    requestChange(a, ['a', 'b'], 'first', 3);
    for (let left = commits; left > 0; left--) acknowledge(a, 'b');
    requestChange(a, ['a', 'b'], 'retry', 3);
    for (let left = 2 - commits; left > 0; left--) acknowledge(a, 'b');
    t.strictSame([a.answerTo('retry'), a.configuration.voters], ['ok', ['a', 'b']]);
  }
});

test('changes: a group cannot lose all its voters', async (t) => {
  const a = leader();
  requestChange(a, []);
  t.strictSame([a.answerTo('admin'), a.configuration], ['invalid', OLD]);
});

test('learners: a new voter first catches up as a learner (thesis §4.2.1)', async (t) => {
  const a = leader({ options: { catchUpEntries: 1 } });
  requestChange(a, ['a', 'b', 'c', 'd']);
  a.propose('x', 'y');
  acknowledge(a, 'b');
  a.from('d').acknowledge({ matchIndex: 3 });
  t.strictSame(a.configuration, { ...OLD, learners: ['d'] }, 'two entries behind');
  a.from('d').acknowledge({ matchIndex: 4 });
  t.strictSame(a.configuration.voters, ['a', 'b', 'c', 'd'], 'one entry behind');
});

test('learners: a change fails if its new voter does not catch up in time', async (t) => {
  const a = leader({ options: { catchUpMicros: 500_000 } });
  requestChange(a, ['a', 'b', 'c', 'd']);
  acknowledge(a, 'b');
  a.advance(499);
  t.equal(a.answerTo('admin'), 'pending');
  a.advance(100);
  t.strictSame([a.answerTo('admin'), a.configuration.voters], ['timeout', OLD.voters]);
});

test('learners: a learner receives entries, but does not count toward a commit', async (t) => {
  const a = leader({ voters: ['a', 'b'], learners: ['d'] });
  t.strictSame(routesOf(a.propose('x')), ['appendEntries to b', 'appendEntries to d']);
  acknowledge(a, 'd');
  t.equal(a.commitIndex, 2);
});

test('learners: a learner and a node without a configuration never campaign', async (t) => {
  t.strictSame(follower({ voters: ['b', 'c'], learners: ['a'] }).advance(1000), []);
  const joining = follower({ voters: [], log: '' });
  joining.advance(1000);
  t.equal(joining.role, 'follower');
});

test('removal: a removed leader steps down when the new configuration commits', async (t) => {
  const a = leader();
  requestChange(a, ['b', 'c']);
  acknowledge(a, 'b', 'c');
  acknowledge(a, 'b');
  t.strictSame([a.role, a.commitIndex], ['leader', 3], 'the leader does not count its own copy');
  acknowledge(a, 'c');
  t.strictSame([a.role, a.commitIndex, a.answerTo('admin')], ['follower', 4, 'ok']);
  t.strictSame(a.advance(1000), [], 'the removed node does not campaign');
});

test('removal: a node campaigns until its removal is committed (thesis §4.2.2)', async (t) => {
  // The node may have the only copy of the new configuration, so no other node can get its vote.
  const a = follower({ log: '1' });
  const without = simpleConfiguration({ voters: ['b', 'c'], learners: [] });
  a.from('b').appendEntries({ entries: '2', configurations: [[2, without]], commitIndex: 1 });
  a.timeOut();
  a.from('b').voteResult();
  t.equal(a.role, 'candidate', 'its own vote does not count');
  a.from('c').voteResult();
  t.equal(a.role, 'leader');
});

test('joining: a node answers a leader or candidate outside its configuration', async (t) => {
  const a = follower();
  t.hasStrict(a.from('d').requestVote({ term: 3 }), { isGranted: true });
  t.hasStrict(a.from('d').appendEntries({ entries: '3' }), { isSuccess: true });
});
