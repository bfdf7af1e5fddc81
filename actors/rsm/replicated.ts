/**
 * The replicated state: log time, the session table and the state machine. It changes only by
 * applying log entries in order. A snapshot contains all three at one index.
 */

import { ByteReader, ByteWriter, concatenate } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { UnitReader } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/backlog.js';
import { closing } from './closing.js';
import { afterReading, type LogTime, type WallRelation } from './log-time.js';
import { type Session, Sessions } from './sessions.js';
import type { Shortage } from './shortage.js';
import type { ApplyContext, StateMachine, Whole } from './state-machine.js';
import {
  type CommandResult,
  type EntryVisitor,
  encodeRefused,
  encodeResults,
  encodeSession,
  REPLY_BYTES_FULL,
  readEntry,
} from './wire.js';

/** The maximum number of commands in flight in one session. */
export const SESSION_WINDOW = 65_536;

/** Version 1 has the log's time, version 2 adds the offset, and version 3 adds the lag. */
const SNAPSHOT_VERSION = 1;
const SNAPSHOT_VERSION_OFFSET = 2;
const SNAPSHOT_VERSION_LAG = 3;
/** Precedes a snapshot that comes from a backup. A version floor and the snapshot follow. */
const RESTORED = 4;

/** The bytes before a snapshot from a backup; see `StateMachine.raiseVersions`. */
export function restoredHead(versionFloor: number): Uint8Array {
  return new ByteWriter().u8(RESTORED).number(versionFloor).finish();
}

/** The bytes before the state machine's own, in a snapshot that has this time and no sessions. */
export function snapshotHeadAt(unixMicros: number, lagMicros: number): Uint8Array {
  const head = new ByteWriter().u8(SNAPSHOT_VERSION_LAG).number(unixMicros).number(0);
  new Sessions(0).write(head.number(lagMicros));
  return head.finish();
}

export class Replicated implements LogTime {
  readonly machine: StateMachine;
  readonly #sessions: Sessions;
  #timeMicros = 0;
  #offsetMicros = 0;
  #lagMicros: number | undefined;
  #lastApplied = 0;
  /** The number of commands that this incarnation has seen. It is not replicated state. */
  #commandCount = 0;
  #isConsistent = true;
  readonly #batch: BatchExecutor;

  constructor(machine: StateMachine, sessions: Sessions) {
    this.machine = machine;
    this.#sessions = sessions;
    this.#batch = new BatchExecutor(this, sessions);
  }

  /** Log time; see `ApplyContext.timeMicros`. */
  get timeMicros(): number {
    return this.#timeMicros;
  }

  get offsetMicros(): number {
    return this.#offsetMicros;
  }

  /** See `WallRelation`. Undefined in a shard, and in a log of data format 1. */
  get lagMicros(): number | undefined {
    return this.#lagMicros;
  }

  get lastApplied(): number {
    return this.#lastApplied;
  }

  /**
   * False during an entry or a restore, and after an exception has interrupted one.
   * @internal
   */
  get isConsistent(): boolean {
    return this.#isConsistent;
  }

