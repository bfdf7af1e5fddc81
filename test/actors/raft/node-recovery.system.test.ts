import { copyFileSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { Actor } from '../../../actors/actor.js';
import { concatenate } from '../../../actors/codec/bytes.js';
import { LogCache, packEntries } from '../../../actors/log-cache.js';
import type { ActorPorts, Input } from '../../../actors/ports.js';
import { ownEntry, packCommands } from '../../../actors/raft/entries.js';
import { type RaftPorts, type RaftSpawnInput, raftActor } from '../../../actors/raft/raft-actor.js';
import { SnapshotStore, wholeOf } from '../../../actors/raft/snapshot-store.js';
import { appendHeader, encodeMessage, snapshotHeader } from '../../../actors/raft/wire.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { checkState } from '../../../machines/raft/invariants.js';
import { type TermCount, termAt } from '../../../machines/raft/log-metadata.js';
import type { raftMachine } from '../../../machines/raft/machine.js';
import { DEFAULT_OPTIONS, type RaftContext } from '../../../machines/raft/state.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { LOG_ID_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';

const SEGMENT = '00000001.log';
const SMALL = { firstBytes: 4096, maxBytes: 8192 };
const ABC = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
const ABCD = simpleConfiguration({ voters: ['a', 'b', 'c', 'd'], learners: [] });

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

interface Node {
  readonly log: SegmentedLog;
  turn(...inputs: readonly Input[]): void;
  /** All that must survive a crash: term, vote, entries with their terms, snapshot. */
  persistent(): unknown;
  close(): void;
}

/** The node `b` on a real log, as a thread runs it: one sync a turn. */
function boot(directory: string, fsync: 'always' | 'never' = 'never'): Node {
  // The tested behavior does not depend on real syncs.
  const files = new NodeFiles(directory);
  const logId = new Uint8Array(LOG_ID_BYTES);
  const log = new SegmentedLog({ files, crc: crc32, logId, fsync, segmentSizes: SMALL });
  const cache = new LogCache();
  const snapshots = new SnapshotStore();
  const service = { apply: () => {}, restore: () => {} };
  let now = 1;
  const ports: Omit<RaftPorts, 'timers'> = {
    router: { send: () => {} },
    storage: { write: (record, token) => log.append(record, token), forget: () => {} },
    logger: { log: () => {} },
    log: cache,
    snapshots,
    service,
  };
  const actor = new Actor<typeof raftMachine, RaftPorts & ActorPorts, RaftSpawnInput>(raftActor, {
    ports,
    clock: { now: () => now },
    random: { uint32: () => 0 },
    commit: () => {
      log.sync();
      return true;
    },
    wakeAt: () => {},
  });
  const input = { options: DEFAULT_OPTIONS, configuration: ABC };
  actor.start({ name: 'b', incarnation: 1, input, records: log.records() });
  const context = (): RaftContext => actor.state.context;
  return {
    log,
    turn: (...inputs) => {
      // Longer than any election timeout, so leader stickiness has expired.
      now += 1000;
      actor.turn(inputs);
    },
    persistent: () => {
      checkState(actor.state);
      const { currentTerm, votedFor, log: metadata } = context();
      const entries: unknown[] = [];
      cache.forEach(cache.firstIndex, cache.lastIndex, (index, entry) => {
        entries.push([index, termAt(metadata, index), Buffer.from(entry).toString('hex')]);
      });
      const { latest } = snapshots;
      const snapshot = latest && [latest.metadata, Buffer.from(wholeOf(latest)).toString('hex')];
      const { firstIndex, lastIndex, configurations } = metadata;
      return { currentTerm, votedFor, firstIndex, lastIndex, configurations, entries, snapshot };
    },
    close: () => log.close(),
  };
}

function message(from: string, kind: 'raftVote' | 'raftAppend' | 'raftSnapshot') {
  return (payload: Uint8Array): Input => ({
    type: 'message',
    envelope: { from, to: 'b', kind, rpc: 'none', correlation: 0, incarnation: 1, payload },
  });
}

function vote(from: string, term: number, lastIndex: number, lastTerm: number): Input {
  const request = { type: 'requestVote', term, lastIndex, lastTerm, isTransfer: true } as const;
  return message(from, 'raftVote')(encodeMessage(request));
}

interface Append {
  readonly term: number;
  readonly prev: readonly [index: number, term: number];
  readonly commitIndex: number;
  readonly runs: readonly TermCount[];
}

function append(from: string, { term, prev, commitIndex, runs }: Append, packed: Uint8Array) {
  const [prevIndex, prevTerm] = prev;
  const count = runs.reduce((sum, [, n]) => sum + n, 0);
  const header = appendHeader({
    type: 'replicate',
    to: 'b',
    term,
    prevIndex,
    prevTerm,
    commitIndex,
    round: 1,
    runs,
    first: prevIndex + 1,
    last: prevIndex + count,
  });
  return message(from, 'raftAppend')(concatenate([header, packed]));
}

function install(from: string, term: number, lastIndex: number, state: string): Input {
  const effect = { type: 'sendSnapshot', to: 'b', term, round: 1, lastIndex, offset: 0 } as const;
  const header = snapshotHeader(effect, { term, configuration: ABCD }, true);
  return message(from, 'raftSnapshot')(concatenate([header, bytes(state)]));
}

const commands = (...texts: string[]): Uint8Array => packCommands(texts.map(bytes));
const noOp = packEntries([ownEntry(null)]);

/** Inputs that write every kind of record, one turn each. */
const TURNS: readonly (readonly Input[])[] = [
  [vote('c', 1, 0, 0)],
  [
    append(
      'c',
      { term: 1, prev: [0, 0], commitIndex: 1, runs: [[1, 3]] },
      concatenate([noOp, commands('one', 'two')]),
    ),
  ],
  [
    append(
      'c',
      { term: 1, prev: [3, 1], commitIndex: 3, runs: [[1, 2]] },
      commands('four', 'five'),
    ),
  ],
  // Another leader, whose log parts from this one at 4.
  [
    append(
      'a',
      { term: 3, prev: [3, 1], commitIndex: 3, runs: [[3, 2]] },
      concatenate([noOp, commands('another five')]),
    ),
  ],
  [append('a', { term: 3, prev: [5, 3], commitIndex: 5, runs: [[3, 1]] }, commands('six'))],
  [
    {
      type: 'completed',
      port: 'service',
      event: { type: 'snapshotTaken', index: 4, bytes: bytes('state of four') },
    },
  ],
  // A new term and the vote of it in the same turn as an entry of the old one.
  [
    append('a', { term: 3, prev: [6, 3], commitIndex: 6, runs: [[3, 1]] }, commands('seven')),
    vote('c', 4, 100, 3),
  ],
  [
    append(
      'c',
      { term: 4, prev: [7, 3], commitIndex: 7, runs: [[4, 1]] },
      packEntries([ownEntry(ABCD)]),
    ),
  ],
  [install('c', 4, 20, 'state of twenty')],
  [append('c', { term: 4, prev: [20, 4], commitIndex: 20, runs: [[4, 1]] }, commands('last'))],
];

/** Lives it, and says what each turn left, and where in the file it ended. */
function live(directory: string): { ends: number[]; states: string[] } {
  const node = boot(directory, 'always');
  const ends = [512];
  const states = [JSON.stringify(node.persistent())];
  for (const inputs of TURNS) {
    node.turn(...inputs);
    ends.push(node.log.stats().writtenBytes);
    states.push(JSON.stringify(node.persistent()));
  }
  node.close();
  return { ends, states };
}

test('raft node: a log that is truncated at any byte recovers the last complete turn', (t) => {
  const root = t.testdir({ source: {} });
  const source = join(root, 'source');
  const { ends, states } = live(source);
  t.equal(new Set(states).size, TURNS.length + 1, 'each turn changed the durable state');
  t.equal(new Set(ends).size, TURNS.length + 1, 'and has written');
  const size = ends.at(-1) as number;
  for (let cut = 512; cut <= size; cut++) {
    const directory = join(root, `cut-${cut}`);
    mkdirSync(directory);
    copyFileSync(join(source, SEGMENT), join(directory, SEGMENT));
    truncateSync(join(directory, SEGMENT), cut);
    const turn = ends.filter((end) => end <= cut).length - 1;
    const node = boot(directory);
    const found = JSON.stringify(node.persistent());
    if (found !== states[turn]) t.same({ cut, found }, { cut, found: states[turn] });
    if (cut % 8 > 0) {
      node.close();
      continue;
    }
    // The node continues from the recovered state.
    node.turn(vote('c', 9, 1000, 8));
    const voted = JSON.stringify(node.persistent());
    node.close();
    const again = boot(directory);
    if (JSON.stringify(again.persistent()) !== voted)
      t.fail(`the restart after truncation at ${cut}`);
    again.close();
  }
  t.pass(`${size - 511} cuts`);
  t.end();
});

test('raft node: a flipped bit in its log keeps it from booting, and changes nothing', (t) => {
  const root = t.testdir({ source: {}, rotten: {} });
  const { ends } = live(join(root, 'source'));
  const sound = readFileSync(join(root, 'source', SEGMENT));
  const file = join(root, 'rotten', SEGMENT);
  for (let at = 0; at < (ends.at(-1) as number); at += 4) {
    const rotten = Buffer.from(sound.subarray(0, ends.at(-1)));
    rotten[at] = (rotten[at] as number) ^ (1 << (at % 8));
    writeFileSync(file, rotten);
    let error: Partial<ConclaveError> = {};
    try {
      boot(join(root, 'rotten')).close();
    } catch (thrown) {
      error = thrown as ConclaveError;
    }
    const isNamed = error.message?.includes(`${file} is damaged at byte`);
    const isRight = error.code === 'DATA_CORRUPT' && isNamed && readFileSync(file).equals(rotten);
    if (!isRight) t.fail(`byte ${at}: ${error.code} ${error.message}`);
  }
  t.pass(`every fourth of ${ends.at(-1)} bytes`);
  t.end();
});
