/** The Raft actor's rules for its first election, its replies, and the lifetime of snapshots. */
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { LogCache } from '../../../actors/log-cache.js';
import type { Input, Outgoing } from '../../../actors/ports.js';
import { Backlog } from '../../../actors/raft/backlog.js';
import { decodeProposeResult, decodeReadResult } from '../../../actors/raft/clients.js';
import { fromConfiguration, packCommands, toConfiguration } from '../../../actors/raft/entries.js';
import { eventsOf } from '../../../actors/raft/inbox.js';
import {
  type RaftPorts,
  type RaftSpawnInput,
  raftActor,
  raftPorts,
} from '../../../actors/raft/raft-actor.js';
import {
  entriesHeader,
  firstSnapshotRecord,
  hardStateRecord,
  recover,
} from '../../../actors/raft/records.js';
import {
  memorySource,
  type SnapshotFiles,
  SnapshotStore,
  type SnapshotWriter,
} from '../../../actors/raft/snapshot-store.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';

const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
const SERVICE = { apply() {}, restore() {} };
const metadataAt = (index: number) => ({ index, term: 3, configuration });

test('raft actor: members that start together stagger their first election', async (t) => {
  const options = { ...DEFAULT_OPTIONS, electionMinMicros: 400, electionMaxMicros: 1000 };
  const boot = (
    name: string,
    fields: Partial<RaftSpawnInput>,
    incarnation = 1,
    records: Uint8Array[] = [],
  ) => {
    const input = { options, configuration, ...fields };
    return raftActor.boot(
      { name, incarnation, input, records, now: 0, draw: () => 0 },
      raftPorts(SERVICE) as RaftPorts,
    );
  };
  const together = { beginTogether: true };
  const delays = (fields: Partial<RaftSpawnInput>) =>
    [...'abcd'].map((it) => boot(it, fields).firstMicros);
  t.strictSame(delays(together), [0, 100, 200, undefined]);
  t.strictSame(delays({ ...together, isCrowded: true }), [0, 700, 1000, undefined]);
  t.strictSame(
    [boot('a', {}).firstMicros, boot('a', together, 2).firstMicros],
    [undefined, undefined],
  );
  const afterReplay = (bytes: number) => {
    const record = concatenate([entriesHeader(1, [[1, 1]]), packCommands([new Uint8Array(bytes)])]);
    return boot('b', together, 1, [hardStateRecord(1, null), record]).firstMicros;
  };
  t.strictSame([5000, 50_000].map(afterReplay), [200, 400]);
  t.strictSame(
    [0, 1].map((it) => boot('a', { mayBeOutdated: [it] }).mayBeOutdated),
    [false, true],
  );
});

test('raft actor: every waiter gets the reply that matches its request', async (t) => {
  const replies: unknown[] = [];
  const send = ({ kind, payload }: Outgoing): void => {
    replies.push(
      (kind === 'raftReadResult' ? decodeReadResult : decodeProposeResult)(payload as Uint8Array),
    );
  };
  const ports = { router: { send } } as RaftPorts;
  const waiters = [1, 2].map((correlation) => ({ client: 'c', correlation }));
  raftActor.perform.admit({ type: 'admit', first: 5, term: 3, waiters }, ports);
  t.strictSame(
    replies.splice(0),
    [5, 6].map((index) => ({ isLeader: true, term: 3, index })),
  );
  const refusal = { error: 'busy', leader: 'b' } as const;
  for (const [request, reply] of [
    ['read', { ok: false }],
    ['propose', { isLeader: false, term: 3 }],
  ] as const) {
    raftActor.perform.refuse({ type: 'refuse', request, term: 3, waiters, ...refusal }, ports);
    t.strictSame(
      replies.splice(0),
      waiters.map(() => ({ ...reply, ...refusal })),
    );
  }
});

test('raft inbox: sync times, memory limits and timers reach the machine', async (t) => {
  const inputs: Input[] = [
    { type: 'persisted', upTo: 2, syncMicros: 30 },
    { type: 'timer', timer: 'heartbeat' },
    { type: 'timer', timer: 'reserve' },
  ];
  const ports = { logger: { log() {} }, log: { retainedBytesMax: 400 } as LogCache };
  t.hasStrict(eventsOf(inputs, { now: 1, draw: () => 0 }, ports), [
    { upTo: 2, syncMicros: 30 },
    { retainedBytesMax: 400 },
    { type: 'reserveTimer' },
  ]);
});

test('raft entries: a configuration keeps all its fields, and an invalid one is refused', async (t) => {
  const joint = {
    voters: ['a'],
    outgoing: ['b', 'd'],
    learners: ['c'],
    learnersNext: ['d'],
    epoch: 0,
  };
  t.strictSame(toConfiguration(fromConfiguration(joint)), joint);
  for (const learners of [['a'], ['b'], ['x', 'x'], ['y', 'x']]) {
    t.throws(() => toConfiguration(fromConfiguration({ ...joint, learners })), MalformedMessage);
  }
});

