/**
 * Log compaction and InstallSnapshot. A snapshot replaces a committed prefix of the log. A follower
 * that needs an entry from that prefix gets the snapshot instead, in chunks (Raft Figure 13, §7).
 */
import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import {
  follower,
  HEARTBEAT_MS,
  messageTo,
  newLeader,
  type TestNode,
  TIMEOUT_MS,
} from './harness.js';

const bytes = new Uint8Array(4);
/** A snapshot of the entries up to index 5, which has term 2. */
const snapshot = { lastIndex: 5, lastTerm: 2 };

// The receiver of InstallSnapshot.

test('InstallSnapshot 1: a node rejects a leader of an older term', async (t) => {
  const a = follower({ term: 3, log: '1' });
  t.hasStrict(a.from('b').installSnapshot({ ...snapshot, term: 2 }), { term: 3, isDone: false });
  t.strictSame([a.log, a.effectsOf('storeChunk')], ['1', []]);
});

test('InstallSnapshot 2: a new snapshot starts at offset 0', async (t) => {
  const a = follower();
  a.from('b').installSnapshot({ ...snapshot, isLast: false });
  const newer = { lastIndex: 8, lastTerm: 2, isLast: false };
  t.hasStrict(a.from('b').installSnapshot({ ...newer, offset: 4 }), { nextOffset: 0 });
  t.hasStrict(a.from('b').installSnapshot({ ...newer, offset: 0 }), { nextOffset: 4 });
});

test('InstallSnapshot 2: chunks from two leaders are never combined', async (t) => {
  // Two snapshots of the same state need not have the same bytes.
  const a = follower({ term: 2 });
  a.from('b').installSnapshot({ ...snapshot, isLast: false });
  const reply = a.from('c').installSnapshot({ ...snapshot, term: 3, offset: 4 });
  t.hasStrict(reply, { nextOffset: 0, isDone: false });
});

test('InstallSnapshot 3: a follower stores each chunk once, in order', async (t) => {
  const a = follower();
  const nextOffsets = [0, 8, 4, 4, 8].map((offset) => {
    return a.from('b').installSnapshot({ ...snapshot, offset, isLast: false })?.nextOffset;
  });
  t.strictSame(nextOffsets, [4, 4, 8, 8, 12]);
  const stored = a.effectsOf('storeChunk').map(({ offset }) => offset);
  t.strictSame(stored, [0, 4, 8]);
});

test('InstallSnapshot 4: a follower changes nothing before the last chunk', async (t) => {
  const a = follower({ log: '1' });
  t.hasStrict(a.from('b').installSnapshot({ ...snapshot, isLast: false }), { isDone: false });
  t.strictSame([a.log, a.commitIndex, a.effectsOf('restore')], ['1', 0, []]);
});

test('InstallSnapshot 5: a follower syncs the snapshot before it replies', async (t) => {
  const a = follower();
  a.pauseDisk();
  t.equal(a.from('b').installSnapshot(snapshot), undefined);
  t.hasStrict(messageTo('b', a.resumeDisk()), { lastIndex: 5, isDone: true });
  a.restart();
  t.equal(a.commitIndex, 5);
});

test('InstallSnapshot 5: a snapshot is durable only with its last record', async (t) => {
  const a = follower();
  a.pauseDisk();
  a.from('b').installSnapshot(snapshot);
  const lastToken = a.context.writtenToken;
  a.handle({ type: 'persisted', upTo: lastToken - 1 });
  t.equal(a.context.durableIndex, 0);
  a.handle({ type: 'persisted', upTo: lastToken });
  t.equal(a.context.durableIndex, 5);
});

test('InstallSnapshot 5: older snapshots are deleted only after that sync', async (t) => {
  const a = follower();
  a.pauseDisk();
  a.from('b').installSnapshot(snapshot);
  t.strictSame(a.effectsOf('forgetRecords'), []);
  a.resumeDisk();
  t.hasStrict(a.effectsOf('forgetRecords'), [{ snapshotIndex: 5 }]);
});

test("InstallSnapshot 6: a log with the snapshot's last entry keeps later entries", async (t) => {
  const a = follower({ term: 3, log: '1 1 2 2 2 2 3' });
  a.from('b').installSnapshot(snapshot);
  t.strictSame([a.context.log.firstIndex, a.log], [6, '2 3']);
});

test('InstallSnapshot 7: any other log is discarded', async (t) => {
  for (const log of ['1 1', '1 1 1 1 1 1 1']) {
    const a = follower({ log });
    a.from('b').installSnapshot(snapshot);
    t.strictSame([a.context.log.lastIndex, a.log], [5, ''], log);
  }
});

test('InstallSnapshot 8: the snapshot replaces the state and the configuration', async (t) => {
  const a = follower();
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'd'], learners: [] });
  a.from('b').installSnapshot({ ...snapshot, configuration });
  t.hasStrict(a.effectsOf('restore'), [{ snapshot: { index: 5, term: 2 } }]);
  t.strictSame(a.configuration, configuration);
  a.from('b').appendEntries({ prevIndex: 5, prevTerm: 2, entries: '2', commitIndex: 6 });
  t.strictSame(a.applied, [6]);
});

