/**
 * Leader election. Time is divided into terms, and each term has at most one leader, because a
 * candidate needs a majority and a node votes once per term. A voter refuses a candidate whose log
 * is behind its own, so the winner has every committed entry (Raft Figure 2, §5.2, §5.4.1).
 */
import { test } from 'tap';
import {
  candidate,
  FIVE_VOTERS,
  follower,
  leader,
  messageTo,
  type NodeSetup,
  routesOf,
  type TestNode,
  TIMEOUT_MS,
} from './harness.js';

// Rules for all servers.

test('all servers: a message with a higher term makes any node a follower in it', async (t) => {
  const term = 5;
  const messages: Record<string, (a: TestNode) => unknown> = {
    requestVote: (a) => a.from('b').requestVote({ term, lastIndex: 0, lastTerm: 0 }),
    voteResult: (a) => a.from('b').voteResult({ term, isGranted: false }),
    appendEntries: (a) => a.from('b').appendEntries({ term }),
    appendResult: (a) => a.from('b').reject({ term }),
    installSnapshot: (a) => a.from('b').installSnapshot({ term, lastIndex: 9, lastTerm: 4 }),
    snapshotResult: (a) => a.from('b').snapshotResult({ term }),
  };
  for (const start of [follower, candidate, leader]) {
    for (const [name, deliver] of Object.entries(messages)) {
      const a = start({ term: 2 });
      deliver(a);
      const state = [a.role, a.term, a.context.votedFor];
      t.strictSame(state, ['follower', 5, null], `a ${start.name} receives ${name}`);
    }
  }
});

// The receiver of RequestVote.

test('RequestVote 1: a node refuses a candidate of an older term', async (t) => {
  const a = follower({ term: 3 });
  t.hasStrict(a.from('b').requestVote({ term: 2 }), { isGranted: false, term: 3 });
});

test('RequestVote 2: a node votes for the first candidate of a term, and no other', async (t) => {
  const a = follower();
  t.hasStrict(a.from('b').requestVote({ term: 3 }), { to: 'b', isGranted: true, term: 3 });
  t.hasStrict(a.from('c').requestVote({ term: 3 }), { to: 'c', isGranted: false, term: 3 });
});

test('RequestVote 2: a node repeats its vote, because its reply may be lost', async (t) => {
  const a = follower();
  a.from('b').requestVote({ term: 3 });
  t.hasStrict(a.from('b').requestVote({ term: 3 }), { isGranted: true });
});

test('RequestVote 2: a node has a new vote in each term', async (t) => {
  const a = follower();
  a.from('b').requestVote({ term: 3 });
  t.hasStrict(a.from('c').requestVote({ term: 4 }), { isGranted: true });
});

test('RequestVote 2: a candidate and a leader have already voted for themselves', async (t) => {
  for (const a of [candidate({ term: 2 }), leader({ term: 2 })]) {
    t.hasStrict(a.from('b').requestVote({ term: 2 }), { isGranted: false }, a.role);
  }
});

test('RequestVote 2: a later last term makes a log more up to date (Raft §5.4.1)', async (t) => {
  const vote = (lastTerm: number, lastIndex: number) => {
    return follower({ log: '1 2 2' }).from('b').requestVote({ term: 4, lastTerm, lastIndex });
  };
  t.hasStrict(vote(3, 2), { isGranted: true }, 'a shorter log with a later term');
  t.hasStrict(vote(1, 9), { isGranted: false }, 'a longer log with an earlier term');
});

test('RequestVote 2: with equal last terms, the longer log is more up to date', async (t) => {
  const vote = (lastIndex: number) => {
    return follower({ log: '1 2 2' }).from('b').requestVote({ term: 4, lastTerm: 2, lastIndex });
  };
  t.hasStrict(vote(2), { isGranted: false }, 'shorter');
  t.hasStrict(vote(3), { isGranted: true }, 'equal');
  t.hasStrict(vote(4), { isGranted: true }, 'longer');
});

// Rules for followers.

test('followers: a node starts as a follower, and campaigns after its timeout', async (t) => {
  const a = follower();
  t.strictSame(a.advance(TIMEOUT_MS - 1), []);
  t.equal(a.role, 'follower');
  a.advance(2);
  t.equal(a.role, 'candidate');
});

test('followers: AppendEntries from the leader restarts the election timeout', async (t) => {
  const a = follower();
  a.advance(100);
  a.from('b').appendEntries();
  a.advance(TIMEOUT_MS - 1);
  t.equal(a.role, 'follower');
  a.advance(2);
  t.equal(a.role, 'candidate');
});

