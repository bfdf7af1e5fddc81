/**
 * The leader's side of log replication. The leader finds the last entry that a follower shares with
 * it, and sends every later entry. It never changes its own entries (Raft Figure 2, §5.3).
 */
import { test } from 'tap';
import {
  candidate,
  FIVE_VOTERS,
  follower,
  HEARTBEAT_MS,
  leader,
  messageTo,
  newLeader,
  routesOf,
  type SentMessage,
  type TestNode,
} from './harness.js';

test('leaders: a new leader assumes that each follower has its whole log', async (t) => {
  const a = candidate({ term: 3, log: '1 1 2' });
  const sent = a.from('b').voteResult();
  t.strictSame(routesOf(sent), ['appendEntries to b', 'appendEntries to c']);
  t.hasStrict(messageTo('c', sent), { term: 3, prevIndex: 3, prevTerm: 2 });
});

test('leaders: an idle leader sends a heartbeat in every interval', async (t) => {
  const a = leader();
  for (const heartbeat of ['first', 'second']) {
    const sent = a.advance(HEARTBEAT_MS);
    t.strictSame(routesOf(sent), ['appendEntries to b', 'appendEntries to c'], heartbeat);
    t.hasStrict(messageTo('b', sent), { prevIndex: 2, prevTerm: 2, entries: '', commitIndex: 2 });
  }
});

test("leaders: a client's command is appended to the log and sent to all followers", async (t) => {
  const a = leader();
  const sent = a.propose('x', 'y');
  t.strictSame([a.log, a.answerTo('x'), a.answerTo('y')], ['1 2 2 2', 'index 3', 'index 4']);
  for (const peer of ['b', 'c']) {
    t.hasStrict(messageTo(peer, sent), { prevIndex: 2, prevTerm: 2, entries: '2 2' });
  }
});

test('leaders: other nodes refuse commands, and name the leader (Raft §8)', async (t) => {
  const a = follower({ log: '1' });
  a.from('b').appendEntries();
  a.propose('x');
  t.hasStrict(a.effectsOf('refuse'), [{ waiters: ['x'], error: 'notLeader', leader: 'b' }]);
  t.equal(a.log, '1');
});

test('leaders: after a rejection, the leader retries from an earlier entry', async (t) => {
  const a = newLeader({ term: 4, log: '1 1 3 3' });
  const sent = a.from('b').reject({ rejectedIndex: 4, conflictIndex: 3, conflictTerm: 3 });
  t.hasStrict(messageTo('b', sent), { prevIndex: 3, prevTerm: 3, entries: '3 4' });
});

test('leaders: the retry skips terms that the follower lacks (Raft §5.3)', async (t) => {
  // The follower's log is '1 1 2 2'.
  const a = newLeader({ term: 4, log: '1 1 3 3' });
  const sent = a.from('b').reject({ rejectedIndex: 4, conflictIndex: 4, conflictTerm: 2 });
  t.hasStrict(messageTo('b', sent), { prevIndex: 2, prevTerm: 1, entries: '3 3 4' });
});

test('leaders: a duplicated or delayed rejection causes no retry', async (t) => {
  const b = newLeader({ term: 4, log: '1 1 3 3' }).from('b');
  const rejection = { rejectedIndex: 4, conflictIndex: 2, conflictTerm: 1 };
  b.reject(rejection);
  t.strictSame(b.reject(rejection), [], 'while the retry is in flight');
  b.acknowledge();
  t.strictSame(b.reject(rejection), [], 'after the follower has caught up');
});

test('leaders: until the logs match, one message with entries is in flight', async (t) => {
  const a = newLeader();
  t.strictSame(a.propose('x'), []);
  const sent = a.from('b').acknowledge({ matchIndex: 2 });
  t.hasStrict(messageTo('b', sent), { prevIndex: 2, entries: '2' });
});

test('pipelining: the leader sends without waiting for replies, up to a window', async (t) => {
  const a = leader({ options: { windowEntries: 2 } });
  t.hasStrict(messageTo('b', a.propose('x')), { prevIndex: 2, entries: '2' });
  t.hasStrict(messageTo('b', a.propose('y')), { prevIndex: 3, entries: '2' });
  t.strictSame(a.propose('z'), []);
  const sent = a.from('b').acknowledge({ matchIndex: 3 });
  t.hasStrict(messageTo('b', sent), { prevIndex: 4, entries: '2' });
});

