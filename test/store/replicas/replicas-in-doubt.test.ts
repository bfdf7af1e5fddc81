import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { LogCache } from '../../../actors/log-cache.js';
import { packCommands } from '../../../actors/raft/entries.js';
import {
  entriesHeader,
  hardStateRecord,
  recover,
  writeSnapshot,
} from '../../../actors/raft/records.js';
import { SnapshotStore, wholeOf } from '../../../actors/raft/snapshot-store.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import {
  appendTo,
  compactTo,
  logAfter,
  type TermCount,
  termAt,
} from '../../../machines/raft/log-metadata.js';
import type { SnapshotBytes } from '../../../machines/raft/messages.js';
import { DataDirectory } from '../../../src/runtime/storage/directory/data-directory.js';
import { openDiskLog, openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import { syncMarkOf } from '../../../src/runtime/storage/disk/sync-mark.js';
import { agreeAfterPowerFailure } from '../../../src/store/replicas/power-failure-recovery.js';

const ABC = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });

/** A replica's data on disk. Each entry contains its term and index. */
interface Disk {
  readonly term: number;
  /** From entry `first` on (default 1), so many of each term. */
  readonly first?: number;
  readonly runs?: readonly TermCount[];
  /** Behind it the entries are written again. */
  readonly snapshot?: number;
  /** The file of a large one: `missing` after its record was written. */
  readonly file?: 'there' | 'missing';
}

function write(directory: string, { term, first = 1, runs = [], snapshot, file }: Disk): void {
  const log = openDiskLog({ directory, fsync: 'never' });
  let token = 0;
  log.append(hardStateRecord(term, 'a'), ++token);
  const cache = new LogCache();
  cache.reset(first - 1);
  const terms = runs.flatMap(([of, count]) => new Array<number>(count).fill(of));
  const commands = terms.map((of, at) => Buffer.from(`${of}:${first + at}`));
  const packed = packCommands(commands);
  if (terms.length > 0) {
    cache.append(first, terms.length, packed);
    log.append([entriesHeader(first, runs), packed], ++token);
  }
  if (snapshot !== undefined) {
    const before = logAfter({ index: 0, term: 0, configuration: ABC });
    const sizeBytes = packed.byteLength;
    const metadata = appendTo(before, { first, runs, configurations: [], sizeBytes });
    const covered = { index: snapshot, term: termAt(metadata, snapshot) ?? 0, configuration: ABC };
    let bytes: SnapshotBytes = Buffer.from(`state ${snapshot}`);
    if (file !== undefined) {
      const files = openDiskSnapshots(directory);
      const writer = files.create();
      writer.append(bytes);
      bytes = writer.finish();
      if (file === 'missing') bytes = { ...bytes, file: '00000007.snapshot' };
    }
    const effect = {
      type: 'persistSnapshot',
      snapshot: covered,
      bytes,
      isReset: false,
      log: compactTo(metadata, covered),
      writesTail: true,
      heldUpTo: metadata.lastIndex,
      currentTerm: term,
      votedFor: null,
      firstToken: ++token,
      token: token + 1000,
    } as const;
    const storage = {
      write: (record: Uint8Array | readonly Uint8Array[], at: number) =>
        void log.append(record, at),
      forget: () => {},
    };
    writeSnapshot(effect, bytes, cache, storage);
  }
  log.close();
  // As if it had been killed before it could be closed.
  syncMarkOf(directory).write(false);
}

/** The log as its replica will read it: term, snapshot, entries. */
function read(directory: string): string {
  const log = openDiskLog({ directory });
  const cache = new LogCache();
  const snapshots = new SnapshotStore({ files: openDiskSnapshots(directory) });
  const { currentTerm } = recover(log.records(), ABC, cache, snapshots);
  log.close();
  const { latest } = snapshots;
  const state = latest === undefined ? 'none' : Buffer.from(wholeOf(latest)).toString();
  const entries: string[] = [];
  cache.forEach(cache.firstIndex, cache.lastIndex, (_, entry) => {
    entries.push(Buffer.from(entry.subarray(1)).toString());
  });
  return `term ${currentTerm}, ${state}, ${entries.join(' ')}`;
}

const CASES: readonly {
  readonly what: string;
  readonly disks: readonly [Disk, Disk, Disk];
  /** The expected state of all three replicas. */
  readonly wanted: string;
  readonly lines?: number;
}[] = [
  {
    what: 'logs of different lengths',
    disks: [
      {
        term: 2,
        runs: [
          [1, 2],
          [2, 3],
        ],
      },
      {
        term: 2,
        runs: [
          [1, 2],
          [2, 1],
        ],
      },
      { term: 3, runs: [[1, 1]] },
    ],
    wanted: 'term 3, none, 1:1 1:2 2:3 2:4 2:5',
  },
  {
    what: 'entries that the last leader had replaced',
    disks: [
      { term: 1, runs: [[1, 6]] },
      {
        term: 2,
        runs: [
          [1, 2],
          [2, 2],
        ],
      },
      { term: 0 },
    ],
    wanted: 'term 2, none, 1:1 1:2 2:3 2:4',
  },
  {
    what: 'what the others lack is in a snapshot only',
    disks: [
      { term: 1, runs: [[1, 2]] },
      { term: 0 },
      {
        term: 2,
        runs: [
          [1, 4],
          [2, 2],
        ],
        snapshot: 5,
      },
    ],
    wanted: 'term 2, state 5, 2:6',
  },
  {
    what: 'a large snapshot',
    disks: [
      { term: 4 },
      {
        term: 2,
        runs: [
          [1, 4],
          [2, 2],
        ],
        snapshot: 6,
        file: 'there',
      },
      { term: 1, runs: [[1, 3]] },
    ],
    wanted: 'term 4, state 6, ',
  },
  {
    what: 'a snapshot without its file, and a log without its beginning',
    disks: [
      {
        term: 2,
        runs: [
          [1, 4],
          [2, 2],
        ],
        snapshot: 6,
        file: 'missing',
      },
      { term: 2, first: 5, runs: [[2, 2]] },
      { term: 1, runs: [[1, 3]] },
    ],
    wanted: 'term 1, none, 1:1 1:2 1:3',
  },
  {
    what: 'nothing of use on any disk',
    disks: [
      {
        term: 2,
        runs: [
          [1, 4],
          [2, 2],
        ],
        snapshot: 6,
        file: 'missing',
      },
      { term: 2, first: 5, runs: [[2, 2]] },
      { term: 1, first: 3, runs: [[1, 3]] },
    ],
    wanted: 'term 0, none, ',
    lines: 3,
  },
];

test('raft: after a power failure all replicas recover from the most complete disk', async (t) => {
  for (const [at, { what, disks, wanted, lines = 0 }] of CASES.entries()) {
    const data = await DataDirectory.open(join(t.testdir(), String(at)));
    const nodes = ['a', 'b', 'c'];
    const directories = nodes.map((node) => data.actorDirectory(node));
    for (const [index, disk] of disks.entries()) write(directories[index] as string, disk);
    const told: string[] = [];
    const warn = (_: string, message: string) => told.push(message);
    const group = { dataDir: data.path, nodes, fsync: true, warn };
    agreeAfterPowerFailure(group);
    t.same(directories.map(read), [wanted, wanted, wanted], what);
    t.equal(told.length, lines, `${what}: ${told.join('; ')}`);
    const aside = directories.filter((it) => existsSync(`${it}.lost`));
    t.equal(aside.length, lines, 'data that no replica can replace is kept');
    data.close();
  }
});
