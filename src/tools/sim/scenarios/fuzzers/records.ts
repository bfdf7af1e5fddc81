/**
 * Fuzzes a node's log records and recovery. It restarts from any subset that a crash or compaction
 * can leave, and uses entries and snapshots of megabytes, which would be too slow in a cluster run.
 * Records must be full but bounded in size, and recovery must restore the previous state.
 */
import { LogCache } from '../../../../../actors/log-cache.js';
import type { StoragePort } from '../../../../../actors/ports.js';
import { packCommands } from '../../../../../actors/raft/entries.js';
import { type RaftPorts, raftActor } from '../../../../../actors/raft/raft-actor.js';
import { SnapshotStore } from '../../../../../actors/raft/snapshot-store.js';
import {
  appendTo,
  compactTo,
  type LogMetadata,
  logAfter,
} from '../../../../../machines/raft/log-metadata.js';
import type { SnapshotBytes } from '../../../../../machines/raft/messages.js';
import { payloadCopy } from '../../../../runtime/router/payload.js';
import { Broken, type Fuzzer, type Ground, type Move } from '../fuzzer.js';
import { MEMBERS } from '../raft/fuzzers/node-peers.js';
import { checkRecords, type WrittenRecord } from '../raft/shell/records.js';
import { termOf } from '../raft/steps/step.js';
import { checkArchive, checkDamage, checkLife } from './records-recovery.js';
import { Files } from './snapshots.js';

const RECORD_BYTES = 1 << 20;
const TOKENS = 100;
/** Its marker has a header of more than 255 bytes. */
const LONG_NAMED = { ...MEMBERS, learners: ['l'.repeat(300)] };

