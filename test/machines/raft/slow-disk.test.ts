import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { leaseEnd } from '../../../machines/raft/reads.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';
import { follower } from './harness.js';

const MILLI = 1000;
const SECOND = 1_000_000;

/** A node with a timeout of 150 to 300 ms. Takes each event and returns the node's output. */
function node() {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const stepper = createStepper(raftMachine);
  let [state] = stepper.initial({
    id: 'a',
    options: { ...DEFAULT_OPTIONS, leaseReads: true },
    currentTerm: 1,
    votedFor: null,
    log: logAfter({ index: 0, term: 0, configuration }),
    now: 0,
    draw: 0,
  });
  return (event: RaftEvent) => {
    const stepped = stepper.step(state, event);
    state = stepped[0];
    const sent = stepped[1].flatMap((it) => (it.type === 'send' ? [it] : []));
    return { context: state.context, effects: stepped[1], sent };
  };
}

function append(now: number, { count = 0, prevIndex = 0, term = 1 } = {}): RaftEvent {
  const runs = count === 0 ? [] : [[term, count] as const];
  const fields = { prevIndex, prevTerm: prevIndex === 0 ? 0 : term, commitIndex: 0, round: 7 };
  const entries = new Uint8Array(count);
  const rest = { runs, count, entries, configurations: [] };
  return { type: 'appendEntries', from: 'b', now, term, ...fields, ...rest };
}

const grant = (type: 'preVoteResult' | 'voteResult', now: number, term: number) =>
  ({ type, from: 'b', now, term, isGranted: true }) as const;

/** Elected in term 2, with a disk that takes so long. */
function leader(syncMicros: number) {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  deliver(grant('preVoteResult', 300 * MILLI, 2));
  deliver({ type: 'persisted', now: 310 * MILLI, upTo: 1, syncMicros });
  deliver(grant('voteResult', 320 * MILLI, 2));
  return deliver;
}

test('raft: during a write, a heartbeat reply reports only the durable entries', async (t) => {
  const deliver = node();
  const first = deliver(append(10 * MILLI, { count: 2 }));
  t.match(first.sent, [{ after: 'durable', message: { matchIndex: 2 } }], 'and nothing else');
  const beat = deliver(append(60 * MILLI, { prevIndex: 2 }));
  t.match(beat.sent, [{ after: 'now', message: { isSuccess: true, round: 7, matchIndex: 0 } }]);
  const next = deliver(append(70 * MILLI, { count: 1, prevIndex: 2 }));
  t.match(next.sent, [
    { after: 'now', message: { matchIndex: 0 } },
    { after: 'durable', message: { matchIndex: 3 } },
  ]);
  deliver({ type: 'persisted', now: 400 * MILLI, upTo: 1, syncMicros: 390 * MILLI });
  const later = deliver(append(410 * MILLI, { prevIndex: 3 }));
  t.match(later.sent, [{ after: 'now', message: { matchIndex: 2 } }]);
});

test('raft: a fast disk needs no extra message, because replies follow the writes of their turn', async (t) => {
  const deliver = node();
  for (const [token, now] of [10, 20, 30].entries()) {
    const event = append(now * MILLI, { count: 1, prevIndex: token });
    const { sent } = deliver(event);
    t.match(sent, [{ after: 'durable', message: { matchIndex: token + 1 } }]);
    t.equal(sent.length, 1);
    deliver({ type: 'persisted', now: now * MILLI + 100, upTo: token + 1, syncMicros: 100 });
  }
});

test('raft: no answer names a term that is not on disk (Figure 2)', async (t) => {
  const deliver = node();
  t.match(deliver(append(10 * MILLI, { term: 5 })).sent, [{ after: 'durable' }]);
  t.match(deliver(append(60 * MILLI, { term: 5 })).sent, [{ after: 'durable' }]);
  deliver({ type: 'persisted', now: 300 * MILLI, upTo: 1, syncMicros: 290 * MILLI });
  t.match(deliver(append(310 * MILLI, { term: 5 })).sent, [{ after: 'now', message: { term: 5 } }]);
});

