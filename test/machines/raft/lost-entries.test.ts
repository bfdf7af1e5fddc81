/**
 * Followers that lose synced entries, for example because their disk is an old copy. Raft assumes
 * that this never happens. The leader detects the loss and resends the entries. Until the follower
 * has them again, it votes as if it still had them.
 */
import { test } from 'tap';
import type { RaftStatus } from '../../../machines/raft/effects.js';
import { adoptSurvey, surveyOf } from '../../../machines/raft/lost-entries.js';
import {
  FIVE_VOTERS,
  follower,
  HEARTBEAT_MS,
  leader,
  messageTo,
  newLeader,
  type TestNode,
} from './harness.js';

/** The reply to a heartbeat after entry 2, from a follower that has only entry 1. */
const lacksEntry2 = { rejectedIndex: 2, conflictIndex: 1, conflictTerm: 1 };

// The leader.

test('detection: only a rejection of a round after the acknowledgement is a loss', async (t) => {
  const a = leader();
  a.advance(HEARTBEAT_MS);
  a.from('b').reject({ ...lacksEntry2, round: 1 });
  t.strictSame(a.effectsOf('reportLostEntries'), [], 'a delayed rejection');
  a.from('b').reject({ ...lacksEntry2, round: 2 });
  a.from('b').reject({ ...lacksEntry2, round: 2 });
  const report = { type: 'reportLostEntries', node: 'b', index: 2 };
  t.strictSame(a.effectsOf('reportLostEntries'), [report], 'a duplicate is not reported again');
});

test('detection: the conflict hint reveals a loss while entries are in flight', async (t) => {
  const a = leader();
  a.propose('x');
  a.advance(HEARTBEAT_MS);
  a.from('b').reject({ ...lacksEntry2, rejectedIndex: 3 });
  t.hasStrict(a.effectsOf('reportLostEntries'), [{ node: 'b', index: 2 }]);
});

test('detection: a lost message is not a lost entry', async (t) => {
  const a = leader();
  a.propose('x');
  a.advance(HEARTBEAT_MS);
  a.from('b').reject({ rejectedIndex: 3, conflictIndex: 2, conflictTerm: 2 });
  t.strictSame(a.effectsOf('reportLostEntries'), []);
});

test('repair: the leader resends, and names the lost index until it is recovered', async (t) => {
  const a = leader();
  a.advance(HEARTBEAT_MS);
  const sent = a.from('b').reject(lacksEntry2);
  t.hasStrict(messageTo('b', sent), { prevIndex: 1, entries: '2', lostIndex: 2 });
  t.hasStrict(messageTo('b', a.advance(HEARTBEAT_MS)), { lostIndex: 2 });
  a.from('b').acknowledge();
  t.notOk('lostIndex' in messageTo('b', a.advance(HEARTBEAT_MS)));
});

test("repair: the lost index is at least the first entry of the leader's term", async (t) => {
  const a = newLeader({ log: '1 1' });
  a.from('b').acknowledge({ matchIndex: 2 });
  a.advance(HEARTBEAT_MS);
  t.hasStrict(messageTo('b', a.from('b').reject(lacksEntry2)), { lostIndex: 3 });
});

test('repair: a lost copy no longer counts toward a commit', async (t) => {
  const a = leader({ voters: FIVE_VOTERS });
  a.propose('x');
  a.from('b').acknowledge();
  a.advance(HEARTBEAT_MS);
  a.from('b').reject({ ...lacksEntry2, rejectedIndex: 3 });
  a.from('c').acknowledge();
  t.equal(a.commitIndex, 2);
});

test('repair: an acknowledgement from before the loss commits nothing', async (t) => {
  const a = leader();
  a.propose('x');
  a.advance(HEARTBEAT_MS);
  a.from('b').reject({ ...lacksEntry2, round: 2 });
  a.from('b').acknowledge({ matchIndex: 3, round: 2 });
  t.equal(a.commitIndex, 2, 'the follower may have sent it before the loss');
  a.advance(HEARTBEAT_MS);
  a.from('b').acknowledge({ matchIndex: 3, round: 3 });
  t.equal(a.commitIndex, 3);
});

// The follower.

/** A follower with the log '1', whose leader has reported that it once had '1 2 2'. */
function followerWithLoss() {
  const a = follower({ term: 2, log: '1' });
  a.from('b').appendEntries({ lostIndex: 3 });
  return a;
}

test('vote floor: the follower votes only for a log that has the lost entries', async (t) => {
  for (const request of ['preVote', 'requestVote'] as const) {
    const c = followerWithLoss().from('c');
    t.hasStrict(c[request]({ term: 3, lastIndex: 2, lastTerm: 2 }), { isGranted: false }, request);
    t.hasStrict(c[request]({ term: 3, lastIndex: 3, lastTerm: 2 }), { isGranted: true }, request);
  }
});

test('vote floor: the follower campaigns only after it has recovered the entries', async (t) => {
  const a = followerWithLoss();
  t.strictSame(a.advance(1000), []);
  a.from('b').appendEntries({ entries: '2 2' });
  a.timeOut();
  t.equal(a.role, 'candidate');
});