export class RecordsFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #ports: RaftPorts;
  readonly #files = new Files();
  /** The records of each write; a disk lets go of whole writes. */
  readonly #writes: WrittenRecord[][] = [];
  /** The writes before this one may go. */
  #needed = 0;
  /** Most rounds have none, and cost nothing. */
  #largeCount: number;
  #log = logAfter({ index: 0, term: 0, configuration: MEMBERS });
  /** By index: the bytes of each command, and the write that has it, if this life knows. */
  readonly #sizes = [0];
  #places: (number | undefined)[] = [];
  #snapshotBytes: number | undefined;
  #token = 0;
  #term = 1;

  readonly moves: readonly Move[] = [
    [6, () => this.#append()],
    [3, () => this.#takeSnapshot()],
    [1, () => this.#install()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#largeCount = ground.oneIn(4) ? 6 : 0;
    const write: StoragePort['write'] = (record, token) => {
      ground.expect(token > this.#token, 'tokens go up');
      this.#token = token;
      this.#writes.at(-1)?.push(record);
    };
    const snapshots = new SnapshotStore({ files: this.#files });
    this.#ports = { log: new LogCache(), snapshots, storage: { write } } as RaftPorts;
  }

  check(): void {
    if (this.#ground.oneIn(3)) this.#beginLife();
  }

  finish(): void {
    const records = this.#beginLife();
    checkArchive(this.#ground, records);
    checkDamage(this.#ground);
  }

  #beginLife(): readonly Uint8Array[] {
    const kept = this.#writes.slice(this.#ground.random.uniform(0, this.#needed));
    const records = kept.flat().map(payloadCopy);
    const [log, sizes, snapshotBytes] = [this.#log, this.#sizes, this.#snapshotBytes];
    checkLife(this.#ground, records, this.#files, { log, sizes, snapshotBytes });
    return records;
  }

  /** Sizes that fill a record alone or in twos, or nearly. An entry has a byte more: its kind. */
  #someBytes(): Uint8Array {
    const ground = this.#ground;
    if (this.#largeCount === 0 || ground.oneIn(4)) return new Uint8Array(ground.oneOf(1, 300));
    this.#largeCount--;
    return new Uint8Array(ground.near(RECORD_BYTES / 2 - 1, RECORD_BYTES / 2 - 1, RECORD_BYTES));
  }

  /** Now and then in the place of what an earlier leader has left. */
  #append(): void {
    const ground = this.#ground;
    const commands = Array.from({ length: ground.oneOf(1, 2) }, () => this.#someBytes());
    const { snapshot, lastIndex } = this.#log;
    const before = ground.oneIn(4) ? ground.random.uniform(snapshot.index, lastIndex) : lastIndex;
    if (before < lastIndex) this.#term++;
    const first = before + 1;
    const runs = [[this.#term, commands.length]] as const;
    const entries = packCommands(commands);
    const written = { first, runs, skip: 0, entries, token: this.#token + 1 };
    const place = this.#writes.push([]) - 1;
    raftActor.perform.persistEntries({ type: 'persistEntries', ...written }, this.#ports);
    this.#log = appendTo(this.#log, { first, runs, configurations: [], sizeBytes: entries.length });
    for (const [at, { length }] of commands.entries()) {
      this.#sizes[first + at] = length;
      this.#places[first + at] = place;
    }
  }

  #takeSnapshot(): void {
    const ground = this.#ground;
    const index = this.#log.snapshot.index + ground.oneOf(1, 1, 3);
    const term = termOf(this.#log, index);
    if (term === undefined) return;
    const snapshot = { index, term, configuration: ground.oneOf(MEMBERS, LONG_NAMED) };
    const log = compactTo(this.#log, snapshot, index - ground.oneOf(0, 1));
    const place = index < log.lastIndex && ground.oneIn(2) ? this.#places[index + 1] : undefined;
    const needed = this.#needed;
    const [records, tail] = this.#write(log, false, place);
    if (tail === 0 || !ground.oneIn(6)) return;
    // A crash has kept the marker, and not the tail behind it.
    records.length -= tail;
    this.#places = [];
    this.#needed = needed;
  }

  /** A leader's, with which its log does not agree. */
  #install(): void {
    const { snapshot, lastIndex } = this.#log;
    const index = this.#ground.random.uniform(snapshot.index + 1, lastIndex + 2);
    this.#write(logAfter({ index, term: ++this.#term, configuration: MEMBERS }), true, undefined);
  }

  /** `place`: of the tail, if that stays. Returns the records, and how many hold the tail. */
  #write(log: LogMetadata, isReset: boolean, place: number | undefined) {
    const ground = this.#ground;
    const { snapshot, lastIndex, firstIndex } = log;
    const bytes = this.#someSnapshot();
    const records: WrittenRecord[] = [];
    const at = this.#writes.push(records) - 1;
    const tokens = { firstToken: this.#token + 1, token: this.#token + TOKENS };
    const writesTail = place === undefined;
    const state = { snapshot, bytes, log, currentTerm: this.#term, votedFor: null };
    const effect = { type: 'persistSnapshot', ...state, isReset, writesTail, ...tokens } as const;
    raftActor.perform.persistSnapshot(effect, this.#ports);
    ground.same(this.#token, tokens.token, 'the token of the last record');
    ground.same(this.#ports.log.firstIndex, firstIndex, 'the first entry in memory');
    const wrong = checkRecords(records, bytes instanceof Uint8Array ? bytes.length : 0);
    if (wrong !== undefined) throw new Broken(wrong);
    // Only the marker has no payload.
    const marker = records.findIndex((it) => it instanceof Uint8Array);
    const tail = records.length - 1 - marker;
    ground.same(tail > 0, writesTail && lastIndex > snapshot.index, 'that it writes the tail');
    // A crash has kept the first piece of an earlier attempt.
    if (marker > 0 && ground.oneIn(4)) records.unshift(records[0] as WrittenRecord);
    if (writesTail) this.#places = new Array<number>(lastIndex + 1).fill(at);
    this.#needed = place ?? at;
    this.#log = log;
    return [records, tail] as const;
  }

  #someSnapshot(): SnapshotBytes {
    const bytes = this.#ground.oneIn(6) ? new Uint8Array(0) : this.#someBytes();
    this.#snapshotBytes = bytes.length;
    if (!this.#ground.oneIn(3)) return bytes;
    const writer = this.#files.create();
    writer.append(bytes);
    return writer.finish();
  }
}