  get commandCount(): number {
    return this.#commandCount;
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  /**
   * Applies an entry. A null entry is internal to Raft. If `isAsking` is true, returns the encoded
   * reply to the batch; otherwise returns undefined.
   *
   * A shard passes `timeMicros` to override the timestamp of an entry that is nested in its group's
   * log. `whole` is passed on to the state machine.
   */
  apply(
    index: number,
    entry: Uint8Array | null,
    isAsking: boolean,
    timeMicros?: number,
    whole?: Whole,
  ): Uint8Array | undefined {
    this.#lastApplied = index;
    if (entry === null) {
      this.machine.leaderChanged?.();
      return undefined;
    }
    this.#batch.whole = whole;
    this.#isConsistent = false;
    const reply = this.#batch.run(index, entry, isAsking, timeMicros);
    this.#isConsistent = true;
    return reply;
  }

  /** Counts a command, which may be a duplicate. */
  counted(): void {
    this.#commandCount++;
  }

  /** Advances log time and expires sessions. An earlier timestamp leaves the time unchanged. */
  advanceTo(timeMicros: number): number {
    if (timeMicros > this.#timeMicros) this.#timeMicros = timeMicros;
    this.#sessions.expire(this.#timeMicros);
    return this.#timeMicros;
  }

  /** See `afterReading`. */
  readClock(unixMicros: number, awayMicrosMax: number): void {
    const after = afterReading(this, unixMicros, awayMicrosMax);
    this.advanceTo(after.timeMicros);
    this.shift(after.offsetMicros - this.#offsetMicros);
  }

  relate({ offsetMicros, lagMicros }: WallRelation): void {
    this.#lagMicros = lagMicros;
    this.shift(offsetMicros - this.#offsetMicros);
  }

  /** Changes the offset after a step in Unix time. Log time is not affected. */
  shift(byMicros: number): void {
    if (byMicros === 0) return;
    this.#offsetMicros += byMicros;
    this.machine.clockSet?.(byMicros);
  }

  /** Snapshots the current state. The result is in chunks if the state machine's snapshot is. */
  snapshot(): Uint8Array | Iterable<Uint8Array> {
    return this.#withHead(this.#sessions, this.machine.snapshot());
  }

  snapshotForBackup(): Uint8Array | Iterable<Uint8Array> {
    const state = this.machine.snapshotForBackup?.() ?? this.machine.snapshot();
    return this.#withHead(this.#sessions.withoutReplies(), state);
  }

  #withHead(
    sessions: Sessions,
    state: Uint8Array | Iterable<Uint8Array>,
  ): Uint8Array | Iterable<Uint8Array> {
    const head = new ByteWriter();
    if (this.#lagMicros !== undefined) {
      head.u8(SNAPSHOT_VERSION_LAG).number(this.#timeMicros).number(this.#offsetMicros);
      head.number(this.#lagMicros);
    } else if (this.#offsetMicros !== 0) {
      head.u8(SNAPSHOT_VERSION_OFFSET).number(this.#timeMicros).number(this.#offsetMicros);
    } else head.u8(SNAPSHOT_VERSION).number(this.#timeMicros);
    sessions.write(head);
    if (state instanceof Uint8Array) return head.raw(state).finish();
    const rest = state[Symbol.iterator]();
    return closing(chunks(head.finish(), rest), () => rest.return?.());
  }

  restore(index: number, bytes: Uint8Array): void {
    this.#isConsistent = false;
    const reader = new ByteReader(bytes);
    const versionFloor = this.#readHead(reader);
    this.machine.restore(reader.rest());
    this.#endRestore(index, versionFloor);
  }

  /** Restores a snapshot in pieces. The state is inconsistent until `end` is called. */
  beginRestore(index: number): RestoreSink {
    this.#isConsistent = false;
    const state = this.machine.beginRestore?.() ?? bufferedRestore(this.machine);
    const head = new UnitReader();
    let isHeadRead = false;
    let versionFloor: number | undefined;
    const take = (bytes: Uint8Array): void => {
      if (isHeadRead) {
        state.take(bytes);
        return;
      }
      head.take(bytes, (reader) => {
        versionFloor = this.#readHead(reader);
        isHeadRead = true;
        return false;
      });
      if (isHeadRead) state.take(head.rest);
    };
    const end = (): void => {
      if (!isHeadRead) throw new MalformedMessage('the snapshot is truncated');
      state.end();
      this.#endRestore(index, versionFloor);
    };
    return { take, end };
  }

  #endRestore(index: number, versionFloor: number | undefined): void {
    this.#lastApplied = index;
    if (versionFloor !== undefined) this.machine.raiseVersions?.(versionFloor);
    this.#isConsistent = true;
  }

  /** Returns the version floor if the snapshot comes from a backup. */
  #readHead(reader: ByteReader): number | undefined {
    const first = reader.u8();
    const versionFloor = first === RESTORED ? reader.count() : undefined;
    const version = first === RESTORED ? reader.u8() : first;
    if (version < SNAPSHOT_VERSION || version > SNAPSHOT_VERSION_LAG) {
      throw new MalformedMessage(`unsupported snapshot version ${version}`);
    }
    this.#timeMicros = reader.count();
    this.#offsetMicros = version === SNAPSHOT_VERSION ? 0 : reader.number();
    this.#lagMicros = version === SNAPSHOT_VERSION_LAG ? reader.number() : undefined;
    this.#sessions.read(reader);
    return versionFloor;
  }
}

/** Buffers the pieces for a state machine that cannot restore incrementally. */
function bufferedRestore(machine: StateMachine): RestoreSink {
  const pieces: Uint8Array[] = [];
  return {
    take: (bytes) => pieces.push(bytes),
    end: () => machine.restore(concatenate(pieces)),
  };
}

function* chunks(
  head: Uint8Array,
  state: Iterator<Uint8Array, unknown, Uint8Array | undefined>,
): Generator<Uint8Array, void, Uint8Array | undefined> {
  yield head;
  yield* { [Symbol.iterator]: () => state };
}

/** Executes the parts of an entry in order. One instance is reused for all entries. */
class BatchExecutor implements EntryVisitor {
  readonly #replicated: Replicated;
  readonly #sessions: Sessions;
  /** `ApplyContext.whole` for the next entry. */
  whole: Whole | undefined;
  #context: { -readonly [K in keyof ApplyContext]: ApplyContext[K] } = { index: 0, timeMicros: 0 };
  #session: Session | undefined;
  #isExpired = false;
  #hasCommands = false;
  #results: CommandResult[] = [];
  #resultBytes = 0;
  #isAsking = false;
  #outerMicros: number | undefined;

  constructor(replicated: Replicated, sessions: Sessions) {
    this.#replicated = replicated;
    this.#sessions = sessions;
  }

  run(
    index: number,
    entry: Uint8Array,
    isAsking: boolean,
    timeMicros: number | undefined,
  ): Uint8Array | undefined {
    this.#outerMicros = timeMicros;
    const { offsetMicros, lagMicros } = this.#replicated;
    const { whole } = this;
    this.#context =
      lagMicros === undefined
        ? { index, timeMicros: 0, offsetMicros, whole }
        : { index, timeMicros: 0, offsetMicros, whole, isNeverEarly: true };
    this.#session = undefined;
    this.#isExpired = false;
    this.#hasCommands = false;
    this.#results = [];
    this.#resultBytes = 0;
    this.#isAsking = isAsking;
    readEntry(entry, this);
    if (!this.#hasCommands) this.#replicated.machine.advance?.(this.#context);
    if (!isAsking) return undefined;
    return this.#isExpired ? encodeRefused('expired', null) : encodeResults(this.#results);
  }

  begin(timeMicros: number): void {
    this.#context.timeMicros = this.#replicated.advanceTo(this.#outerMicros ?? timeMicros);
  }

  clock(unixMicros: number, awayMicrosMax: number): void {
    if (this.#outerMicros !== undefined)
      throw new MalformedMessage('a clock entry is not allowed in a nested log');
    this.#replicated.readClock(unixMicros, awayMicrosMax);
    this.#context.timeMicros = this.#replicated.timeMicros;
    this.#context.offsetMicros = this.#replicated.offsetMicros;
  }

  wallRelation(relation: WallRelation): void {
    if (this.#outerMicros !== undefined)
      throw new MalformedMessage('a clock entry is not allowed in a nested log');
    this.#replicated.relate(relation);
    this.#context.offsetMicros = relation.offsetMicros;
    this.#context.isNeverEarly = true;
  }

  shortage(shortage: Shortage): void {
    this.#context.shortage = shortage;
  }

  open(random?: number): void {
    const session = this.#sessions.open(this.#context.timeMicros, random);
    if (this.#isAsking) this.#results.push(encodeSession(session));
  }

  batch(id: number, first: number): boolean {
    if (id === 0) return true;
    this.#session = this.#sessions.use(id, first, this.#context.timeMicros);
    this.#isExpired = this.#session === undefined;
    return !this.#isExpired;
  }

  command(sequence: number, command: Uint8Array): void {
    this.#hasCommands = true;
    this.#replicated.counted();
    const result = this.#execute(sequence, command);
    // The client treats an omitted result like a lost reply, and resends the command.
    if (!this.#isAsking || this.#resultBytes >= REPLY_BYTES_FULL()) return;
    this.#results.push(result);
    this.#resultBytes += result?.length ?? 0;
  }

  #execute(sequence: number, command: Uint8Array): CommandResult {
    const session = this.#session;
    const { machine } = this.#replicated;
    if (session === undefined) return machine.apply(command, this.#context);
    // Outside the window no reply is kept, so a duplicate cannot be detected. Do not execute it.
    if (sequence < session.first || sequence >= session.first + SESSION_WINDOW) return undefined;
    const known = this.#sessions.find(session, sequence);
    if (known !== undefined) return known;
    const result = machine.apply(command, this.#context);
    this.#sessions.keep(session, sequence, result);
    return result;
  }
}