test('followers: granting a vote restarts the election timeout', async (t) => {
  const a = follower();
  a.advance(100);
  a.from('b').requestVote({ term: 3 });
  a.advance(TIMEOUT_MS - 1);
  t.equal(a.role, 'follower');
});

test('followers: a refused vote or an old leader does not restart the timeout', async (t) => {
  // Otherwise a node that cannot win could keep a node that can win from campaigning.
  const a = follower({ term: 2 });
  a.advance(100);
  a.from('b').requestVote({ term: 3, lastIndex: 0, lastTerm: 0 });
  a.from('c').appendEntries({ term: 1 });
  a.advance(TIMEOUT_MS - 100 + 1);
  t.equal(a.role, 'candidate');
});

// Rules for candidates.

test('candidates: an election starts with a new term, a vote and RequestVote', async (t) => {
  const a = follower({ term: 2, log: '1 1 2' });
  const sent = a.timeOut();
  t.strictSame([a.term, a.context.votedFor], [3, 'a']);
  t.strictSame(routesOf(sent), ['requestVote to b', 'requestVote to c']);
  t.hasStrict(messageTo('b', sent), { term: 3, lastIndex: 3, lastTerm: 2, isTransfer: false });
});

test('candidates: votes from a majority make the candidate the leader', async (t) => {
  const a = candidate({ voters: FIVE_VOTERS });
  a.from('b').voteResult();
  t.equal(a.role, 'candidate', 'two of five');
  a.from('c').voteResult();
  t.equal(a.role, 'leader', 'three of five');
});

test('candidates: half of the votes are not a majority', async (t) => {
  const a = candidate({ voters: ['a', 'b', 'c', 'd'] });
  a.from('b').voteResult();
  t.equal(a.role, 'candidate');
});

test('candidates: the only voter of a group elects itself', async (t) => {
  const a = follower({ voters: ['a'] });
  a.timeOut();
  t.equal(a.role, 'leader');
});

test('candidates: refusals, duplicates and votes of earlier terms do not count', async (t) => {
  const a = candidate({ term: 3, voters: FIVE_VOTERS });
  a.from('b').voteResult();
  a.from('b').voteResult();
  a.from('c').voteResult({ isGranted: false });
  a.from('d').voteResult({ term: 2 });
  t.equal(a.role, 'candidate');
});

test('candidates: AppendEntries from the winner of the term ends the candidacy', async (t) => {
  const a = candidate({ term: 3 });
  a.from('b').appendEntries({ term: 2 });
  t.equal(a.role, 'candidate', 'the leader of an earlier term is rejected');
  t.hasStrict(a.from('c').appendEntries({ term: 3 }), { isSuccess: true });
  t.strictSame([a.role, a.context.leaderId], ['follower', 'c']);
  t.hasStrict(a.from('b').requestVote({ term: 3 }), { isGranted: false }, 'its vote remains');
});

test('candidates: a timeout starts a new election, without the earlier votes', async (t) => {
  const a = candidate({ term: 3, voters: FIVE_VOTERS });
  a.from('b').voteResult();
  t.hasStrict(messageTo('b', a.timeOut()), { type: 'requestVote', term: 4 });
  a.from('c').voteResult();
  t.equal(a.role, 'candidate');
});

test('candidates: random timeouts end split votes (Raft §5.2)', async (t) => {
  const a = candidate({ term: 3 });
  a.random = 70_000;
  a.advance(TIMEOUT_MS + 60);
  t.equal(a.term, 3);
  a.advance(20);
  t.equal(a.term, 4);
});

// Leader stickiness (thesis §4.2.3). A node that has lost contact with the leader, or has been
// removed, must not depose a leader that still reaches a majority.

const sticky = { options: { checkQuorum: true } };

test('stickiness: a follower ignores candidates for a timeout after a heartbeat', async (t) => {
  const a = follower({ ...sticky, term: 2 });
  a.random = 100_000;
  a.from('b').appendEntries();
  a.advance(TIMEOUT_MS - 1);
  t.hasStrict(a.from('c').requestVote({ term: 9 }), { isGranted: false, term: 2 });
  a.advance(1);
  t.hasStrict(a.from('c').requestVote({ term: 9 }), { isGranted: true, term: 9 });
});

test('stickiness: a leader ignores candidates', async (t) => {
  const a = leader({ ...sticky, term: 2 });
  t.hasStrict(a.from('c').requestVote({ term: 9 }), { isGranted: false, term: 2 });
  t.equal(a.role, 'leader');
});

// Pre-vote (thesis §9.6). A node first asks whether it could win. A partitioned node therefore does
// not raise its term, and does not force an election when it returns.

const preVoting = { options: { preVote: true, checkQuorum: true } };