test("raft: a voter's timeout grows with the sync latency up to a limit, and shrinks again", async (t) => {
  const afterVote = (syncMicros: number, idleMicros = 0) => {
    const deliver = node();
    deliver({ type: 'persisted', now: SECOND, upTo: 0, syncMicros });
    const now = SECOND + idleMicros;
    const request = { from: 'c', term: 2, lastIndex: 9, lastTerm: 1, isTransfer: false };
    const voted = deliver({ type: 'requestVote', now, ...request });
    const following = deliver(append(now, { term: 2 }));
    t.equal(following.context.electionDeadline, now + 150 * MILLI, 'a follower needs no disk');
    return voted.context.electionDeadline - now;
  };
  t.equal(afterVote(1 * MILLI), 150 * MILLI);
  t.equal(afterVote(300 * MILLI), 1200 * MILLI);
  t.equal(afterVote(2 * SECOND), 8 * SECOND);
  t.equal(afterVote(60 * SECOND), 10 * SECOND);
  t.equal(afterVote(2 * SECOND, 9 * SECOND), 150 * MILLI, 'an old latency is ignored');
});

test('raft: a candidate that finds its disk slow waits from the end of that write', async (t) => {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  deliver(grant('preVoteResult', 300 * MILLI, 2));
  const { context } = deliver({ type: 'persisted', now: SECOND, upTo: 1, syncMicros: 700 * MILLI });
  t.equal(context.electionDeadline, 3800 * MILLI);
});

test('raft: a node starts no new election until its current term is on disk', async (t) => {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  t.equal(deliver(grant('preVoteResult', 300 * MILLI, 2)).context.currentTerm, 2);
  for (const now of [500, 800, 1100]) {
    const { context, sent } = deliver({ type: 'electionTimer', now: now * MILLI, draw: 0 });
    t.same([context.currentTerm, sent.length], [2, 0]);
  }
  deliver({ type: 'persisted', now: 1200 * MILLI, upTo: 1, syncMicros: 900 * MILLI });
  t.ok(
    deliver(grant('voteResult', 2100 * MILLI, 2)).context.leader,
    'its votes count all the time',
  );
});

test("raft: a follower's slow disk does not delay its pre-vote or its votes", async (t) => {
  const deliver = node();
  deliver({ type: 'persisted', now: SECOND, upTo: 0, syncMicros: SECOND });
  deliver(append(SECOND));
  const now = SECOND + 150 * MILLI;
  const fields = { from: 'c', term: 2, lastIndex: 9, lastTerm: 1, isTransfer: false };
  t.match(deliver({ type: 'preVote', now, ...fields }).sent, [{ message: { isGranted: true } }]);
  const { electionDeadline } = deliver({ type: 'electionTimer', now, draw: 0 }).context;
  t.ok(electionDeadline < SECOND + 300 * MILLI);
  const asked = deliver({ type: 'electionTimer', now: electionDeadline, draw: 0 });
  t.equal(asked.sent.length, 2);
  t.equal(asked.context.electionDeadline, electionDeadline + 150 * MILLI, 'nor the next one');
});

test('raft: a follower that was blocked on its disk waits for one more heartbeat', async (t) => {
  const a = follower({ options: { preVote: true, checkQuorum: true } });
  a.pauseDisk();
  a.from('c').appendEntries({ entries: '2' });
  a.pause(2000);
  a.resumeDisk();
  t.strictSame(a.advance(DEFAULT_OPTIONS.heartbeatMicros / MILLI - 1), []);
  t.hasStrict(a.from('b').preVote({ term: 3, lastIndex: 9, lastTerm: 2 }), { isGranted: false });
  a.advance(2);
  t.hasStrict(a.from('b').preVote({ term: 3, lastIndex: 9, lastTerm: 2 }), { isGranted: true });
});

