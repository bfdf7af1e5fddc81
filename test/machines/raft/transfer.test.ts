/**
 * Leadership transfer. The leader stops accepting commands, brings the target's log up to date, and
 * sends TimeoutNow. The target then wins an ordinary election (thesis §3.10).
 */
import { test } from 'tap';
import {
  follower,
  HEARTBEAT_MS,
  leader,
  messageTo,
  routesOf,
  type TestNode,
  TIMEOUT_MS,
} from './harness.js';

const options = { preVote: true, checkQuorum: true };

function transferTo(target: string, a: TestNode, waiter = 'admin') {
  return a.handle({ type: 'transferRequested', target, waiter });
}

test('transfer: a target with the whole log gets TimeoutNow immediately', async (t) => {
  t.strictSame(transferTo('b', leader({ term: 2 })), [{ type: 'timeoutNow', to: 'b', term: 2 }]);
});

test('transfer: a lagging target gets TimeoutNow after it has caught up', async (t) => {
  const a = leader();
  a.propose('x', 'y');
  t.strictSame(transferTo('b', a), []);
  t.strictSame(a.from('c').acknowledge(), []);
  t.strictSame(a.from('b').acknowledge({ matchIndex: 3 }), []);
  t.strictSame(routesOf(a.from('b').acknowledge({ matchIndex: 4 })), ['timeoutNow to b']);
});

test('transfer: the leader refuses commands and other transfers meanwhile', async (t) => {
  const a = leader();
  transferTo('b', a);
  a.propose('x');
  transferTo('c', a, 'second');
  t.strictSame([a.answerTo('x'), a.answerTo('second'), a.log], ['busy', 'busy', '1 2']);
});

test('transfer: each heartbeat repeats TimeoutNow, which may be lost', async (t) => {
  const a = leader();
  transferTo('b', a);
  t.ok(routesOf(a.advance(HEARTBEAT_MS)).includes('timeoutNow to b'));
});

test('transfer: the target campaigns immediately, without a pre-vote', async (t) => {
  const a = follower({ options, term: 2 });
  a.from('b').appendEntries();
  const sent = a.from('b').timeoutNow();
  t.hasStrict(messageTo('c', sent), { type: 'requestVote', term: 3, isTransfer: true });
});

test('transfer: TimeoutNow from an earlier term, or to a learner, is ignored', async (t) => {
  t.strictSame(follower({ term: 3 }).from('b').timeoutNow({ term: 2 }), []);
  const learner = follower({ voters: ['b', 'c'], learners: ['a'] });
  t.strictSame(learner.from('b').timeoutNow(), []);
});

test('transfer: the target gets votes despite leader stickiness', async (t) => {
  const a = follower({ options, term: 2 });
  a.from('b').appendEntries();
  t.hasStrict(a.from('c').requestVote({ term: 3, isTransfer: true }), { isGranted: true });
});

test('transfer: the request succeeds when the leader steps down', async (t) => {
  const a = leader({ options, term: 2 });
  transferTo('b', a);
  t.equal(a.answerTo('admin'), 'pending');
  a.from('b').requestVote({ term: 3, isTransfer: true });
  t.strictSame([a.role, a.answerTo('admin')], ['follower', 'ok']);
});

test('transfer: after an election timeout, the leader accepts commands again', async (t) => {
  const a = leader();
  transferTo('b', a);
  a.advance(TIMEOUT_MS - 1);
  t.equal(a.answerTo('admin'), 'pending');
  a.advance(HEARTBEAT_MS);
  a.propose('x');
  t.strictSame([a.answerTo('admin'), a.answerTo('x')], ['timeout', 'index 3']);
});

test('transfer: the target must be a voter, and may be the leader itself', async (t) => {
  const a = leader({ learners: ['d'] });
  const answers = ['d', 'unknown', 'a'].map((target) => {
    transferTo(target, a, target);
    return a.answerTo(target);
  });
  t.strictSame(answers, ['invalid', 'invalid', 'ok']);
});
