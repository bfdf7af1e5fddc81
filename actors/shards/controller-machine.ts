/**
 * The shard controller's state machine. It holds the history of shard configurations, how far each
 * group has followed that history, and the store's layout. It is replicated like any other state
 * machine (`actors/rsm`), so retried commands take effect once and queries are linearizable.
 *
 * It keeps the newest 1,024 configurations and any that a group still needs, and rejects changes
 * while 1,024 are incomplete.
 */

import { limit } from '../../machines/limits.js';
import { type Change, changed, redistributed } from '../../machines/shards/changes.js';
import {
  emptyConfiguration,
  type GroupId,
  groupIn,
  NO_GROUP,
  SHARDS_MAX,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import { adopted } from '../../machines/topology/adopt.js';
import { type LiveConfigurations, nextStep, specOf } from '../../machines/topology/advance.js';
import { execute, TopologyRefusal } from '../../machines/topology/commands.js';
import { withEpochs } from '../../machines/topology/edits.js';
import { groupOf, LAYOUT_VERSION, type StoreLayout } from '../../machines/topology/layout.js';
import {
  afterRepairStep,
  isRepairing,
  resetConfiguration,
} from '../../machines/topology/repair.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { list, pair, u32 } from '../codec/schema.js';
import type { StateMachine } from '../rsm/state-machine.js';
import { ADDRESSES, CONFIGURATION } from './configuration-codec.js';
import {
  type ControllerCommand,
  decodeControllerCommand,
  decodeControllerQuery,
  encodeChanged,
  encodeControllerError,
  encodeFound,
  encodePlacement,
  encodeProgress,
  encodeServers,
  encodeTopologyResult,
  type Follower,
  type MoveSources,
  NEWEST,
  PLACEMENT,
  type Placement,
  SETTLED,
  type TopologyCommand,
} from './controller-commands.js';
import { LoadReports, sorted } from './load-reports.js';

export interface ControllerOptions {
  /** The number of shards. It can never change. */
  readonly shards: number;
  /** The minimum number of configurations to keep; default 1024. */
  readonly historyMin?: number;
  /** Changes are rejected while this many configurations are incomplete; default 1024. */
  readonly pendingMax?: number;
}

/** The controller's state as reported to observers such as the visualizer. */
export interface ShownController {
  readonly type: 'controller';
  readonly newest: ShardConfiguration;
  readonly complete: number;
}

const HISTORY_MIN = limit('controller.history', 1024, [1, 4]);
const PENDING_MAX = limit('controller.pending', 1024, [1, 4]);
/** Version 1 has no placement. */
const SNAPSHOT_VERSIONS = [1, 2];
const SNAPSHOT_VERSION = 2;
const LEFT = list(pair(u32, ADDRESSES));
const HISTORY = list(CONFIGURATION);
const AS_MADE: Placement = { number: 0, text: '' };
const REPAIRING = 'the store is being repaired: try again when it is ready';

/**
 * The history keeps the newest `historyMin` configurations, plus any that a group may still need.
 * It stays bounded because changes fail with `busy` while `pendingMax` are incomplete.
 */
export class ControllerMachine implements StateMachine {
  readonly #historyMin: number;
  readonly #pendingMax: number;
  /** Consecutive; the last is the newest. */
  #history: ShardConfiguration[];
  /** The latest settled configuration of each group that is still involved. */
  #settled = new Map<GroupId, number>();
  readonly #loads = new LoadReports();
  /** New addresses of groups that have left but may still have shards to hand over. */
  #left = new Map<GroupId, readonly string[]>();
  /**
   * Addresses that were refused as `busy`. They get announcements too, because the pending
   * configurations may be waiting for that group. Snapshots omit them, since the caller retries.
   */
  readonly #refusedAddresses = new Map<GroupId, readonly string[]>();
  #complete = 0;
  #placement = AS_MADE;
  /** The parsed placement. Undefined until the `adopt` command has been applied. */
  #layout: StoreLayout | undefined;

  constructor({ shards, historyMin, pendingMax }: ControllerOptions) {
    if (!Number.isInteger(shards) || shards < 1 || shards > SHARDS_MAX) {
      throw new RangeError(`there are 1 … ${SHARDS_MAX} shards, not ${shards}`);
    }
    this.#historyMin = Math.max(1, historyMin ?? HISTORY_MIN());
    this.#pendingMax = pendingMax ?? PENDING_MAX();
    this.#history = [emptyConfiguration(shards)];
  }

  get newest(): ShardConfiguration {
    return this.#history.at(-1) as ShardConfiguration;
  }

  /** The latest configuration that all groups involved have reported as settled. */
  get complete(): number {
    return this.#complete;
  }

  get oldest(): number {
    return (this.#history[0] as ShardConfiguration).number;
  }

  get layout(): StoreLayout | undefined {
    return this.#layout;
  }

  /** The addresses of the groups that an incomplete configuration may be waiting for. */
  get unsettledReplicas(): readonly string[] {
    const { number } = this.newest;
    if (this.#complete === number) return [];
    const gids = new Set(this.#live.flatMap(({ groups }) => groups.map(({ gid }) => gid)));
    const unsettled = [...gids].filter((gid) => (this.#settled.get(gid) ?? 0) < number);
    const refused = unsettled.flatMap((gid) => this.#refusedAddresses.get(gid) ?? []);
    return [...new Set([...unsettled.flatMap((gid) => this.#serversOf(gid)), ...refused])];
  }

  /** The configuration with this number, if it is still in the history. */
  at(number: number): ShardConfiguration | undefined {
    return this.#history[number - this.oldest];
  }

  show(): ShownController {
    return { type: 'controller', newest: this.newest, complete: this.complete };
  }

  apply(bytes: Uint8Array): Uint8Array {
    try {
      const command = decodeControllerCommand(bytes);
      if (command.type === 'topology') return this.#topology(command.command);
      const result = this.#applyToShards(command);
      this.#reconcile();
      return result;
    } catch (error) {
      if (error instanceof MalformedMessage) return encodeControllerError('invalid', error.message);
      throw error;
    }
  }

  read(bytes: Uint8Array): Uint8Array {
    try {
      const query = decodeControllerQuery(bytes);
      if (query.type === 'servers') return encodeServers(this.#serversOf(query.gid));
      if (query.type === 'placement') return this.#placementAfter(query.number);
      if (query.type === 'progress') return this.#progress();
      return this.#query(query.number, query.follower);
    } catch (error) {
      if (error instanceof MalformedMessage) return encodeControllerError('invalid', error.message);
      throw error;
    }
  }

  snapshot(): Uint8Array {
    const writer = new ByteWriter(4096).u8(SNAPSHOT_VERSION).number(this.#complete);
    SETTLED.write(writer, sorted(this.#settled));
    this.#loads.write(writer);
    LEFT.write(writer, sorted(this.#left));
    HISTORY.write(writer, this.#history);
    PLACEMENT.write(writer, this.#placement);
    return writer.finish();
  }

  restore(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes);
    const version = reader.u8();
    if (!SNAPSHOT_VERSIONS.includes(version)) {
      throw new MalformedMessage(`a snapshot of version ${version}`);
    }
    this.#complete = reader.count();
    this.#settled = new Map(SETTLED.read(reader));
    this.#loads.read(reader);
    this.#left = new Map(LEFT.read(reader));
    this.#history = [...HISTORY.read(reader)];
    this.#placement = version === 1 ? AS_MADE : PLACEMENT.read(reader);
    const layout = storedLayout(this.#placement);
    this.#layout = layout?.version === LAYOUT_VERSION ? layout : undefined;
  }

  // ---- topology

  #topology(command: TopologyCommand): Uint8Array {
    try {
      const before = this.#layout;
      const after = this.#layoutAfter(command);
      if (after !== before) this.#setLayout(withEpochs(before ?? after, after));
      this.#reconcile();
      const layout = this.#layout as StoreLayout;
      return encodeTopologyResult({ ok: true, isNew: after !== before, layout });
    } catch (error) {
      if (!(error instanceof TopologyRefusal)) throw error;
      return encodeTopologyResult({ ok: false, code: error.code, detail: error.message });
    }
  }

  #layoutAfter(command: TopologyCommand): StoreLayout {
    const layout = this.#layout;
    if (command.type === 'adopt') {
      // At cluster version 1, a cluster has its newest layout in `#placement`. A single server
      // does not, so fall back to the layout in the command.
      return layout ?? adopted(storedLayout(this.#placement) ?? command.layout, this.#live);
    }
    if (layout === undefined) throw new TopologyRefusal('REFUSED', 'it does not serve yet');
    if (command.type === 'groupsHalted' || command.type === 'groupsReset') {
      const next = afterRepairStep(layout, command);
      if (next !== layout && next.damage?.phase === 'done') {
        this.#history = [resetConfiguration(next, next.damage)];
        this.#complete = this.newest.number;
      }
      return next;
    }
    const isOperators = 'unreachable' in command;
    if (isOperators && isRepairing(layout)) throw new TopologyRefusal('BUSY', REPAIRING);
    return execute(layout, command);
  }

  /** Takes every step that the layout and the configurations now allow. */
  #reconcile(): void {
    while (this.#layout !== undefined && !isRepairing(this.#layout)) {
      const step = nextStep(this.#layout, this.#live);
      if (step === undefined) return;
      if ('layout' in step) this.#setLayout(step.layout);
      else {
        const { number } = this.newest;
        this.#change(step.change);
        // Too many configurations are pending. The step is taken after a later entry.
        if (this.newest.number === number) return;
      }
    }
  }

  #setLayout(layout: StoreLayout): void {
    const number = Math.max(this.#placement.number, layout.number ?? 0) + 1;
    this.#layout = { ...layout, number };
    this.#placement = { number, text: JSON.stringify(this.#layout) };
  }

  get #live(): LiveConfigurations {
    return this.#history.slice(this.#complete - this.oldest);
  }

  // ---- shards

  #applyToShards(command: Exclude<ControllerCommand, { type: 'topology' }>): Uint8Array {
    if (command.type === 'settled') return this.#settle(command.gid, command.number);
    if (this.#layout !== undefined && isRepairing(this.#layout)) {
      return encodeControllerError('busy', REPAIRING);
    }
    if (command.type === 'change') return this.#change(command.change);
    return command.type === 'load' ? this.#relieve(command) : this.#place(command.placement);
  }

  #change(change: Parameters<typeof changed>[1]): Uint8Array {
    const { newest } = this;
    const result = changed(newest, change);
    if (!result.ok) {
      const hasLeft = change.type === 'readdress' && this.#readdressLeft(change);
      if (hasLeft) return encodeChanged(newest.number, false);
      return encodeControllerError(result.error, result.detail);
    }
    const { configuration } = result;
    const isNew = configuration.number !== newest.number;
    if (isNew && newest.number - this.#complete >= this.#pendingMax) {
      if (change.type === 'readdress') this.#refusedAddresses.set(change.gid, change.servers);
      const waiting = `configuration ${this.#complete + 1} is not complete`;
      return encodeControllerError('busy', waiting);
    }
    if (isNew) this.#history.push(configuration);
    this.#advance();
    return encodeChanged(configuration.number, isNew);
  }

  /**
   * Updates the addresses of a group that has left, since it may still have shards to hand over.
   */
  #readdressLeft(change: Extract<Change, { type: 'readdress' }>): boolean {
    const { gid } = change;
    const latest = this.#history.findLast((it) => groupIn(it, gid) !== undefined);
    if (latest === undefined || latest.number < this.#complete) return false;
    const result = changed(latest, change);
    if (result.ok) this.#left.set(gid, change.servers);
    return result.ok;
  }

  /** Applies a load report from an old log. Reports are ignored during moves. */
  #relieve({ gid, number, rates }: Extract<ControllerCommand, { type: 'load' }>): Uint8Array {
    const { newest } = this;
    if (number !== newest.number || number !== this.#complete) return encodeChanged(number, false);
    const owners = this.#loads.take(newest, gid, rates);
    const result = owners && redistributed(newest, owners);
    if (result?.ok === true) this.#history.push(result.configuration);
    this.#advance();
    return encodeChanged(this.newest.number, result?.ok === true);
  }

  /**
   * Replaces the placement by compare-and-set. Otherwise two placements derived from the same
   * predecessor would overwrite each other.
   */
  #place(placement: Placement): Uint8Array {
    const { number } = this.#placement;
    if (placement.number !== number + 1 || this.#layout !== undefined) {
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
    // A report from a group that is not involved is dropped again by `#forget`.
    if (number <= this.newest.number && number > (this.#settled.get(gid) ?? 0)) {
      this.#settled.set(gid, number);
      this.#advance();
    }
    return encodeChanged(this.#complete, false);
  }

  /**
   * Advances `#complete`. A configuration is complete once every group in it, and every group in
   * its predecessor, has settled it.
   */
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
    if (this.#complete === this.newest.number) this.#refusedAddresses.clear();
    for (const gid of this.#left.keys()) {
      const isBack = groupIn(this.newest, gid) !== undefined;
      if (isBack || this.#complete === this.newest.number) this.#left.delete(gid);
    }
  }

  #query(number: number, follower: Follower | undefined): Uint8Array {
    if (follower !== undefined && this.#layout !== undefined) {
      if (isRepairing(this.#layout)) return encodeControllerError('busy', REPAIRING);
      // A retired generation runs until its servers notice. If it followed a configuration meant
      // for the next generation, it would take shards and then be deleted with them.
      if (groupOf(this.#layout, follower.gid)?.founders[0] !== follower.generation) {
        return encodeControllerError('unknownGroup', 'this generation of the group is retired');
      }
    }
    const { newest, oldest } = this;
    if (number > newest.number) {
      const words = `the newest configuration is ${newest.number}`;
      return encodeControllerError('unknownNumber', words);
    }
    const configuration = number === NEWEST ? newest : this.at(number);
    if (configuration === undefined) {
      return encodeControllerError('forgotten', `the oldest configuration kept is ${oldest}`);
    }
    const found = { configuration, newest: newest.number, complete: this.#complete };
    const isForClient = number === NEWEST && follower === undefined;
    const sources = isForClient ? this.#moveSources() : undefined;
    return encodeFound({ ...found, ...(sources && { sources }) });
  }

  /** A client that has just started cannot find a moving shard from the newest owners alone. */
  #moveSources(): MoveSources | undefined {
    const { newest } = this;
    const earlier = this.#live.slice(0, -1);
    if (earlier.length === 0) return undefined;
    const owners = newest.owners.flatMap((owner, shard) => {
      const gids = new Set(earlier.map((it) => it.owners[shard] ?? NO_GROUP));
      const others = [...gids].filter((gid) => gid !== owner && gid !== NO_GROUP);
      return others.map((gid) => [shard, gid] as const);
    });
    const groups = [...new Set(owners.map(([, gid]) => gid))]
      .filter((gid) => groupIn(newest, gid) === undefined)
      .map((gid) => ({ gid, servers: this.#serversOf(gid), weight: 1 }));
    return owners.length === 0 ? undefined : { owners, groups };
  }

  #serversOf(gid: GroupId): readonly string[] {
    const group = this.#layout && groupOf(this.#layout, gid);
    if (this.#layout && group) return specOf(this.#layout, group).servers;
    const latest = this.#history.findLast((it) => groupIn(it, gid) !== undefined);
    const last = latest && groupIn(latest, gid);
    return this.#left.get(gid) ?? last?.servers ?? [];
  }

  #progress(): Uint8Array {
    const { newest, oldest } = this;
    const settled = sorted(this.#settled);
    return encodeProgress({ newest: newest.number, complete: this.#complete, oldest, settled });
  }
}

/** Undefined if there is no placement yet, or its text is not a layout. */
function storedLayout({ text }: Placement): StoreLayout | undefined {
  return text.startsWith('{') ? (JSON.parse(text) as StoreLayout) : undefined;
}