test('vote floor: a delayed message does not lower the floor', async (t) => {
  const a = followerWithLoss();
  a.from('b').appendEntries({ lostIndex: 2 });
  const reply = a.from('c').requestVote({ term: 3, lastIndex: 2, lastTerm: 2 });
  t.hasStrict(reply, { isGranted: false });
});

// A node that knows that its disk may be an old copy. Its host first surveys all other voters.

const survey = { type: 'votersSurveyed', term: 5, lastTerm: 4, lastIndex: 7 } as const;

test('survey: before the survey, a node neither votes, campaigns nor acknowledges', async (t) => {
  const a = follower({ mayBeOutdated: true, log: '1' });
  t.hasStrict(a.from('b').requestVote({ term: 3 }), { isGranted: false });
  t.equal(a.from('b').appendEntries({ entries: '3' }), undefined);
  t.equal(a.from('b').installSnapshot({ lastIndex: 5, lastTerm: 3 }), undefined);
  t.strictSame([a.advance(1000), a.log], [[], '1']);
});

test('survey: a node does not vote in the surveyed term, where it may have voted', async (t) => {
  const a = follower({ mayBeOutdated: true });
  a.handle(survey);
  const reply = a.from('b').requestVote({ term: 5, lastTerm: 4, lastIndex: 7 });
  t.hasStrict(reply, { isGranted: false, term: 5 });
});

test('survey: the most up-to-date log of the survey becomes the vote floor', async (t) => {
  const a = follower({ mayBeOutdated: true });
  a.handle(survey);
  const b = a.from('b');
  t.hasStrict(b.requestVote({ term: 6, lastTerm: 4, lastIndex: 6 }), { isGranted: false });
  t.hasStrict(b.requestVote({ term: 6, lastTerm: 4, lastIndex: 7 }), { isGranted: true });
  t.hasStrict(b.appendEntries(), { isSuccess: true });
});

test('survey: the last term of a log outweighs its length', async (t) => {
  const a = follower({ mayBeOutdated: true });
  a.handle(survey);
  // A second survey changes nothing.
  a.handle({ ...survey, lastTerm: 1 });
  const b = a.from('b');
  t.hasStrict(b.requestVote({ term: 6, lastTerm: 3, lastIndex: 9 }), { isGranted: false });
  t.hasStrict(b.requestVote({ term: 6, lastTerm: 5, lastIndex: 2 }), { isGranted: true });
});

test('survey: a node keeps a higher term of its own, and does not vote in it', async (t) => {
  const a = follower({ mayBeOutdated: true, term: 8 });
  a.handle(survey);
  const reply = a.from('b').requestVote({ term: 8, lastTerm: 4, lastIndex: 7 });
  t.hasStrict(reply, { isGranted: false, term: 8 });
});

test('survey: a vote from an earlier term is not repeated in the surveyed term', async (t) => {
  const a = follower({ mayBeOutdated: true });
  const voteAfter = (term: number) => {
    return adoptSurvey({ ...a.context, votedFor: 'b' }, { ...survey, term, now: 0 })[0].votedFor;
  };
  t.strictSame([1, 2, 3].map(voteAfter), ['b', 'b', 'a']);
});

function statusOf(a: TestNode): RaftStatus {
  a.handle({ type: 'statusRequested', waiter: 'admin' });
  return a.effectsOf('answerStatus').at(-1)?.status as RaftStatus;
}

test('survey: a node is outdated until the term and the entries are on its disk', async (t) => {
  const surveyed = follower({ mayBeOutdated: true });
  const recovering = followerWithLoss();
  const intact = follower();
  const nodes = [surveyed, recovering, intact];
  const outdated = () => nodes.map((a) => statusOf(a).isOutdated);
  for (const a of nodes) a.pauseDisk();
  surveyed.handle({ ...survey, lastTerm: 1, lastIndex: 1 });
  recovering.from('b').appendEntries({ entries: '2 2' });
  intact.from('b').appendEntries({ term: 3 });
  t.strictSame(outdated(), [true, true, false]);
  for (const a of nodes) a.resumeDisk();
  t.strictSame(outdated(), [false, false, false]);
});

test('survey: the result has the highest term and the best log of all voters', async (t) => {
  const a = statusOf(follower({ term: 5, log: '1 2 2' }));
  const b = { ...a, id: 'b', lastIndex: 2 };
  const c = { ...a, id: 'c', currentTerm: 7, lastTerm: 1, lastIndex: 9 };
  const best = { term: 7, lastTerm: 2, lastIndex: 3 };
  t.strictSame([surveyOf([a, b, c], []), surveyOf([c, b, a], [])], [best, best]);
  t.strictSame(surveyOf([a, b], ['x']), { missing: ['c'] });
  t.strictSame(surveyOf([a], [], ['c']), { missing: ['b'] });
  t.strictSame(surveyOf([], ['x']), { missing: ['x'] });
  t.strictSame(surveyOf([], []), { missing: [] });
});
