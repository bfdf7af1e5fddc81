/**
 * The shard controller as a state machine: the history of configurations, and how far each group
 * has followed it. Replicated like any other (`actors/rsm`), so that a change that is retried takes
 * effect once and a query tells the newest.
 */
import { type Change, changed, redistributed } from '../../machines/shards/changes.js';
import {
  emptyConfiguration,
  type GroupId,
  groupIn,
  SHARDS_MAX,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { StateMachine } from '../rsm/state-machine.js';
import {
  readConfiguration,
  readTexts,
  writeConfiguration,
  writeTexts,
} from './configuration-codec.js';
import {
  decodeControllerCommand,
  decodeControllerQuery,
  encodeChanged,
  encodeControllerError,
  encodeFound,
  encodePlacement,
  encodeProgress,
  encodeServers,
  NEWEST,
  type Placement,
} from './controller-commands.js';
import { LoadReports, type ShardRates, sorted } from './load-reports.js';

export interface ControllerOptions {
  /** How many shards there are, for ever. */
  readonly shards: number;
  /** So many configurations are kept at least; default 1024. */
  readonly historyMin?: number;
  /** Changes are refused while so many are not complete; default 1024. */
  readonly pendingMax?: number;
}

/** What an observer sees of the controller. */
export interface ShownController {
  readonly type: 'controller';
  readonly newest: ShardConfiguration;
  readonly complete: number;
}

const HISTORY_MIN = 1024;
const PENDING_MAX = 1024;
/** The first had no placement. */
const SNAPSHOT_VERSIONS = [1, 2];
const SNAPSHOT_VERSION = 2;
const AS_MADE: Placement = { number: 0, text: '' };

interface LoadReport {
  readonly gid: GroupId;
  readonly number: number;
  readonly rates: ShardRates;
}

/**
 * The policy of the history: the newest `historyMin` configurations are kept, and every one that a
 * group may still have to follow. What can pile up so is bounded by refusing changes (`busy`) while
 * `pendingMax` are not complete.
 */
export class ControllerMachine implements StateMachine {
  readonly #historyMin: number;
  readonly #pendingMax: number;
  /** Consecutive; the last is the newest. */
  #history: ShardConfiguration[];
  /** By group, for those that still take part. */
  readonly #settled = new Map<GroupId, number>();
  readonly #loads = new LoadReports();
  /** Groups that have left and changed their members since; others still take shards from them. */
  readonly #left = new Map<GroupId, readonly string[]>();
  #complete = 0;
  #placement = AS_MADE;

  constructor({ shards, historyMin, pendingMax }: ControllerOptions) {
    if (!Number.isInteger(shards) || shards < 1 || shards > SHARDS_MAX) {
      throw new RangeError(`there are 1 … ${SHARDS_MAX} shards, not ${shards}`);
    }
    this.#historyMin = Math.max(1, historyMin ?? HISTORY_MIN);
    this.#pendingMax = pendingMax ?? PENDING_MAX;
    this.#history = [emptyConfiguration(shards)];
  }

  get newest(): ShardConfiguration {
    return this.#history.at(-1) as ShardConfiguration;
  }

  /** All up to this one are true, as far as the groups have said. */
  get complete(): number {
    return this.#complete;
  }

  get oldest(): number {
    return (this.#history[0] as ShardConfiguration).number;
  }

  /** That configuration, while it is kept. */
  at(number: number): ShardConfiguration | undefined {
    return this.#history[number - this.oldest];
  }

  show(): ShownController {
    return { type: 'controller', newest: this.newest, complete: this.complete };
  }

  apply(bytes: Uint8Array): Uint8Array {
    try {
      const command = decodeControllerCommand(bytes);
      if (command.type === 'change') return this.#change(command.change);
      if (command.type === 'load') return this.#relieve(command);
      if (command.type === 'place') return this.#place(command.placement);
      return this.#settle(command.gid, command.number);
    } catch (error) {
      if (error instanceof MalformedMessage) return encodeControllerError('invalid', error.message);
      throw error;
    }
  }

  read(bytes: Uint8Array): Uint8Array {
    try {
      const query = decodeControllerQuery(bytes);
      if (query.type === 'servers') return this.#serversOf(query.gid);
      if (query.type === 'placement') return this.#placementAfter(query.number);
      return query.type === 'progress' ? this.#progress() : this.#query(query.number);
    } catch (error) {
      if (error instanceof MalformedMessage) return encodeControllerError('invalid', error.message);
      throw error;
    }
  }

  snapshot(): Uint8Array {
    const writer = new ByteWriter(4096).u8(SNAPSHOT_VERSION).number(this.#complete);
    writer.u32(this.#settled.size);
    for (const [gid, number] of sorted(this.#settled)) writer.u32(gid).number(number);
    this.#loads.write(writer);
    writer.u32(this.#left.size);
    for (const [gid, servers] of sorted(this.#left)) writeTexts(writer.u32(gid), servers);
    writer.u32(this.#history.length);
    for (const configuration of this.#history) writeConfiguration(writer, configuration);
    writer.number(this.#placement.number).text(this.#placement.text);
    return writer.finish();
  }

  restore(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    const version = reader.u8();
    if (!SNAPSHOT_VERSIONS.includes(version)) {
      throw new MalformedMessage(`a snapshot of version ${version}`);
    }
    this.#complete = reader.count();
    this.#settled.clear();
    for (let left = reader.u32(); left > 0; left--) this.#settled.set(reader.u32(), reader.count());
    this.#loads.read(reader);
    this.#left.clear();
    for (let left = reader.u32(); left > 0; left--) this.#left.set(reader.u32(), readTexts(reader));
    this.#history = [];
    for (let left = reader.u32(); left > 0; left--) this.#history.push(readConfiguration(reader));
    this.#placement = version === 1 ? AS_MADE : { number: reader.count(), text: reader.text() };
  }

  /** A seam for the simulator: what a change makes of the newest configuration. */
  protected next(...args: Parameters<typeof changed>): ReturnType<typeof changed> {
    return changed(...args);
  }

  #change(change: Parameters<typeof changed>[1]): Uint8Array {
    const { newest } = this;
    const result = this.next(newest, change);
    if (!result.ok) {
      const hasLeft = change.type === 'readdress' && this.#readdressLeft(change);
      if (hasLeft) return encodeChanged(newest.number, false);
      return encodeControllerError(result.error, result.detail);
    }
    const { configuration } = result;
    const isNew = configuration.number !== newest.number;
    if (isNew && newest.number - this.#complete >= this.#pendingMax) {
      const waiting = `configuration ${this.#complete + 1} is not complete`;
      return encodeControllerError('busy', waiting);
    }
    if (isNew) this.#history.push(configuration);
    this.#advance();
    return encodeChanged(configuration.number, isNew);
  }

  /** A group that is in no configuration any more may still have shards to hand over. */
  #readdressLeft(change: Extract<Change, { type: 'readdress' }>): boolean {
    const { gid } = change;
    const latest = this.#history.findLast((it) => groupIn(it, gid) !== undefined);
    if (latest === undefined || latest.number < this.#complete) return false;
    const result = changed(latest, change);
    if (result.ok) this.#left.set(gid, change.servers);
    return result.ok;
  }

  /** Not while shards are on their way: what is measured then says little. */
  #relieve({ gid, number, rates }: LoadReport): Uint8Array {
    const { newest } = this;
    if (number !== newest.number || number !== this.#complete) return encodeChanged(number, false);
    const owners = this.#loads.take(newest, gid, rates);
    const result = owners && redistributed(newest, owners);
    if (result?.ok === true) this.#history.push(result.configuration);
    this.#advance();
    return encodeChanged(this.newest.number, result?.ok === true);
  }

  /** Two that were made of the same one would each undo what the other has done. */
  #place(placement: Placement): Uint8Array {
    const { number } = this.#placement;
    if (placement.number !== number + 1) {
      return encodeControllerError('superseded', `the newest placement is ${number}`);
    }
    this.#placement = placement;
    return encodeChanged(placement.number, true);
  }

  #placementAfter(number: number): Uint8Array {
    const isNewer = this.#placement.number > number;
    return encodePlacement(isNewer ? this.#placement : { ...this.#placement, text: '' });
  }

  #settle(gid: GroupId, number: number): Uint8Array {
    // What a stranger says is forgotten at once.
    if (number <= this.newest.number && number > (this.#settled.get(gid) ?? 0)) {
      this.#settled.set(gid, number);
      this.#advance();
    }
    return encodeChanged(this.#complete, false);
  }

  /** A configuration is complete when all that are in it, or were before it, have settled it. */
  #advance(): void {
    for (;;) {
      const before = this.at(this.#complete);
      const next = this.at(this.#complete + 1);
      if (before === undefined || next === undefined) break;
      const concerned = [...before.groups, ...next.groups];
      const isDone = concerned.every(({ gid }) => (this.#settled.get(gid) ?? 0) >= next.number);
      if (!isDone) break;
      this.#complete = next.number;
    }
    this.#forget();
  }

  #forget(): void {
    const needed = Math.min(this.#complete, this.newest.number - this.#historyMin + 1);
    this.#history.splice(0, Math.max(0, needed - this.oldest));
    for (const gid of this.#settled.keys()) {
      const takesPart = this.#history.some((it) => {
        return it.number >= this.#complete && it.groups.some((group) => group.gid === gid);
      });
      if (!takesPart) this.#settled.delete(gid);
    }
    for (const gid of this.#left.keys()) {
      const isBack = groupIn(this.newest, gid) !== undefined;
      if (isBack || this.#complete === this.newest.number) this.#left.delete(gid);
    }
  }

  #query(number: number): Uint8Array {
    const { newest, oldest } = this;
    if (number > newest.number) {
      const words = `the newest configuration is ${newest.number}`;
      return encodeControllerError('unknownNumber', words);
    }
    const configuration = number === NEWEST ? newest : this.at(number);
    if (configuration === undefined) {
      return encodeControllerError('forgotten', `the oldest configuration kept is ${oldest}`);
    }
    return encodeFound({ configuration, newest: newest.number, complete: this.#complete });
  }

  #serversOf(gid: GroupId): Uint8Array {
    const latest = this.#history.findLast((it) => groupIn(it, gid) !== undefined);
    const last = latest && groupIn(latest, gid);
    return encodeServers(this.#left.get(gid) ?? last?.servers ?? []);
  }

  #progress(): Uint8Array {
    const { newest, oldest } = this;
    const settled = sorted(this.#settled);
    return encodeProgress({ newest: newest.number, complete: this.#complete, oldest, settled });
  }
}