test('pre-vote: a node asks about the next term without entering it', async (t) => {
  const a = follower({ ...preVoting, term: 2 });
  for (const attempt of ['first attempt', 'second attempt']) {
    t.hasStrict(messageTo('b', a.timeOut()), { type: 'preVote', term: 3 }, attempt);
    t.strictSame([a.role, a.term, a.context.votedFor], ['preCandidate', 2, null]);
  }
});

test('pre-vote: a majority of pre-votes starts the election', async (t) => {
  const a = follower({ ...preVoting, term: 2, voters: FIVE_VOTERS });
  a.timeOut();
  t.strictSame(a.from('b').preVoteResult(), []);
  t.hasStrict(messageTo('b', a.from('c').preVoteResult()), { type: 'requestVote', term: 3 });
  t.equal(a.role, 'candidate', 'pre-votes do not count as votes');
});

test('pre-vote: a pre-vote that was granted for another term does not count', async (t) => {
  const a = follower({ ...preVoting, term: 2 });
  a.timeOut();
  a.from('b').preVoteResult({ term: 2 });
  t.equal(a.role, 'preCandidate');
});

test('pre-vote: granting a pre-vote changes neither the term nor the vote', async (t) => {
  const a = follower({ ...preVoting, term: 2 });
  t.hasStrict(a.from('b').preVote({ term: 3 }), { isGranted: true, term: 3 });
  t.hasStrict(a.from('c').preVote({ term: 3 }), { isGranted: true, term: 3 });
  t.strictSame([a.term, a.context.votedFor], [2, null]);
});

test('pre-vote: a node refuses an outdated log, and a term that is not new', async (t) => {
  const b = follower({ ...preVoting, term: 2, log: '1 2' }).from('b');
  t.hasStrict(b.preVote({ term: 3, lastIndex: 1, lastTerm: 1 }), { isGranted: false, term: 2 });
  t.hasStrict(b.preVote({ term: 2 }), { isGranted: false, term: 2 });
});

test('pre-vote: a leader and its followers refuse', async (t) => {
  const following = follower(preVoting);
  following.from('b').appendEntries();
  for (const a of [following, leader(preVoting)]) {
    t.hasStrict(a.from('c').preVote({ term: 3 }), { isGranted: false }, a.role);
  }
});

test('pre-vote: a refusal with a higher term updates the pre-candidate', async (t) => {
  const a = follower({ ...preVoting, term: 2 });
  a.timeOut();
  a.from('b').preVoteResult({ term: 7, isGranted: false });
  t.strictSame([a.role, a.term], ['follower', 7]);
});

test('pre-vote: a pre-candidate follows the leader again when it gets a heartbeat', async (t) => {
  const a = follower({ ...preVoting, term: 2 });
  a.timeOut();
  a.from('b').appendEntries({ term: 2 });
  a.from('c').preVoteResult();
  t.strictSame([a.role, a.term], ['follower', 2], 'a late pre-vote starts no election');
});

// Fast failover. After a failure hint, the followers campaign 5 ms apart.

function millisUntilCampaign(a: TestNode): number {
  let millis = 1;
  while (a.advance(1).length === 0 && millis < 1000) millis++;
  return millis;
}

/** The last heartbeat was 20 ms ago. The node is first in line after c, and second after b. */
function followerOf(peer: string, options: NodeSetup['options'] = {}): TestNode {
  const a = follower({ options: { ...preVoting.options, ...options } });
  a.from(peer).appendEntries();
  a.advance(20);
  return a;
}

const HINT = { type: 'leaderDown', term: 2, isCertain: false } as const;
const CERTAIN_HINT = { ...HINT, isCertain: true };

test('failure hints: a safe hint shortens the timeout, but not a live lease', async (t) => {
  for (const [hint, options, expected] of [
    [CERTAIN_HINT, { leaseReads: true }, [1, 5]],
    [CERTAIN_HINT, { preVote: false }, [1, 5]],
    [HINT, {}, [1, 5]],
    [HINT, { leaseReads: true }, [130, 135]],
    [HINT, { preVote: false }, [131, 131]],
    [HINT, { checkQuorum: false }, [131, 131]],
    [CERTAIN_HINT, { failureHints: false }, [131, 131]],
    [{ ...CERTAIN_HINT, term: 1 }, {}, [131, 131]],
  ] as const) {
    const nodes = [followerOf('c', options), followerOf('b', options)];
    for (const a of nodes) a.handle(hint);
    t.strictSame(nodes.map(millisUntilCampaign), expected, JSON.stringify([hint, options]));
  }
  const a = follower(preVoting);
  a.handle(CERTAIN_HINT);
  t.equal(millisUntilCampaign(a), TIMEOUT_MS, 'the node knows no leader');
});

