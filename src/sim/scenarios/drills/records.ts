/**
 * What a node writes of entries and snapshots of megabytes, which no cluster's run could afford.
 * Records are full and of bounded size, and a life that begins with them has what the last one had.
 */
import { LogCache } from '../../../../actors/log-cache.js';
import type { StoragePort } from '../../../../actors/ports.js';
import { packCommands } from '../../../../actors/raft/entries.js';
import { type RaftPorts, raftActor } from '../../../../actors/raft/raft-actor.js';
import { recover } from '../../../../actors/raft/records.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { appendTo, compactTo, logAfter } from '../../../../machines/raft/log-metadata.js';
import { payloadCopy } from '../../../router/payload.js';
import { checkRecords, type WrittenRecord } from '../raft/shell/records.js';
import { Broken, type Drill, type Ground, type Move } from './drill.js';
import { MEMBERS } from './node-peers.js';

const RECORD_BYTES = 1 << 20;
const TOKENS = 100;
const TERM = 1;

export class RecordsDrill implements Drill {
  readonly #ground: Ground;
  readonly #ports: RaftPorts;
  readonly #records: WrittenRecord[] = [];
  /** Most rounds have none, and cost nothing. */
  readonly #isLarge: boolean;
  #log = logAfter({ index: 0, term: 0, configuration: MEMBERS });
  /** The bytes of each command, by index. */
  readonly #sizes = [0];
  #snapshotBytes: number | undefined;
  #token = 0;

  readonly moves: readonly Move[] = [
    [3, () => this.#append()],
    [2, () => this.#takeSnapshot()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#isLarge = ground.oneIn(4);
    const write: StoragePort['write'] = (record, token) => {
      ground.expect(token > this.#token, 'tokens go up');
      this.#token = token;
      this.#records.push(record);
    };
    const ports = { log: new LogCache(), snapshots: new SnapshotStore(), storage: { write } };
    this.#ports = ports as RaftPorts;
  }

  finish(): void {
    const [log, snapshots] = [new LogCache(), new SnapshotStore()];
    const found = recover(this.#records.map(payloadCopy), MEMBERS, log, snapshots).log;
    const { snapshot, lastIndex } = this.#log;
    const sizes: number[] = [];
    log.forEach(snapshot.index + 1, lastIndex, (_, entry) => sizes.push(entry.length - 1));
    this.#ground.same(
      [found.snapshot, found.lastIndex, sizes, snapshots.latest?.source.sizeBytes],
      [snapshot, lastIndex, this.#sizes.slice(snapshot.index + 1), this.#snapshotBytes],
      'what a new life has',
    );
  }

  /** Sizes that fill a record alone or in twos, or nearly. An entry has a byte more: its kind. */
  #someBytes(): Uint8Array {
    const ground = this.#ground;
    const large = ground.near(RECORD_BYTES / 2 - 1, RECORD_BYTES / 2 - 1, RECORD_BYTES);
    return new Uint8Array(this.#isLarge && !ground.oneIn(4) ? large : ground.oneOf(1, 30));
  }

  #append(): void {
    const commands = Array.from({ length: this.#ground.oneOf(1, 2) }, () => this.#someBytes());
    const first = this.#log.lastIndex + 1;
    const runs = [[TERM, commands.length]] as const;
    const entries = packCommands(commands);
    const written = { first, runs, skip: 0, entries, token: this.#token + 1 };
    raftActor.perform.persistEntries({ type: 'persistEntries', ...written }, this.#ports);
    this.#log = appendTo(this.#log, { first, runs, configurations: [], sizeBytes: entries.length });
    this.#sizes.push(...commands.map(({ length }) => length));
  }

  #takeSnapshot(): void {
    const index = this.#log.snapshot.index + 1;
    if (index > this.#log.lastIndex) return;
    const snapshot = { index, term: TERM, configuration: MEMBERS };
    const log = compactTo(this.#log, snapshot);
    const bytes = this.#someBytes();
    const tokens = { firstToken: this.#token + 1, token: this.#token + TOKENS };
    const how = { isReset: false, writesTail: !this.#ground.oneIn(4) };
    const state = { snapshot, bytes, log, currentTerm: TERM, votedFor: null };
    const from = this.#records.length;
    const effect = { type: 'persistSnapshot', ...state, ...how, ...tokens } as const;
    raftActor.perform.persistSnapshot(effect, this.#ports);
    this.#log = log;
    this.#snapshotBytes = bytes.length;
    this.#ground.same(this.#token, tokens.token, 'the token of the last record');
    const wrong = checkRecords(this.#records.slice(from), bytes.length);
    if (wrong !== undefined) throw new Broken(wrong);
  }
}
