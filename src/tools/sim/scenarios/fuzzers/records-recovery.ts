/** Checks the state that a node recovers from a set of records, for the `records` fuzzer. */

import { concatenate } from '../../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import { LogCache } from '../../../../../actors/log-cache.js';
import { packCommands } from '../../../../../actors/raft/entries.js';
import { headerOf } from '../../../../../actors/raft/framing.js';
import { type RaftPorts, raftActor } from '../../../../../actors/raft/raft-actor.js';
import { entriesHeader, entriesIn, recover } from '../../../../../actors/raft/records.js';
import { SnapshotStore } from '../../../../../actors/raft/snapshot-store.js';
import type { LogMetadata } from '../../../../../machines/raft/log-metadata.js';
import { DEFAULT_OPTIONS } from '../../../../../machines/raft/state.js';
import type { Ground } from '../fuzzer.js';
import { MEMBERS } from '../raft/fuzzers/node-peers.js';
import { bytesOf, termOf } from '../raft/steps/step.js';
import { Files } from './snapshots.js';

/** So many bytes take a microsecond to execute, about. */
const BYTES_PER_MICRO = 50;

/** What the last life had. `sizes`: of its commands, by index. */
interface Had {
  readonly log: LogMetadata;
  readonly sizes: readonly number[];
  readonly snapshotBytes: number | undefined;
}

/** All members begin together: each campaigns by its place, later if it has much to execute. */
export function checkLife(
  ground: Ground,
  records: readonly Uint8Array[],
  written: Files,
  had: Had,
): void {
  const files = new Files();
  for (const [name, bytes] of written.whole) files.whole.set(name, bytes);
  const [log, snapshots] = [new LogCache(), new SnapshotStore({ files })];
  const name = ground.oneOf('a', 'b', 'c', 'd');
  const electionMinMicros = ground.oneOf(40, 4000);
  const options = { ...DEFAULT_OPTIONS, electionMinMicros };
  const input = { options, configuration: MEMBERS, beginTogether: true };
  const boot = { name, incarnation: 1, input, records, now: 0, draw: () => 0 };
  const service = { apply: () => {}, restore: () => {} };
  const life = raftActor.boot(boot, { log, snapshots, service } as unknown as RaftPorts);
  const { snapshot, lastIndex } = had.log;
  const first = snapshot.index + 1;
  const found: unknown[] = [];
  log.forEach(first, lastIndex, (at, { length }) => found.push([termOf(life.log, at), length - 1]));
  const wanted = had.sizes
    .slice(first, lastIndex + 1)
    .map((size, at) => [termOf(had.log, first + at), size]);
  ground.same(
    [life.log.snapshot, life.log.lastIndex, log.firstIndex, found],
    [snapshot, lastIndex, first, wanted],
    'the log of a new life',
  );
  ground.same(snapshots.latest?.source.sizeBytes, had.snapshotBytes, 'the size of its snapshot');
  ground.same([...files.whole.keys()], [snapshots.latest?.file ?? []].flat(), 'what files stay');
  const place = MEMBERS.voters.indexOf(name);
  const replay = bytesOf(life.log, first, lastIndex) / BYTES_PER_MICRO;
  const micros = Math.min((place / 4) * electionMinMicros + replay, electionMinMicros);
  const isRight = Math.abs((life.firstMicros ?? Number.NaN) - micros) <= 1;
  ground.expect(place < 0 ? life.firstMicros === undefined : isRight, 'it campaigns in its turn');
}

/** Entries that have left the memory are read from the records that the disk still has. */
export function checkArchive(ground: Ground, records: readonly Uint8Array[]): void {
  const archive = entriesIn({
    position: records.length,
    has: (position) => position > 0,
    read: (from, to) => records.slice(from, to),
  });
  ground.same([archive?.has(0), archive?.has(1)], [false, true], 'what the disk still has');
}

/** No life begins with records that no life has written so. */
export function checkDamage(ground: Ground): void {
  const entry = concatenate([entriesHeader(5, [[1, 1]]), packCommands([Uint8Array.of(1)])]);
  const marker = (kind: number, sizeBytes: number): Uint8Array => {
    return headerOf([kind, 4, 1, [['a'], [], [], []], sizeBytes, false, 1, null]);
  };
  const [what, record] = ground.oneOf(
    ['a log without its beginning', entry],
    ['a snapshot without its pieces', marker(3, 1)],
    ['a record of an unknown kind', marker(9, 0)],
  );
  const attempt = () => recover([record], MEMBERS, new LogCache(), new SnapshotStore());
  ground.refuses(MalformedMessage, attempt, what);
}