test('pipelining: a heartbeat detects a lost message, and the leader resends it', async (t) => {
  const a = leader();
  a.propose('lost');
  t.hasStrict(messageTo('b', a.advance(HEARTBEAT_MS)), { prevIndex: 3, entries: '' });
  const sent = a.from('b').reject({ rejectedIndex: 3, conflictIndex: 2, conflictTerm: 2 });
  t.hasStrict(messageTo('b', sent), { prevIndex: 2, entries: '2' });
});

test('backpressure: the leader refuses commands while too much is uncommitted', async (t) => {
  const a = leader({ options: { uncommittedBytesMax: 10 } });
  a.propose('x', 'y');
  a.propose('refused');
  a.from('b').acknowledge();
  a.propose('accepted');
  t.strictSame([a.answerTo('refused'), a.answerTo('accepted')], ['busy', 'index 5']);
});

// Thrifty replication. The leader sends immediately only to the quorum that replied first.

const DEFER_MS = 5;
const receiversOf = (sent: readonly SentMessage[]) => sent.map(({ to }) => to).join('');

/** A leader that is selecting a quorum. It has two followers and the learner d. */
function thriftyLeader(): TestNode {
  const a = leader({ learners: ['d'], options: { reserveMicros: DEFER_MS * 1000 } });
  a.advance(HEARTBEAT_MS);
  for (const peer of 'bcd') a.from(peer).acknowledge();
  return a;
}

/** Sends a request, lets `peers` acknowledge it in order, and returns its receivers. */
function exchange(a: TestNode, request: 'propose' | 'read', peers = ''): string {
  const sent = a[request]('x');
  for (const peer of peers) a.from(peer).acknowledge();
  return receiversOf(sent);
}

test('thrifty: the fastest voter serves writes and reads until it stops replying', async (t) => {
  for (const request of ['propose', 'read'] as const) {
    const a = thriftyLeader();
    t.equal(exchange(a, request, 'dcb'), 'bcd');
    t.equal(exchange(a, request, 'c'), 'c');
    a.advance(DEFER_MS);
    t.equal(exchange(a, request, 'c'), 'c');
    exchange(a, request);
    a.advance(DEFER_MS);
    t.equal(receiversOf(a.advance(DEFER_MS)), 'bcd', 'the last request got no reply');
    a.from('b').acknowledge();
    t.equal(exchange(a, request), 'b');
  }
});

test('thrifty: a suspected follower is left out of the quorum for a while', async (t) => {
  const a = thriftyLeader();
  const suspect = (node: string) => receiversOf(a.handle({ type: 'wake', node, silentMicros: 0 }));
  const selectedAfter = (heartbeats: number): string => {
    for (let count = 0; count < heartbeats; count++) {
      a.advance(HEARTBEAT_MS);
      exchange(a, 'propose', 'cbd');
    }
    return exchange(a, 'propose');
  };
  t.equal(selectedAfter(1), 'c');
  t.equal(suspect('d') + suspect('a'), '');
  t.equal(suspect('c'), 'bcd', 'the entry in flight does not wait for the timer');
  t.equal(selectedAfter(1), 'b', 'although c replies first');
  suspect('b');
  t.equal(selectedAfter(1), 'bcd', 'no quorum is left without the suspects');
  t.equal(selectedAfter(20), 'c');
});

test('thrifty: a leader with a stalled disk defers no follower', async (t) => {
  const a = thriftyLeader();
  exchange(a, 'propose', 'bcd');
  a.pauseDisk();
  t.equal(exchange(a, 'propose', 'b'), 'b');
  a.advance(DEFER_MS);
  t.equal(exchange(a, 'propose', 'bc'), 'bcd');
  t.equal(exchange(a, 'propose'), 'bcd');
});

test('thrifty: a transfer target and a new voter are not deferred', async (t) => {
  const membership = { voters: FIVE_VOTERS, learners: [] };
  for (const event of [
    { type: 'transferRequested', target: 'c', waiter: 'admin' },
    { type: 'changeRequested', membership, waiter: 'admin' },
  ] as const) {
    const a = thriftyLeader();
    a.handle(event);
    exchange(a, 'read', 'b');
    t.match(exchange(a, 'read'), /^bcd/, event.type);
  }
});