test("failure hints: only the leader's refusal of the probe cancels the campaign", async (t) => {
  for (const [peer, term, isGranted, expected] of [
    ['b', 2, false, TIMEOUT_MS + 1],
    ['c', 2, false, 5],
    ['b', 1, false, 5],
    ['b', 2, true, 5],
  ] as const) {
    const a = followerOf('b');
    t.hasStrict(messageTo('b', a.handle(HINT)), { type: 'preVote', term: 3 });
    t.strictSame(a.handle(HINT), [], 'a repeated hint');
    a.from(peer).preVoteResult({ term, isGranted });
    t.equal(millisUntilCampaign(a), expected);
  }
});

test('failure hints: a late heartbeat of a dead leader does not cancel the campaign', async (t) => {
  const a = followerOf('b');
  a.handle(CERTAIN_HINT);
  a.from('b').appendEntries();
  t.equal(millisUntilCampaign(a), 5);
});

test('failure hints: until its ordinary timeout, a node withdraws for each better rival', async (t) => {
  const a = followerOf('c', { staggeredElections: true });
  a.handle(HINT);
  const roleAfterRival = (): string => {
    while (a.role === 'follower') a.advance(1);
    a.from('b').preVoteResult({ term: 2, isGranted: false });
    a.from('b').preVote({ term: 3, lastTerm: 2, lastIndex: 99 });
    return a.role;
  };
  t.strictSame([roleAfterRival(), roleAfterRival()], ['follower', 'follower']);
  a.advance(TIMEOUT_MS);
  t.equal(roleAfterRival(), 'preCandidate');
  a.from('c').appendEntries();
  t.equal(roleAfterRival(), 'follower', 'after the leader has returned');
});

test('failure hints: a node that withdraws asks again after one interval', async (t) => {
  for (const pausedMs of [0, 3]) {
    const a = followerOf('c', { staggeredElections: true });
    a.handle(HINT);
    a.advance(1);
    a.from('b').preVoteResult({ term: 2, isGranted: false });
    a.pause(pausedMs);
    a.from('b').preVote({ term: 3, lastTerm: 2, lastIndex: 99 });
    t.equal(millisUntilCampaign(a), 5, `after a pause of ${pausedMs} ms`);
  }
});

test('failure hints: a refused pre-vote is repeated until every voter has timed out', async (t) => {
  const a = followerOf('c', { staggeredElections: true });
  a.handle(HINT);
  const askedAt: number[] = [];
  for (let millis = 1; millis <= 3 * TIMEOUT_MS; millis++) {
    if (a.advance(1).length === 0) continue;
    askedAt.push(millis);
    a.from('b').preVoteResult({ term: 2, isGranted: false });
  }
  t.strictSame(askedAt.slice(0, 7), [1, 3, 6, 12, 24, 48, 96], 'the backoff doubles');
  t.strictSame(askedAt.slice(7, 9), [146, 149], 'the ordinary timeout still counts');
  t.strictSame(askedAt.slice(9), [199, 249, 299, 349], 'once per heartbeat, for one timeout');
  t.equal(a.term, 2);
});

test('failure hints: an unanswered early pre-vote does not postpone the ordinary one', async (t) => {
  const asksAt = (hint?: typeof HINT) => {
    const a = followerOf('c', { staggeredElections: true });
    if (hint !== undefined) a.handle(hint);
    a.advance(10);
    let millis = 11;
    while (a.advance(1).length === 0) millis++;
    return millis;
  };
  t.equal(asksAt(HINT), asksAt());
});

test('split votes: a follower that grants a pre-vote postpones its own turn', async (t) => {
  const a = followerOf('b');
  a.handle(HINT);
  a.pause(10);
  t.hasStrict(a.from('c').preVote({ term: 3, lastIndex: 9, lastTerm: 2 }), { isGranted: true });
  t.equal(millisUntilCampaign(a), 5);
});

test('split votes: only a candidate that outranks all its rivals retries early', async (t) => {
  const retryAfter = (...rivals: [name: string, lastTerm: number, lastIndex: number][]) => {
    const options = { staggeredElections: true };
    const a = candidate({ term: 4, log: '1 2', voters: ['A', 'a', 'b'], options });
    for (const [name, lastTerm, lastIndex] of rivals) {
      a.from(name).requestVote({ lastTerm, lastIndex });
      a.advance(10);
    }
    return 10 * rivals.length + millisUntilCampaign(a);
  };
  t.equal(retryAfter(['b', 2, 2], ['A', 1, 2]), TIMEOUT_MS / 3);
  t.equal(retryAfter(['A', 2, 2], ['b', 2, 2]), TIMEOUT_MS + 1, 'a name that sorts first');
  t.equal(retryAfter(['b', 2, 3]), TIMEOUT_MS + 1, 'a longer log');
});
