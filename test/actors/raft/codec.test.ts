import * as fc from 'fast-check';
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { encode } from '../../../actors/codec/positional.js';
import { LogCache, packEntries } from '../../../actors/log-cache.js';
import { commandOf, ownEntry, packCommands, readEntries } from '../../../actors/raft/entries.js';
import { headerOf } from '../../../actors/raft/framing.js';
import { eventsOf } from '../../../actors/raft/inbox.js';
import {
  entriesHeader,
  hardStateRecord,
  recover,
  writeSnapshot,
} from '../../../actors/raft/records.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { appendHeader, decodeMessage, encodeMessage, KIND_OF } from '../../../actors/raft/wire.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { appendTo, logAfter } from '../../../machines/raft/log-metadata.js';
import type { RaftMessage } from '../../../machines/raft/messages.js';
import { withLimitValues } from '../../limit-values.js';

const ABC = simpleConfiguration({ voters: ['c', 'a', 'b'], learners: ['d'] });

function decoded(type: RaftMessage['type'], payload: Uint8Array) {
  return decodeMessage({ kind: KIND_OF[type], from: 'a', payload }, 9);
}

test('raft codec: every plain message survives a round trip', (t) => {
  const messages = [
    { type: 'preVote', term: 3, lastIndex: 7, lastTerm: 2, isTransfer: false },
    { type: 'requestVote', term: 3, lastIndex: 7, lastTerm: 2, isTransfer: true },
    { type: 'preVoteResult', term: 3, isGranted: true },
    { type: 'voteResult', term: 3, isGranted: false },
    { type: 'snapshotResult', term: 3, round: 4, lastIndex: 5, nextOffset: 6, isDone: true },
    { type: 'timeoutNow', term: 3 },
  ] as const;
  for (const message of messages) {
    const expected = { ...message, from: 'a', now: 9 };
    t.same(decoded(message.type, encodeMessage(message)), expected, message.type);
  }
  const success = {
    type: 'appendResult',
    term: 3,
    round: 4,
    isSuccess: true,
    matchIndex: 9,
  } as const;
  const where = { rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
  t.same(decoded('appendResult', encodeMessage({ ...success, ...where })), {
    ...success,
    ...where,
    from: 'a',
    now: 9,
  });
  t.end();
});

test('raft codec: an append carries entries, their terms, and the configurations among them', (t) => {
  const packed = concatenate([packCommands([Buffer.from('x')]), packEntries([ownEntry(ABC)])]);
  const header = appendHeader({
    type: 'replicate',
    to: 'b',
    term: 4,
    prevIndex: 10,
    prevTerm: 2,
    commitIndex: 8,
    round: 5,
    runs: [
      [3, 1],
      [4, 1],
    ],
    first: 11,
    last: 12,
  });
  const event = decoded('appendEntries', concatenate([header, packed]));
  t.match(event, { term: 4, prevIndex: 10, prevTerm: 2, commitIndex: 8, round: 5, count: 2 });
  t.same((event as { configurations: unknown }).configurations, [[12, ABC]]);
  t.end();
});

test('raft codec: an invalid value in any field is rejected', (t) => {
  const entries = packCommands([Buffer.from('x')]);
  const append =
    (fields: unknown[], rest = entries) =>
    () =>
      decoded('appendEntries', concatenate([headerOf(fields as never), rest]));
  t.doesNotThrow(append([4, 10, 2, 8, 5, [[4, 1]]]));
  t.throws(append([4, 10, 2, 8, 5, [[4, 2]]]), MalformedMessage, 'more terms than entries');
  t.throws(append([4, 10, 2, 8, 5, [[5, 1]]]), MalformedMessage, 'a term above the sender’s');
  t.throws(append([4, 10, 4, 8, 5, [[3, 1]]]), MalformedMessage, 'terms go down');
  t.throws(append([4, -1, 2, 8, 5, [[4, 1]]]), MalformedMessage, 'a negative index');
  t.throws(append([4, 1.5, 2, 8, 5, [[4, 1]]]), MalformedMessage, 'a broken index');
  t.throws(append([4, 10, 2, 8, 5, [[4, 1]]], entries.slice(0, -1)), MalformedMessage, 'cut off');
  t.throws(append([4, 10, 2, 8, 5, [[4, 1]]], packEntries([Uint8Array.of(9)])), MalformedMessage);
  t.throws(append([4, 10, 2]), MalformedMessage, 'too few fields');
  for (const type of Object.keys(KIND_OF) as RaftMessage['type'][]) {
    t.throws(() => decoded(type, encode(['x'])), MalformedMessage, type);
    t.throws(() => decoded(type, new Uint8Array()), MalformedMessage, `${type}, empty`);
  }
  const learns = encode([['a'], [], ['a'], []]);
  t.throws(
    () => readEntries(packEntries([concatenate([Uint8Array.of(2), learns])]), 1),
    /both a voter and a learner/,
  );
  t.end();
});

test('raft codec: random bytes are refused or decoded, never anything else', async () => {
  const kinds = fc.constantFrom(...(Object.keys(KIND_OF) as RaftMessage['type'][]));
  await fc.assert(
    fc.property(kinds, fc.uint8Array({ maxLength: 60 }), (type, bytes) => {
      try {
        return decoded(type, bytes) !== undefined;
      } catch (error) {
        return error instanceof MalformedMessage;
      }
    }),
    { numRuns: 500, seed: 3 },
  );
});

/** The records that one incarnation wrote to disk, in order. */
function disk() {
  const records: Uint8Array[] = [];
  const write = (record: Uint8Array | readonly Uint8Array[]) => {
    records.push(record instanceof Uint8Array ? record.slice() : concatenate(record));
  };
  return { records, storage: { write, forget: () => {} } };
}

function commands(cache: LogCache): string[] {
  const all: string[] = [];
  cache.forEach(cache.firstIndex, cache.lastIndex, (index, entry) => {
    all.push(`${index}${Buffer.from(commandOf(entry) ?? []).toString()}`);
  });
  return all;
}

function reopened(records: readonly Uint8Array[]) {
  const cache = new LogCache();
  const snapshots = new SnapshotStore();
  const recovered = recover(records, ABC, cache, snapshots);
  return { ...recovered, cache, snapshots };
}

const text = (words: string) => packCommands(words.split(' ').map((word) => Buffer.from(word)));

test('raft recovery: hard state, entries, truncation and configurations, in the order written', (t) => {
  const empty = reopened([]);
  t.match(empty, { currentTerm: 0, votedFor: null, log: { lastIndex: 0, firstIndex: 1 } });
  const { records, storage } = disk();
  storage.write(hardStateRecord(1, 'a'));
  storage.write([entriesHeader(1, [[1, 3]]), text('a b c')]);
  storage.write(hardStateRecord(2, null));
  storage.write([entriesHeader(3, [[2, 2]]), packEntries([ownEntry(null), ownEntry(ABC)])]);
  const found = reopened(records);
  t.match(found, { currentTerm: 2, votedFor: null });
  t.same(commands(found.cache), ['1a', '2b', '3', '4']);
  t.same(found.log.runs, [
    [1, 1],
    [2, 3],
  ]);
  t.same(found.log.configurations.at(-1), [4, ABC]);
  const earlier = reopened(records.slice(0, 2));
  t.same(commands(earlier.cache), ['1a', '2b', '3c']);
  t.end();
});

test('raft recovery: a snapshot counts when its marker is there; any prefix is consistent', (t) => {
  const { records, storage } = disk();
  const cache = new LogCache();
  cache.append(1, 4, text('a b c d'));
  storage.write(hardStateRecord(1, 'a'));
  storage.write([entriesHeader(1, [[1, 4]]), text('a b c d')]);
  const initial = logAfter({ index: 0, term: 0, configuration: ABC });
  const log = appendTo(initial, { first: 1, runs: [[1, 4]], configurations: [], sizeBytes: 40 });
  const bytes = new Uint8Array(3 * 1024 * 1024).fill(7);
  const snapshot = { index: 3, term: 1, configuration: ABC };
  const effect = { type: 'persistSnapshot', snapshot, bytes, isReset: false, log } as const;
  const more = {
    writesTail: true,
    heldUpTo: log.lastIndex,
    currentTerm: 1,
    votedFor: 'a',
    firstToken: 3,
    token: 3 + 2 ** 20,
  };
  writeSnapshot({ ...effect, ...more }, bytes, cache, storage);
  t.equal(records.length, 2 + 3 + 1 + 1, 'three pieces, the marker, the tail');
  for (let kept = 2; kept < 6; kept++) {
    const found = reopened(records.slice(0, kept));
    t.same(commands(found.cache), ['1a', '2b', '3c', '4d'], `${kept} records`);
    t.equal(found.snapshots.latest, undefined);
  }
  for (const kept of [records.slice(0, 6), records]) {
    const found = reopened(kept);
    t.same(commands(found.cache), ['4d']);
    t.equal(found.snapshots.latest?.source.sizeBytes, bytes.byteLength);
    t.match(found.log, { firstIndex: 4, lastIndex: 4, snapshot: { index: 3, term: 1 } });
  }
  const rest = reopened(records.slice(2));
  t.same(commands(rest.cache), ['4d'], 'records before the snapshot may be dropped');
  const part = reopened(records.slice(1));
  t.same(commands(part.cache), ['4d'], 'or only a part of it');
  t.end();
});

test('raft recovery: entries after a snapshot need not be rewritten', (t) => {
  const { records, storage } = disk();
  const cache = new LogCache();
  const write = (first: number, entries: string) => {
    const packed = text(entries);
    const count = entries.split(' ').length;
    cache.cutAfter(first - 1);
    cache.append(first, count, packed);
    storage.write([entriesHeader(first, [[first, count]]), packed]);
  };
  const snapshotAt = (index: number) => {
    const snapshot = { index, term: index, configuration: ABC };
    const log = { ...logAfter(snapshot), lastIndex: cache.lastIndex };
    const bytes = text('state');
    const effect = { type: 'persistSnapshot', snapshot, bytes, isReset: false, log } as const;
    const more = {
      writesTail: false,
      heldUpTo: 0,
      currentTerm: 9,
      votedFor: 'a',
      firstToken: 1,
      token: 2,
    };
    writeSnapshot({ ...effect, ...more }, bytes, cache, storage);
  };
  write(1, 'a b');
  write(3, 'c');
  write(4, 'd e');
  snapshotAt(2);
  write(5, 'f');
  snapshotAt(3);
  write(6, 'g');
  for (const forgotten of [0, 1, 2]) {
    const found = reopened(records.slice(forgotten));
    t.same(commands(found.cache), ['4d', '5f', '6g'], `without the first ${forgotten}`);
    t.match(found.log, { firstIndex: 4, lastIndex: 6, baseTerm: 3, snapshot: { index: 3 } });
  }
  t.throws(() => reopened(records.slice(2, -3)), /entries are missing/, 'the older one alone');
  t.end();
});

/** A log of six entries with snapshots at these indexes. A record has one entry or four bytes. */
function logInSmallRecords(...indexes: number[]) {
  const { records, storage } = disk();
  const cache = new LogCache();
  cache.append(1, 6, text('aa bb cc dd ee ff'));
  storage.write([entriesHeader(1, [[1, 6]]), ...cache.slice(1, 6)]);
  const initial = logAfter({ index: 0, term: 0, configuration: ABC });
  const log = appendTo(initial, { first: 1, runs: [[1, 6]], configurations: [], sizeBytes: 60 });
  const bytes = new Uint8Array(10);
  const common = { type: 'persistSnapshot', bytes, isReset: false, log, writesTail: true } as const;
  const more = { heldUpTo: 6, currentTerm: 1, votedFor: 'a', firstToken: 2, token: 99 };
  let beforeLast = 0;
  for (const index of indexes) {
    beforeLast = records.length;
    const effect = { ...common, ...more, snapshot: { index, term: 1, configuration: ABC } };
    withLimitValues({ 'raft.recordBytes': 4 }, () => writeSnapshot(effect, bytes, cache, storage));
  }
  return { records, beforeLast };
}

test('raft recovery: a crash after any record of a snapshot loses no entry', async (t) => {
  const { records } = logInSmallRecords(1, 3);
  for (let count = 1; count <= records.length; count++) {
    const kept = records.slice(0, count);
    t.same(commands(reopened(kept).cache).slice(-3), ['4dd', '5ee', '6ff'], `${count} records`);
    const conflict = concatenate([entriesHeader(5, [[2, 1]]), text('x')]);
    const { cache } = reopened([...kept, conflict]);
    t.same(commands(cache).slice(-2), ['4dd', '5x'], 'a later leader can still truncate the log');
    const empty = headerOf([3, 6, 1, [['a'], [], [], []], 0, false, 1, null]);
    t.equal(reopened([...kept, empty]).snapshots.latest?.source.sizeBytes, 0, 'an empty snapshot');
  }
});

test('raft recovery: the log may start at any record before its last snapshot', async (t) => {
  const { records, beforeLast } = logInSmallRecords(1, 3);
  for (let deleted = 0; deleted <= beforeLast; deleted++) {
    const { cache, snapshots } = reopened(records.slice(deleted));
    t.same(commands(cache), ['4dd', '5ee', '6ff'], `without ${deleted} records`);
    t.equal(snapshots.latest?.source.sizeBytes, 10);
  }
});

test('raft recovery: a log without its start, and a snapshot without a piece, are refused', (t) => {
  const late = [headerOf([1, 5, [[1, 1]]]), text('x')];
  t.throws(() => reopened([concatenate(late)]), /entries are missing/);
  const marker = headerOf([3, 3, 1, [['a'], [], [], []], 10, false, 1, null]);
  t.throws(() => reopened([marker]), /0 bytes instead of 10/);
  t.throws(() => reopened([headerOf([9, 1, 1])]), /kind 9/);
  t.end();
});

test('raft inbox: merging replies never moves an acknowledgement to another node or term', async (t) => {
  const reply = fc.record({
    from: fc.constantFrom('a', 'b'),
    term: fc.constantFrom(1, 2),
    isSuccess: fc.boolean(),
    matchIndex: fc.nat(9),
    round: fc.nat(9),
  });
  type Reply = {
    from: string;
    term: number;
    isSuccess: boolean;
    matchIndex: number;
    round: number;
  };
  const highest = (replies: readonly Reply[], like: Reply): string => {
    const same = replies.filter(({ from, term, isSuccess }) => {
      return from === like.from && term === like.term && isSuccess === like.isSuccess;
    });
    const indexes = same.map((it) => (it.isSuccess ? it.matchIndex : 0));
    return `${Math.max(...indexes)} in round ${Math.max(...same.map((it) => it.round))}`;
  };
  const keepsHighest = fc.property(fc.array(reply), (sent) => {
    const inputs = sent.map(({ from, ...fields }) => {
      const hint = { rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
      const payload = encodeMessage({ type: 'appendResult', ...fields, ...hint });
      return { type: 'message', envelope: { kind: 'raftAppendResult', from, payload } };
    });
    const events = eventsOf(inputs as never, { now: 0, draw: () => 0 }, { logger: { log() {} } });
    return sent.every((it) => highest(events as Reply[], it) === highest(sent, it));
  });
  await t.resolves(fc.assert(keepsHighest));
});
