import { test } from 'tap';
import { Actor } from '../../../actors/actor.js';
import { concatenate } from '../../../actors/codec/bytes.js';
import { LogCache } from '../../../actors/log-cache.js';
import type { ActorPorts } from '../../../actors/ports.js';
import { packCommands } from '../../../actors/raft/entries.js';
import { type RaftPorts, type RaftSpawnInput, raftActor } from '../../../actors/raft/raft-actor.js';
import { recover } from '../../../actors/raft/records.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { appendHeader } from '../../../actors/raft/wire.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });

/** Snapshot files by name. */
function filesInMemory() {
  const names: string[] = [];
  let count = 0;
  return {
    names,
    create: () => {
      let sizeBytes = 0;
      return {
        get sizeBytes() {
          return sizeBytes;
        },
        append: (bytes: Uint8Array) => {
          sizeBytes += bytes.byteLength;
        },
        whenWritten: () => false,
        end: () => {},
        finish: () => {
          const file = `file ${++count}`;
          names.push(file);
          return { file, sizeBytes };
        },
        discard: () => {},
      };
    },
    open: ({ file, sizeBytes }: { readonly file: string; readonly sizeBytes: number }) => {
      if (!names.includes(file)) throw new Error(`there is no '${file}'`);
      return { sizeBytes, read: () => new Uint8Array(sizeBytes), close: () => {} };
    },
    keepOnly: (kept: readonly string[]) => {
      for (const name of names.splice(0)) if (kept.includes(name)) names.push(name);
    },
  };
}

test('raft: only the file of an outdated snapshot is removed', async (t) => {
  const files = filesInMemory();
  const store = new SnapshotStore({ files, recordBytesMax: 10 });
  const own = store.begin();
  own?.append(new Uint8Array(100));
  // While the service's own is written, the leader's newer one is installed.
  store.addPiece(0, new Uint8Array(200));
  const incoming = store.takePieces();
  store.put({ index: 20, term: 1, configuration }, incoming);
  store.forgetOlder();
  const late = own?.finish();
  t.same(files.names, ['file 1', 'file 2']);

  const stepper = createStepper(raftMachine);
  const [state] = stepper.initial({
    id: 'a',
    options: DEFAULT_OPTIONS,
    currentTerm: 1,
    votedFor: null,
    log: logAfter({ index: 20, term: 1, configuration }),
    now: 0,
    draw: 0,
  });
  const bytes = late ?? new Uint8Array();
  const [, effects] = stepper.step(state, { type: 'snapshotTaken', index: 10, bytes, now: 1 });
  t.same(effects, [{ type: 'discardSnapshot', bytes }], 'the machine has no use for it');
  store.discard(bytes);
  t.same(files.names, ['file 1']);
  store.discard(incoming);
  t.same(files.names, ['file 1'], 'the file that the log names is kept');
});

test('raft: snapshot files are kept until the machine has been notified of each one', (t) => {
  const files = filesInMemory();
  const store = new SnapshotStore({ files, recordBytesMax: 10 });
  const [first, second] = [1, 2].map(() => {
    const writer = store.begin();
    writer?.append(new Uint8Array(100));
    return writer?.finish() ?? new Uint8Array();
  }) as [Uint8Array, Uint8Array];
  store.put({ index: 10, term: 1, configuration }, first);
  store.forgetOlder();
  t.same(files.names, ['file 1', 'file 2'], 'a stalled node learns of the second snapshot later');
  store.put({ index: 20, term: 1, configuration }, second);
  store.forgetOlder();
  t.same(files.names, ['file 2']);
  t.end();
});

