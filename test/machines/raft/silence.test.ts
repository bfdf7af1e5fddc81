/** The detection of a silent leader. Node `a` follows `c`, and is the first in line after it. */
import { test } from 'tap';
import { follower, type NodeSetup, routesOf, type TestNode } from './harness.js';

const OPTIONS = {
  electionMinMicros: 600_000,
  electionMaxMicros: 1_200_000,
  heartbeatMicros: 100_000,
  silenceMicros: 80_000,
  preVote: true,
  checkQuorum: true,
};
const PROBE = ['preVote to c'];
const BY_TIMEOUT = 601;

const answer = (a: TestNode) => a.from('c').preVoteResult({ term: a.term, isGranted: false });

/** A follower whose first probe was answered after `delayMs`. It has just had a heartbeat. */
function idleFollower(delayMs = 1, options: NodeSetup['options'] = {}): TestNode {
  const a = follower({ options: { ...OPTIONS, ...options } });
  a.from('c').appendEntries();
  a.advance(delayMs);
  answer(a);
  a.advance(100);
  a.from('c').appendEntries();
  return a;
}

function makeBusy(a: TestNode, peer = 'c'): TestNode {
  for (let count = 0; count < 4; count++) {
    a.advance(5);
    a.from(peer).appendEntries();
  }
  return a;
}

function millisUntilCampaign(a: TestNode, onProbe = () => {}): number {
  for (let millis = 1; millis < 5000; millis++) {
    const sent = a.advance(1);
    if (a.role !== 'follower') return millis;
    if (sent.length > 0) onProbe();
  }
  return Number.POSITIVE_INFINITY;
}

/** Runs a healthy leader that answers each probe at once. Returns the number of probes. */
function runHealthy(a: TestNode, seconds: number, entries = '2'): number {
  let probes = 0;
  for (let count = 0; count < 10 * seconds; count++) {
    a.effects = [];
    a.advance(100);
    a.from('c').appendEntries({ entries });
    if (!a.effectsOf('send').some(({ message }) => message.type === 'preVote')) continue;
    probes++;
    answer(a);
  }
  return probes;
}

test('silence: a follower probes a late leader, and grants votes only without an answer', async (t) => {
  const a = makeBusy(idleFollower());
  t.strictSame(a.advance(39), []);
  t.strictSame(routesOf(a.advance(1)), PROBE);
  a.advance(39);
  t.hasStrict(a.from('b').preVote({ term: 3 }), { isGranted: false });
  a.advance(1);
  t.hasStrict(a.from('b').preVote({ term: 3 }), { isGranted: true });
  t.equal(millisUntilCampaign(a), 20, 'after the turn of the node that asked');
  t.strictSame([a.role, a.term], ['preCandidate', 2], 'pre-vote still protects the leader');
});

test('silence: an idle leader is late only after its heartbeat was due', async (t) => {
  t.equal(millisUntilCampaign(idleFollower()), 100 + 81);
});

test('silence: a healthy leader gets one probe per election timeout', async (t) => {
  t.equal(runHealthy(idleFollower(), 6), 10);
  t.equal(runHealthy(idleFollower(), 6, ''), 2, 'further probes would keep an idle leader awake');
});

test('silence: a removed learner stops probing', async (t) => {
  const a = follower({ options: OPTIONS, voters: ['b', 'c'], learners: ['a'] });
  runHealthy(a, 1);
  let probes = 0;
  millisUntilCampaign(a, () => {
    probes++;
    answer(a);
  });
  t.equal(probes, 4);
});

test('silence: any message from the leader ends the suspicion', async (t) => {
  for (const silentMs of [50, 80]) {
    for (const respond of [answer, (a: TestNode) => a.from('c').appendEntries()]) {
      const a = makeBusy(idleFollower());
      a.advance(silentMs);
      respond(a);
      t.strictSame(a.advance(100), []);
      t.hasStrict(a.from('b').preVote({ term: 3 }), { isGranted: false });
    }
  }
});

test('silence: messages from other nodes or terms do not end the suspicion', async (t) => {
  const a = makeBusy(idleFollower());
  a.advance(50);
  a.from('b').appendEntries({ term: 1 });
  a.from('b').preVoteResult({ term: 2, isGranted: false });
  a.from('c').preVoteResult({ isGranted: true });
  t.equal(millisUntilCampaign(a), 31);
});

