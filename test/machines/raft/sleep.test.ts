/**
 * Sleeping, also called quiescence. An idle group stops its heartbeats and election timers. Any
 * request must wake the leader: otherwise the followers, which wake when they get the request's
 * entries, would miss the heartbeats and elect another leader.
 */
import { test } from 'tap';
import {
  follower,
  HEARTBEAT_MS,
  leader,
  messageTo,
  type NodeSetup,
  routesOf,
  type SentMessage,
  type TestNode,
  TIMEOUT_MS,
} from './harness.js';

const IDLE_MS = 500;
const HOUR_MS = 3_600_000;
const options = { preVote: true, checkQuorum: true, sleepMicros: IDLE_MS * 1000 };
const HEARTBEATS = ['appendEntries to b', 'appendEntries to c'];

/** Runs a leader while `peers` answer its heartbeats. Returns the messages of the last interval. */
function runWith(peers: readonly string[], a: TestNode, millis: number): SentMessage[] {
  let sent: SentMessage[] = [];
  for (let elapsed = 0; elapsed < millis; elapsed += HEARTBEAT_MS) {
    sent = a.advance(HEARTBEAT_MS);
    for (const peer of peers) a.from(peer).acknowledge();
  }
  return sent;
}

function sleepingLeader(setup: NodeSetup = { options }): TestNode {
  const a = leader(setup);
  runWith(['b', 'c'], a, 2 * IDLE_MS);
  a.advance(HOUR_MS);
  if (!a.context.isAsleep) throw new Error('the leader did not fall asleep');
  return a;
}

/** A follower of `b` whose whole log, '1 2', is committed. */
function idleFollower(): TestNode {
  const a = follower({ options, log: '1 2' });
  a.from('b').appendEntries({ commitIndex: 2 });
  return a;
}

function sleepingFollower(): TestNode {
  const a = idleFollower();
  a.from('b').sleep();
  a.advance(HOUR_MS);
  if (!a.context.isAsleep) throw new Error('the follower did not fall asleep');
  return a;
}

// Falling asleep.

test('sleep: an idle leader sends Sleep, and then no more heartbeats', async (t) => {
  const a = leader({ options });
  t.strictSame(routesOf(runWith(['b', 'c'], a, IDLE_MS)), HEARTBEATS);
  const last = runWith(['b', 'c'], a, HEARTBEAT_MS);
  t.strictSame(routesOf(last), [...HEARTBEATS, 'sleep to b', 'sleep to c']);
  t.strictSame(a.advance(HOUR_MS), [], 'the replies to the last heartbeat do not wake the leader');
  t.equal(a.role, 'leader');
});

test('sleep: a write or a read restarts the idle time', async (t) => {
  for (const request of ['propose', 'read'] as const) {
    const a = leader({ options });
    runWith(['b', 'c'], a, IDLE_MS - HEARTBEAT_MS);
    a[request]('x');
    for (const peer of ['b', 'c']) a.from(peer).acknowledge();
    runWith(['b', 'c'], a, IDLE_MS);
    t.equal(a.context.isAsleep, false, request);
  }
});

test('sleep: a leader stays awake while a member does not answer', async (t) => {
  t.strictSame(routesOf(runWith(['b'], leader({ options }), 3 * IDLE_MS)), HEARTBEATS);
});

test('sleep: a leader stays awake while a member lacks an entry', async (t) => {
  const a = leader({ options });
  a.propose('x');
  for (let elapsed = 0; elapsed < 3 * IDLE_MS; elapsed += HEARTBEAT_MS) {
    runWith(['b'], a, HEARTBEAT_MS);
    a.from('c').acknowledge({ matchIndex: 2 });
  }
  t.equal(a.context.isAsleep, false);
});

test('sleep: a group without pre-vote or CheckQuorum never sleeps', async (t) => {
  for (const off of [{ preVote: false }, { checkQuorum: false }]) {
    const a = leader({ options: { ...options, ...off } });
    t.strictSame(routesOf(runWith(['b', 'c'], a, 3 * IDLE_MS)), HEARTBEATS);
  }
});

test('sleep: a follower that gets Sleep does not time out', async (t) => {
  const a = idleFollower();
  a.from('b').sleep();
  t.strictSame(a.advance(10 * TIMEOUT_MS), []);
});

test('sleep: a follower ignores a Sleep that does not match its state', async (t) => {
  const cases: Record<string, (a: TestNode) => unknown> = {
    'an earlier term': (a) => a.from('b').sleep({ term: 1 }),
    'another sender': (a) => a.from('c').sleep(),
    'another last index': (a) => a.from('b').sleep({ lastIndex: 3 }),
    'an uncommitted entry': (a) => {
      a.from('b').appendEntries({ entries: '2' });
      a.from('b').sleep();
    },
    'a suspected leader': (a) => {
      a.handle({ type: 'leaderDown', term: 2, isCertain: false });
      a.from('b').sleep();
    },
  };
  for (const [name, deliver] of Object.entries(cases)) {
    const a = idleFollower();
    deliver(a);
    t.equal(a.context.isAsleep, false, name);
  }
});