test('InstallSnapshot: a delayed snapshot does not roll the state back', async (t) => {
  const a = follower({ log: '1 1 2 2 2 2' });
  a.from('b').appendEntries({ commitIndex: 6 });
  t.hasStrict(a.from('b').installSnapshot(snapshot), { isDone: true });
  t.strictSame([a.commitIndex, a.effectsOf('restore')], [6, []]);
});

test('InstallSnapshot: each chunk restarts the election timeout', async (t) => {
  const a = follower({ term: 2 });
  for (const offset of [0, 4, 8]) {
    a.advance(TIMEOUT_MS - 1);
    a.from('b').installSnapshot({ ...snapshot, offset, isLast: false });
  }
  t.strictSame([a.role, a.term], ['follower', 2]);
});

// Compaction.

/** A follower that has compacted its whole log, '1 2 2'. */
function compactedFollower() {
  const a = follower({ log: '1 2 2' });
  a.from('b').appendEntries({ commitIndex: 3 });
  a.handle({ type: 'snapshotTaken', index: 3, bytes });
  return a;
}

test('compaction: a snapshot replaces the log up to its index', async (t) => {
  const a = follower({ log: '1 1 2 2' });
  a.from('b').appendEntries({ commitIndex: 3 });
  a.handle({ type: 'snapshotTaken', index: 2, bytes });
  t.strictSame([a.context.log.firstIndex, a.log], [3, '2 2']);
});

test('compaction: a snapshot must not contain uncommitted entries', async (t) => {
  const a = follower({ log: '1 2' });
  t.throws(() => a.handle({ type: 'snapshotTaken', index: 2, bytes }), /beyond the applied/);
});

test("compaction: the snapshot's last index and term still decide votes", async (t) => {
  const c = compactedFollower().from('c');
  t.hasStrict(c.requestVote({ term: 3, lastIndex: 9, lastTerm: 1 }), { isGranted: false });
  t.hasStrict(c.requestVote({ term: 3, lastIndex: 3, lastTerm: 2 }), { isGranted: true });
});

test('compaction: a compacted entry is committed, so it matches every leader', async (t) => {
  const reply = compactedFollower().from('b').appendEntries({ prevIndex: 1, prevTerm: 1 });
  t.hasStrict(reply, { isSuccess: true, matchIndex: 3 });
});

test('compaction: a local snapshot that is older than the latest one is discarded', async (t) => {
  const a = compactedFollower();
  a.handle({ type: 'snapshotTaken', index: 2, bytes });
  t.strictSame([a.context.log.snapshot.index, a.effectsOf('discardSnapshot').length], [3, 1]);
});

// The sender of InstallSnapshot.

/** A leader with a snapshot at index 4, which has just learned that `c` has an empty log. */
function leaderWithEmptyFollower() {
  const a = newLeader({ log: '1 1 1' });
  a.from('b').acknowledge();
  a.handle({ type: 'snapshotTaken', index: 4, bytes });
  return { a, sent: a.from('c').reject({ rejectedIndex: 3 }) };
}

test('leaders: a follower that needs a compacted entry gets the snapshot', async (t) => {
  const { sent } = leaderWithEmptyFollower();
  t.hasStrict(messageTo('c', sent), { type: 'sendSnapshot', lastIndex: 4, offset: 0 });
});

test('leaders: each reply requests the next chunk, and a heartbeat resends it', async (t) => {
  const { a } = leaderWithEmptyFollower();
  const reply = { lastIndex: 4, nextOffset: 100 };
  t.hasStrict(messageTo('c', a.from('c').snapshotResult(reply)), { offset: 100 });
  t.strictSame(a.from('c').snapshotResult(reply), [], 'a duplicate requests nothing');
  const resent = a.advance(HEARTBEAT_MS).filter(({ type }) => type === 'sendSnapshot');
  t.hasStrict(messageTo('c', resent), { offset: 100 });
});

test('leaders: a follower that has lost its chunks gets the first chunk again', async (t) => {
  const c = leaderWithEmptyFollower().a.from('c');
  c.snapshotResult({ lastIndex: 4, nextOffset: 100 });
  t.hasStrict(messageTo('c', c.snapshotResult({ lastIndex: 4, nextOffset: 0 })), { offset: 0 });
});

test('leaders: replication continues after the installed snapshot', async (t) => {
  const { a } = leaderWithEmptyFollower();
  a.propose('x');
  const sent = a.from('c').snapshotResult({ lastIndex: 4, isDone: true });
  t.hasStrict(messageTo('c', sent), { prevIndex: 4, prevTerm: 2, entries: '2' });
  t.equal(a.commitIndex, 4, 'the reply does not acknowledge the later entry');
});

test('leaders: however a transfer ends, its snapshot is released', async (t) => {
  const endings: Record<string, (a: TestNode) => unknown> = {
    'the follower installs it': (a) => a.from('c').snapshotResult({ lastIndex: 4, isDone: true }),
    'the leader steps down': (a) => a.from('b').appendEntries({ term: 3 }),
    'the follower is removed': (a) => {
      const membership = { voters: ['a', 'b'], learners: [] };
      a.handle({ type: 'changeRequested', membership, waiter: 'admin' });
      for (let round = 0; round < 3; round++) a.from('b').acknowledge();
    },
  };
  for (const [ending, end] of Object.entries(endings)) {
    const { a } = leaderWithEmptyFollower();
    end(a);
    t.strictSame(a.effectsOf('releaseSnapshot'), [{ type: 'releaseSnapshot', to: 'c' }], ending);
  }
});