test('silence: the wait follows the delay of answers, up to the election timeout', async (t) => {
  const waits = [8, 25, 60, 100].map((it) => millisUntilCampaign(makeBusy(idleFollower(it))));
  t.strictSame(waits, [81, 91, 341, BY_TIMEOUT]);
});

test('silence: delays at startup are forgotten within a few samples', async (t) => {
  const started = idleFollower(200);
  runHealthy(started, 2);
  t.equal(millisUntilCampaign(makeBusy(started)), 81);
});

test('silence: a single delay expires in seconds, and a recurring one fades in minutes', async (t) => {
  const waitAfter = (pauses: number, seconds: number) => {
    const a = idleFollower();
    runHealthy(a, 100);
    for (let left = pauses; left > 0; left--) {
      makeBusy(a).advance(79);
      answer(a);
    }
    // Heartbeats cause no samples.
    runHealthy(a, seconds, '');
    return millisUntilCampaign(makeBusy(a));
  };
  const seconds = [0, 13, 15, 60, 120];
  t.strictSame(
    seconds.map((it) => waitAfter(1, it)),
    [236, 236, 81, 81, 81],
  );
  t.strictSame(
    seconds.map((it) => waitAfter(2, it)),
    [236, 236, 172, 115, 81],
  );
});

test("silence: a follower's own slow disk neither delays nor teaches it", async (t) => {
  const a = idleFollower();
  runHealthy(a, 100);
  runHealthy(a, 1, '');
  a.pauseDisk();
  a.from('c').appendEntries({ entries: '2' });
  a.pause(300);
  a.resumeDisk();
  answer(a);
  a.handle({ type: 'persisted', upTo: 0, syncMicros: 300_000 });
  t.equal(millisUntilCampaign(makeBusy(a)), 81);
});

test('silence: the delay of a leader that was replaced too early counts only for it', async (t) => {
  const waitAfterReturn = (delayMs: number, leader: 'b' | 'c') => {
    const a = makeBusy(idleFollower());
    a.advance(40 + 50);
    for (let ms = 50; ms <= delayMs; ms += 50) {
      a.from('b').appendEntries({ term: 3 });
      if (ms < delayMs) a.advance(50);
    }
    a.from('c').preVoteResult({ term: 2, isGranted: false });
    a.from(leader).appendEntries({ term: 4 });
    return millisUntilCampaign(makeBusy(a, leader));
  };
  t.equal(waitAfterReturn(50, 'c'), 40 + 250 + 1);
  t.equal(waitAfterReturn(50, 'b'), 40 + 40 + 20, 'its successor is replaced as quickly as ever');
  t.equal(waitAfterReturn(600, 'c'), 40 + 40 + 1, 'that leader had really failed');
});

test('silence: answers without heartbeats do not postpone the election timeout', async (t) => {
  const a = idleFollower();
  t.equal(
    millisUntilCampaign(a, () => answer(a)),
    BY_TIMEOUT,
  );
});

test('silence: a follower that was paused itself probes again', async (t) => {
  const a = makeBusy(idleFollower());
  a.advance(40);
  a.pause(200);
  t.strictSame(routesOf(a.advance(0)), PROBE);
  t.equal(millisUntilCampaign(a), 41);
});

test('silence: a sleeping follower probes only when its leader is wanted', async (t) => {
  for (const want of [
    (a: TestNode) => a.read('client'),
    (a: TestNode) => a.propose('client'),
    (a: TestNode) => a.from('b').preVote({ term: 3 }),
    (a: TestNode) => a.handle({ type: 'wake', node: 'c', silentMicros: 0 }),
  ]) {
    const a = idleFollower();
    a.from('c').appendEntries({ commitIndex: 1 });
    a.from('c').sleep();
    t.strictSame(a.advance(60_000), []);
    want(a);
    t.equal(millisUntilCampaign(a), 41);
  }
});

test('silence: only the election timeout applies where a suspicion could do harm', async (t) => {
  for (const options of [
    { leaseReads: true },
    { preVote: false },
    { checkQuorum: false },
    { failureHints: false },
    { silenceMicros: 0 },
  ]) {
    const a = makeBusy(idleFollower(1, options));
    t.strictSame(a.advance(600), [], JSON.stringify(options));
  }
  const unmeasured = makeBusy(follower({ options: OPTIONS }));
  t.equal(millisUntilCampaign(unmeasured), BY_TIMEOUT, 'no round trip is known');
});