test("sleep: a follower that an old message wakes also wakes the message's sender", async (t) => {
  const a = sleepingFollower();
  const sent = a.handle({ type: 'preVoteResult', from: 'b', term: 1, isGranted: false });
  t.strictSame(routesOf(sent), ['preVote to b']);
});

// Waking a leader.

test('waking: a proposal wakes a sleeping leader, which keeps its leadership', async (t) => {
  const a = sleepingLeader();
  t.hasStrict(messageTo('b', a.propose('x')), { entries: '2' });
  t.strictSame(routesOf(a.advance(1)), HEARTBEATS, 'the heartbeats resume immediately');
  t.strictSame(routesOf(runWith(['b'], a, 2 * TIMEOUT_MS)), HEARTBEATS);
  t.strictSame([a.role, a.term, a.commitIndex], ['leader', 2, 3]);
});

test('waking: other requests, messages and suspicions wake a leader too', async (t) => {
  const membership = { voters: ['a', 'b', 'c'], learners: [] };
  const inputs: Record<string, (a: TestNode) => unknown> = {
    read: (a) => a.read('r'),
    transfer: (a) => a.handle({ type: 'transferRequested', target: 'b', waiter: 'admin' }),
    change: (a) => a.handle({ type: 'changeRequested', membership, waiter: 'admin' }),
    preVote: (a) => a.from('b').preVote({ term: 3 }),
    requestVote: (a) => a.from('b').requestVote({ term: 3 }),
    rejection: (a) => a.from('b').reject({ round: 0 }),
    suspicion: (a) => a.handle({ type: 'wake', node: 'b', silentMicros: 0 }),
  };
  for (const [name, deliver] of Object.entries(inputs)) {
    const a = sleepingLeader();
    deliver(a);
    t.ok(routesOf(a.advance(1)).includes('appendEntries to c'), name);
  }
});

test('waking: the followers have a full timeout to answer a woken leader', async (t) => {
  const a = sleepingLeader();
  a.propose('x');
  a.advance(TIMEOUT_MS - 1);
  t.equal(a.role, 'leader');
  a.advance(HEARTBEAT_MS);
  t.equal(a.role, 'follower');
});

test('waking: a sleeping leader that is deposed restarts its election timer', async (t) => {
  const a = sleepingLeader();
  a.from('b').acknowledge({ term: 3 });
  t.strictSame([a.role, a.context.isAsleep], ['follower', false]);
  t.strictSame(routesOf(a.timeOut()), ['preVote to b', 'preVote to c']);
});

test('waking: sleep does not extend the lease', async (t) => {
  const a = sleepingLeader({ options: { ...options, leaseReads: true } });
  a.read('r');
  t.equal(a.answerTo('r'), 'pending');
  a.from('b').acknowledge();
  t.equal(a.answerTo('r'), 'index 2 by round');
});

// Waking a follower.

test('waking: AppendEntries restarts the election timer of a follower', async (t) => {
  const a = sleepingFollower();
  t.hasStrict(a.from('b').appendEntries({ entries: '2' }), { isSuccess: true, matchIndex: 3 });
  t.strictSame([a.context.isAsleep, a.advance(TIMEOUT_MS - 1)], [false, []]);
  t.strictSame(routesOf(a.advance(2)), ['preVote to b', 'preVote to c']);
});

test('waking: a snapshot or TimeoutNow wakes a follower too', async (t) => {
  const installing = sleepingFollower();
  installing.from('b').installSnapshot({ lastIndex: 9, lastTerm: 2 });
  t.equal(installing.context.isAsleep, false);
  const target = sleepingFollower();
  target.from('b').timeoutNow();
  t.strictSame([target.role, target.context.isAsleep], ['candidate', false]);
});

test('waking: a follower that a client wakes probes its leader, which wakes too', async (t) => {
  const a = sleepingFollower();
  t.strictSame(routesOf(a.propose('x')), ['preVote to b']);
  t.strictSame([a.role, a.answerTo('x')], ['follower', 'notLeader']);
});

test('waking: a sleeping follower assumes that its leader is alive', async (t) => {
  t.hasStrict(sleepingFollower().from('c').preVote({ term: 3 }), { isGranted: false });
  t.hasStrict(sleepingFollower().from('c').requestVote({ term: 3 }), { isGranted: false });
});

test('waking: a suspected leader has half of a timeout to answer', async (t) => {
  const a = sleepingFollower();
  a.handle({ type: 'wake', node: 'b', silentMicros: 750_000 });
  a.advance(TIMEOUT_MS / 2 - 1);
  t.equal(a.role, 'follower');
  a.advance(2);
  t.equal(a.role, 'preCandidate');
});

test('waking: a failure hint wakes a follower, which then campaigns', async (t) => {
  const a = sleepingFollower();
  a.handle({ type: 'leaderDown', term: 2, isCertain: true });
  t.equal(a.context.isAsleep, false);
  a.advance(10);
  t.equal(a.role, 'preCandidate');
});