/** A store whose file operations are recorded. */
function tracedStore() {
  const trace: string[] = [];
  const note = (text: string) => void trace.push(text);
  const writer: SnapshotWriter = {
    sizeBytes: 0,
    append: (bytes) => note(`append ${bytes}`),
    whenWritten: () => false,
    end: () => note('end'),
    syncSoon: () => note('sync'),
    finish: () => ({ file: 'new', sizeBytes: 0 }),
    discard: () => note('discard'),
  };
  const files: SnapshotFiles = {
    create: (inBackground) => {
      note(inBackground ? 'create in background' : 'create');
      return writer;
    },
    open: ({ file }) => ({ ...memorySource(new Uint8Array()), close: () => note(`close ${file}`) }),
    keepOnly: (names) => note(`keep ${[...new Set(names)].sort()}`),
  };
  return {
    store: new SnapshotStore({ files, recordBytesMax: 2 }),
    takeTrace: () => trace.splice(0).join('; '),
  };
}

test('snapshot store: a file is closed and deleted when its last reader has finished', async (t) => {
  const { store, takeTrace } = tracedStore();
  const put = (index: number) => store.put(metadataAt(index), { file: `${index}`, sizeBytes: 0 });
  const steps: [() => unknown, string][] = [
    [() => [put(1), put(2)], 'close 1'],
    [() => [store.pin('b', 2), store.pin('c', 2), put(3), store.forgetOlder()], 'keep 2,3'],
    [() => [store.pin('b', 2), store.release('b'), store.release('b')], 'keep 2,3'],
    [() => store.pin('c', 3), 'close 2'],
    [() => store.release('c'), 'keep 3'],
    [() => [store.pin('c', 3), put(4), store.forgetOlder()], 'keep 3,4'],
    [() => store.release('c'), 'close 3; keep 4'],
  ];
  for (const [run, trace] of steps) {
    run();
    t.equal(takeTrace(), trace);
  }
  t.throws(() => store.pin('b', 3), /no snapshot at 3/);
});

test('snapshot store: only a large transfer gets a file, and a restart discards it', async (t) => {
  const { store, takeTrace } = tracedStore();
  const buffer = new Uint8Array(1);
  const receive = (...bytes: number[]) => {
    for (const [at, byte] of bytes.entries()) store.addPiece(at, buffer.fill(byte));
    return takeTrace();
  };
  t.equal(receive(1, 2, 3, 4), 'create; append 1; append 2; append 3; append 4');
  t.strictSame(
    [receive(5, 6), receive(7, 8), [...(store.takePieces() as Uint8Array)]],
    ['discard', '', [7, 8]],
  );
  receive(1, 2, 3);
  t.hasStrict(store.takePieces(), { file: 'new' });
  t.equal(receive(1), '', 'a finished file is not discarded');
  const writer = store.begin() as Required<SnapshotWriter>;
  writer.end();
  writer.syncSoon(() => {});
  writer.discard();
  t.equal(takeTrace(), 'create in background; end; sync; discard');
});

test('raft recovery: a restored log starts at its snapshot, and other files are deleted', async (t) => {
  const { store, takeTrace } = tracedStore();
  const cache = new LogCache();
  const record = firstSnapshotRecord(metadataAt(9), { file: 'restored', sizeBytes: 0 });
  t.hasStrict(recover([record], configuration, cache, store), {
    currentTerm: 3,
    votedFor: null,
    log: { lastIndex: 9 },
  });
  t.strictSame(
    [cache.lastIndex, store.latest?.metadata, takeTrace()],
    [9, metadataAt(9), 'keep restored'],
  );
});

test('backlog: entries keep their terms, and a newer snapshot ends a restore', async (t) => {
  const log = new LogCache();
  log.append(1, 6, packCommands(Array(6).fill(new Uint8Array(9))));
  const seen: string[] = [];
  const backlog = new Backlog(log, (index, term) => seen.push(`${index}/${term}`));
  const sink = { take: (bytes: Uint8Array) => seen.push(`${bytes}`), end: () => seen.push('end') };
  backlog.restore(memorySource(Uint8Array.of(1)), sink);
  backlog.clear();
  t.ok(backlog.isEmpty);
  backlog.restore(memorySource(Uint8Array.of(1, 2, 3, 4)), sink);
  for (const [at, term] of [1, 4, 4].entries()) backlog.add(3 + at, term);
  t.strictSame(
    Array.from({ length: 4 }, () => backlog.step(2, 2)),
    [2, 2, 20, 10],
  );
  t.strictSame([seen.join(' '), backlog.isEmpty], ['1,2 3,4 end 3/1 4/4 5/4', true]);
});

test('raft entries: a command of more than 16 MiB keeps its length', async (t) => {
  const sizeBytes = 0x01_02_03_04;
  const packed = packCommands([new Uint8Array(sizeBytes)]);
  t.equal(new DataView(packed.buffer).getUint32(0, true), 1 + sizeBytes);
});