test('raft: a leader that was idle for long still waits for its slow disk', async (t) => {
  const deliver = leader(SECOND);
  deliver({ type: 'persisted', now: 2 * SECOND, upTo: 2, syncMicros: SECOND });
  const entries = new Uint8Array(1);
  deliver({ type: 'propose', now: 100 * SECOND, count: 1, entries, waiters: [] });
  const staysAt = (now: number) => {
    const where = { matchIndex: 0, rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
    deliver({ type: 'appendResult', from: 'b', term: 2, round: 1, isSuccess: true, ...where, now });
    return deliver({ type: 'heartbeatTimer', now }).context.leader !== null;
  };
  t.strictSame([103 * SECOND, 105 * SECOND].map(staysAt), [true, false]);
});

test('raft: a candidate waits as long as the disks of its voters take', async (t) => {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  const told = { ...grant('preVoteResult', 300 * MILLI, 2), syncMicros: SECOND };
  t.equal(deliver(told).context.electionDeadline, 4300 * MILLI);
});

test('raft: the slowest disk among the voters counts, in any order of their replies', async (t) => {
  for (const latencies of [[100], [100, 60], [60, 100], [900, 500], [500, 900]]) {
    const deliver = node();
    deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
    deliver(grant('preVoteResult', 300 * MILLI, 2));
    const states = latencies.map((millis) => {
      return deliver({ ...grant('voteResult', 300 * MILLI, 2), syncMicros: millis * MILLI });
    });
    t.equal(states.at(-1)?.context.slowVoter?.syncMicros, Math.max(...latencies) * MILLI);
  }
});

test('raft: a leader forgets the slow disks of its voters', async (t) => {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  deliver({ ...grant('preVoteResult', 300 * MILLI, 2), syncMicros: SECOND });
  deliver({ type: 'persisted', now: 310 * MILLI, upTo: 1 });
  deliver(grant('voteResult', 320 * MILLI, 2));
  const now = 10 * SECOND;
  const { context } = deliver({ type: 'transferRequested', now, target: 'c', waiter: 'admin' });
  t.equal(context.leader?.transfer?.deadline, now + 150 * MILLI);
});

test('raft: a former leader no longer waits for the slow disks of its election', async (t) => {
  const deliver = node();
  deliver({ type: 'electionTimer', now: 300 * MILLI, draw: 0 });
  deliver({ ...grant('preVoteResult', 300 * MILLI, 2), syncMicros: SECOND });
  deliver({ type: 'persisted', now: 310 * MILLI, upTo: 1 });
  t.ok(deliver(grant('voteResult', 320 * MILLI, 2)).context.leader);
  const { context } = deliver({ type: 'heartbeatTimer', now: 100 * SECOND });
  t.equal(context.leader, null);
  t.equal(context.electionDeadline, 100 * SECOND + 150 * MILLI);
});

test('raft: a slow disk neither deposes a leader nor extends its lease', async (t) => {
  const deliver = leader(SECOND);
  const answer = { type: 'appendResult', from: 'b', term: 2, round: 1, isSuccess: true } as const;
  const where = { matchIndex: 0, rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
  const { context } = deliver({ ...answer, ...where, now: 330 * MILLI });
  const { leaseFrom = null } = context.leader ?? {};
  t.ok((leaseEnd(context) ?? 0) <= (leaseFrom ?? 0) + 150 * MILLI, 'what voters promise');
  t.ok(deliver({ type: 'heartbeatTimer', now: 2 * SECOND }).context.leader, 'four syncs');
  t.notOk(deliver({ type: 'heartbeatTimer', now: 5 * SECOND }).context.leader, 'and no more');
  t.notOk(leader(MILLI)({ type: 'heartbeatTimer', now: 2 * SECOND }).context.leader);
});

test('raft: a voter with a slow disk reports its sync latency to the candidate', async (t) => {
  const a = follower();
  a.handle({ type: 'persisted', upTo: 0, syncMicros: SECOND });
  t.hasStrict(a.from('b').preVote({ term: 3 }), { syncMicros: SECOND });
  t.hasStrict(a.from('b').requestVote({ term: 3 }), { syncMicros: SECOND });
  a.pause(5000);
  t.notOk(a.from('b').preVote({ term: 4 })?.syncMicros, 'until that latency is old');
});