test('raft: the file of a snapshot stays until the log on disk names a later one', (t) => {
  const files = filesInMemory();
  const store = new SnapshotStore({ files, recordBytesMax: 10 });
  const take = (index: number): void => {
    const writer = store.begin();
    writer?.append(new Uint8Array(100));
    store.put({ index, term: 1, configuration }, writer?.finish() ?? new Uint8Array());
  };
  take(10);
  store.forgetOlder();
  store.pin('b', 10);
  take(20);
  take(30);
  // A crash now may leave a log whose last snapshot is any of the three.
  store.release('b');
  t.same(files.names, ['file 1', 'file 2', 'file 3']);
  store.forgetOlder(20);
  t.same(files.names, ['file 2', 'file 3'], 'the last is not on disk yet');
  store.put({ index: 40, term: 1, configuration }, new Uint8Array(1));
  store.forgetOlder(30);
  t.same(files.names, ['file 3'], 'nor is a small one that has no file');
  store.forgetOlder(40);
  t.same(files.names, []);
  t.end();
});

/** The follower `b`, whose disk says later what it has. */
function onSlowDisk(snapshots: SnapshotStore) {
  let records: { readonly token: number; readonly record: Uint8Array }[] = [];
  let written = 0;
  const ports: Omit<RaftPorts, 'timers'> = {
    router: { send: () => {} },
    storage: {
      write: (parts, token) => {
        records.push({ token, record: concatenate(parts instanceof Uint8Array ? [parts] : parts) });
      },
      forget: (before) => {
        records = records.filter(({ token }) => token >= before);
      },
    },
    logger: { log: () => {} },
    log: new LogCache(),
    snapshots,
    service: { apply: () => {}, restore: () => {} },
  };
  const actor = new Actor<typeof raftMachine, RaftPorts & ActorPorts, RaftSpawnInput>(raftActor, {
    ports,
    clock: { now: () => 1 },
    random: { uint32: () => 0 },
    commit: (upTo) => {
      written = upTo;
      return false;
    },
    wakeAt: () => {},
  });
  actor.start({
    name: 'b',
    incarnation: 1,
    input: { options: DEFAULT_OPTIONS, configuration },
    records: [],
  });
  return {
    actor,
    records: () => records,
    /** Receives a committed entry and takes a snapshot of it. Returns the last token. */
    take: (index: number): number => {
      const [prevIndex, prevTerm] = [index - 1, index === 1 ? 0 : 1];
      const place = { prevIndex, prevTerm, first: index, last: index, commitIndex: index };
      const rest = { to: 'b', term: 1, round: 1, runs: [[1, 1]] as const };
      const header = appendHeader({ type: 'replicate', ...place, ...rest });
      const payload = concatenate([header, packCommands([new Uint8Array(3)])]);
      const rpc = { rpc: 'none', correlation: 0, incarnation: 1 } as const;
      const envelope = { from: 'a', to: 'b', kind: 'raftAppend', ...rpc, payload } as const;
      actor.turn([{ type: 'message', envelope }]);
      const writer = snapshots.begin();
      writer?.append(new Uint8Array(100));
      const event = { type: 'snapshotTaken', index, bytes: writer?.finish() };
      actor.turn([{ type: 'completed', port: 'service', event }]);
      return written;
    },
  };
}

test('raft: old snapshots are removed even if snapshots outpace disk syncs', (t) => {
  const files = filesInMemory();
  const node = onSlowDisk(new SnapshotStore({ files, recordBytesMax: 10 }));
  let last = node.take(1);
  for (let index = 2; index <= 20; index++) {
    const durable = last;
    last = node.take(index);
    node.actor.durable(durable);
    t.same(files.names, [`file ${index - 1}`, `file ${index}`]);
    t.ok(node.records().length <= 4, `${node.records().length} records`);
    // Whichever unsynced records survive a crash, the snapshot file that they name must exist.
    const sure = node.records().filter(({ token }) => token <= durable).length;
    for (let kept = sure; kept <= node.records().length; kept++) {
      const left = node.records().slice(0, kept);
      const found = new SnapshotStore({ files: { ...files, keepOnly: () => {} } });
      recover(
        left.map(({ record }) => record),
        configuration,
        new LogCache(),
        found,
      );
      t.equal(found.latest?.metadata.index, kept === node.records().length ? index : index - 1);
    }
  }
  t.end();
});
