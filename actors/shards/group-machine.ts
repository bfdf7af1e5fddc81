/**
 * The replicated state machine of a shard group: its configuration, and the state and content of
 * each shard. Every change to a shard is an entry in the group's log, including requests from other
 * groups. Ownership is checked when an operation is applied, not when it is received (J1).
 */

import {
  emptyConfiguration,
  type GroupId,
  groupIn,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type { ShardHolder } from '../../machines/shards/overview.js';
import {
  ABSENT,
  isSettled,
  type ShardEffect,
  type ShardEvent,
  type ShardValue,
} from '../../machines/shards/shard.js';
import { MalformedMessage } from '../codec/fields.js';
import type { RestoreSink } from '../raft/backlog.js';
import { entryWithoutRefusedData } from '../rsm/refused-data.js';
import { Replicated } from '../rsm/replicated.js';
import { Sessions } from '../rsm/sessions.js';
import type {
  ApplyContext,
  CopyStage,
  HeldShard,
  ReadContext,
  StateMachine,
} from '../rsm/state-machine.js';
import {
  decodeQueries,
  encodeCommand,
  encodeRefused,
  encodeResults,
  markShortage,
} from '../rsm/wire.js';
import {
  decodeGroupCommand,
  decodeGroupQuery,
  encodeGroupStatus,
  encodeOperate,
  encodePulled,
  encodeStepResult,
  type GroupCommand,
  type GroupStatus,
  type GroupUsage,
  type NextChunk,
  type ShardInConfiguration,
  type StepContext,
  type StepResult,
  textOfElsewhere,
  type WantedChunk,
} from './group-commands.js';
import { groupRestoring, writeGroupSnapshot } from './group-snapshot.js';
import { LoadMeter } from './load-meter.js';
import { passTime, replay } from './shard-copy.js';
import { resultsOf, ShardSlot } from './shard-slot.js';
import { ShardTimes, timeIn, unixMicrosAt } from './shard-time.js';

/** Creates the state machine of one shard. `shards` is the total number of shards. */
export type CreateContent = (shard: Shard, shards: number) => StateMachine;

export interface GroupOptions {
  readonly gid: GroupId;
  readonly shards: number;
  readonly sessionTtlMicros: number;
  readonly create: CreateContent;
}

const NOT_EXECUTED = encodeRefused('expired', null);

/** The states in which a shard's copy is incomplete, or is about to be replaced by a newer one. */
const MOVING_STAGES: Partial<Record<ShardValue, CopyStage>> = {
  installing: 'arriving',
  offered: 'leaving',
  frozen: 'leaving',
};

export class GroupMachine implements StateMachine {
  readonly gid: GroupId;
  readonly slots: readonly ShardSlot[];
  readonly #options: GroupOptions;
  #configuration: ShardConfiguration;
  /** The previous configuration, which has the addresses of groups that have just left. */
  #before: ShardConfiguration;
  /** The number of shards that are not settled. */
  #moving = 0;
  /** Whether content was dropped since the last snapshot. */
  #hasDropped = false;
  readonly times: ShardTimes;
  /** Not replicated. The leader's `Mover` feeds it. */
  readonly meter: LoadMeter;
  /** @internal */
  arrivalCount = 0;

  constructor(options: GroupOptions) {
    this.#options = options;
    this.gid = options.gid;
    this.slots = Array.from({ length: options.shards }, () => new ShardSlot());
    this.times = new ShardTimes(this.slots);
    this.meter = new LoadMeter(this.slots);
    this.#configuration = emptyConfiguration(options.shards);
    this.#before = this.#configuration;
  }

  get configuration(): ShardConfiguration {
    return this.#configuration;
  }

  /** Whether this group has finished all of its moves for the current configuration. */
  get isSettled(): boolean {
    return this.#moving === 0;
  }

  /** The number of the latest configuration that is settled. */
  get settled(): number {
    return this.isSettled ? this.#configuration.number : this.#configuration.number - 1;
  }

  /** Whether the group is absent from its configuration, and neither holds nor expects a shard. */
  get isOutside(): boolean {
    // A shard in `deleting` counts as empty: no group asks about it once the move is complete.
    const isEmpty = this.slots.every((slot) => !slot.content && isSettled(slot.state));
    return isEmpty && groupIn(this.#configuration, this.gid) === undefined;
  }

  /** Whether the leader should propose the entry `separateClocks`. */
  get needsSeparateClocks(): boolean {
    return !this.times.areSeparate;
  }

  /** Operations executed by this replica since it started. Not replicated. */
  get operationCount(): number {
    return this.slots.reduce((sum, { operations }) => sum + operations, 0);
  }

  /** The replica addresses of a group, from the current or the previous configuration. */
  serversOf(gid: GroupId): readonly string[] {
    const group = groupIn(this.#configuration, gid) ?? groupIn(this.#before, gid);
    return group?.servers ?? [];
  }

  apply(bytes: Uint8Array, context: ApplyContext): Uint8Array {
    try {
      return this.execute(decodeGroupCommand(bytes), context);
    } catch (error) {
      // Every replica rejects a malformed entry in the same way, so their states stay equal.
      if (error instanceof MalformedMessage) return NOT_EXECUTED;
      throw error;
    }
  }

  protected execute(command: GroupCommand, context: ApplyContext): Uint8Array {
    switch (command.type) {
      case 'operate':
        return this.#operate(command.shard, command.entry, context);
      case 'configure':
        return encodeStepResult(this.#configure(command.configuration, context));
      case 'reset':
        this.#reset(command.configuration, context);
        return encodeGroupStatus(statusOf(this));
      case 'separateClocks':
        this.times.areSeparate = true;
        this.times.advance(context);
        return encodeStepResult('done');
      case 'chunk': {
        const { bytes, ...chunk } = command.chunk;
        const came = { type: 'chunkCame', number: command.number, ...chunk } as const;
        return encodeStepResult(this.#take(command, came, { ...context, bytes }));
      }
      case 'sourceDeleted':
        return encodeStepResult(
          this.#take(command, { ...command, type: 'sourceDeleted' }, context),
        );
      case 'freeze':
        return this.#freeze(command, command.next, context);
      case 'delete':
        return encodeStepResult(this.#delete(command, context));
    }
  }

  read(bytes: Uint8Array, context: ReadContext): Uint8Array | undefined {
    try {
      const query = decodeGroupQuery(bytes);
      if (query.type === 'ask') return this.#ask(query.shard, query.queries, context);
      if (query.type === 'pull') return this.#pull(query, query.wanted, context);
      const status = statusOf(this);
      return encodeGroupStatus(query.withUsage ? { ...status, usage: usageOf(this) } : status);
    } catch (error) {
      if (error instanceof MalformedMessage) return NOT_EXECUTED;
      throw error;
    }
  }

  advance(context: ApplyContext): void {
    this.times.advance(context);
    for (const [shard, { serving }] of this.slots.entries()) {
      if (serving !== undefined) this.#pass(shard, serving, context);
    }
  }

  leaderChanged(): boolean {
    const changed = this.slots.filter(({ serving }) => serving?.machine.leaderChanged?.());
    // The destination of a move replays only the shard's entries, so it would miss this change.
    for (const slot of changed) slot.dropCopy();
    return changed.length > 0;
  }

  upgradeCommands(clusterVersion: number): readonly Uint8Array[] {
    return this.slots.flatMap(({ serving }, shard) => {
      const commands = serving?.machine.upgradeCommands?.(clusterVersion) ?? [];
      return commands.map((command) => encodeOperate(shard, encodeCommand([command])));
    });
  }

  readonly clockSet = (byMicros: number) => this.times.shift(byMicros);
  readonly memoryUse = () => ShardSlot.memoryUseOf(this.slots);
  readonly dueMicros = (offsetMicros = 0) => this.times.dueMicros(offsetMicros);

  /** Requests one snapshot after all moves finish, to free the disk space of deleted shards. */
  hasShrunk(): boolean {
    return this.#hasDropped && this.isSettled;
  }

  withoutRefusedData(bytes: Uint8Array): Uint8Array {
    const command = decodeGroupCommand(bytes);
    if (command.type !== 'operate') return bytes;
    const machine = this.slots[command.shard]?.serving?.machine;
    if (machine === undefined) return bytes;
    const entry = entryWithoutRefusedData(command.entry, machine);
    return entry === command.entry ? bytes : encodeOperate(command.shard, entry);
  }

  heldShards(): readonly HeldShard[] {
    return this.slots.flatMap(({ content, state }, shard) => {
      if (content === undefined) return [];
      const stage = MOVING_STAGES[state.value] ?? 'owned';
      return [{ shard, configuration: state.context.number, stage, content }];
    });
  }

  snapshot(): Iterable<Uint8Array> {
    this.#hasDropped = false;
    const head = { configuration: this.#configuration, before: this.#before };
    return writeGroupSnapshot({ ...head, hasSeparateClocks: this.times.areSeparate }, this.slots);
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    for (const slot of this.slots) slot.drop();
    const emptyOf = (shard: Shard): Replicated => this.#empty(shard);
    return groupRestoring(this.slots, emptyOf, ({ configuration, before, hasSeparateClocks }) => {
      this.times.areSeparate = hasSeparateClocks;
      this.#configuration = configuration;
      this.#before = before;
      // Only a group restored from a backup has shards in configuration 0. They may come from
      // several groups.
      if (configuration.number === 0) this.times.align();
      this.#recount();
    });
  }

  // ---- configurations

  /** Whether `configuration` may start. It must wait for all current moves to finish (J4). */
  #isReadyFor(configuration: ShardConfiguration): boolean {
    const { number } = this.#configuration;
    if (configuration.number === number + 1) return this.isSettled;
    // A group with `isOutside` may skip configurations that do not include it, because the
    // controller may have dropped them.
    const isOver = configuration.number > number && groupIn(configuration, this.gid) === undefined;
    return isOver && this.isOutside;
  }

  #configure(configuration: ShardConfiguration, context: ApplyContext): StepResult {
    if (!this.#isReadyFor(configuration)) return 'over';
    if (configuration.owners.length !== this.slots.length) return 'invalid';
    const { number } = configuration;
    for (const shard of this.slots.keys()) {
      this.#step(shard, { type: 'configurationEnded' }, context);
      const from = this.#configuration.owners[shard] as GroupId;
      const to = configuration.owners[shard] as GroupId;
      if (from === to) continue;
      if (to === this.gid) this.#step(shard, { type: 'gained', number, from }, context);
      if (from === this.gid) this.#step(shard, { type: 'lost', number, to }, context);
    }
    this.#before = this.#configuration;
    this.#configuration = configuration;
    this.#recount();
    return 'done';
  }

  // ---- operations

  #operate(shard: Shard, given: Uint8Array, outer: ApplyContext): Uint8Array {
    const content = this.slots[shard]?.serving;
    if (content === undefined) return this.#misrouted(shard);
    const context = timeIn(content, outer);
    const slot = this.slots[shard] as ShardSlot;
    // The shard's own entry carries the mark, because the next group may replay that entry.
    const entry = outer.shortage === undefined ? given : new Uint8Array(given);
    if (outer.shortage !== undefined) markShortage(entry, 0, outer.shortage);
    slot.note(context, entry);
    const before = content.commandCount;
    const whole = this.times.wholeAt(unixMicrosAt(context));
    const answer = content.apply(
      context.index,
      entry,
      true,
      context.timeMicros,
      whole,
    ) as Uint8Array;
    slot.operations += content.commandCount - before;
    return answer;
  }

  #pass(shard: Shard, content: Replicated, outer: ApplyContext): void {
    const context = timeIn(content, outer);
    this.slots[shard]?.note(context);
    passTime(content, context);
  }

  #ask(shard: Shard, queries: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const content = this.slots[shard]?.serving;
    if (content === undefined) return this.#misrouted(shard);
    const whole = this.times.wholeAt(unixMicrosAt(context));
    const results = resultsOf(content, decodeQueries(queries), context, whole);
    (this.slots[shard] as ShardSlot).operations += results?.length ?? 0;
    return results && encodeResults(results);
  }

  /** Rejects an operation. For a moving shard, the reply names the other group in the move. */
  #misrouted(shard: Shard): Uint8Array {
    const { value, context } = this.slots[shard]?.state ?? ABSENT;
    if (value === 'absent') return encodeRefused('misrouted', null);
    const isNew = value === 'frozen' || value === 'deleting';
    return encodeRefused('misrouted', textOfElsewhere({ gid: context.peer, isNew }));
  }

  // ---- moves

  /** Freezes a shard. The reply carries the next chunk, saving a round trip while clients wait. */
  #freeze(of: ShardInConfiguration, next: NextChunk, context: ApplyContext): Uint8Array {
    const { shard, number } = of;
    this.#take(of, { type: 'freezeAsked', number }, context);
    const stage = this.#stageOf(shard, number, 'frozen');
    if (stage !== 'done') return encodeStepResult(stage);
    const chunk = this.slots[shard]?.nextChunk(next);
    return chunk === undefined ? encodeStepResult('done') : encodePulled(chunk);
  }

  /**
   * Abandons all moves and adopts a repair's configuration. If that configuration gives a shard no
   * owner, the owner is not decided yet, so the group keeps any complete copy. The copy stays
   * frozen if the destination of its move may be serving the shard.
   */
  #reset(configuration: ShardConfiguration, context: ApplyContext): void {
    const { number, owners } = configuration;
    if (number <= this.#configuration.number || owners.length !== this.slots.length) return;
    for (const [shard, slot] of this.slots.entries()) {
      const isServed = slot.serving !== undefined;
      const isFrozen = slot.state.value === 'frozen';
      const isUndecided = owners[shard] === NO_GROUP;
      if (isUndecided && isFrozen) continue;
      const isKept = isUndecided ? isServed : owners[shard] === this.gid;
      if (!isKept || !(isServed || isFrozen)) slot.drop();
      slot.dropCopy();
      slot.state = isKept ? { value: 'serving', context: { ...ABSENT.context, number } } : ABSENT;
      if (isKept) slot.content ??= this.#empty(shard);
      if (!isServed) this.#adopt(slot, context);
    }
    this.#before = configuration;
    this.#configuration = configuration;
    this.#recount();
  }

  #delete(command: ShardInConfiguration, context: ApplyContext): StepResult {
    const { shard, number } = command;
    this.#take(command, { type: 'deleteAsked', number }, context);
    const result = this.#stageOf(shard, number, 'deleting');
    // A delete for a finished move succeeds, because the shard was already deleted.
    return result === 'over' ? 'done' : result;
  }

  #stageOf(shard: Shard, number: number, wanted: 'frozen' | 'deleting'): StepResult {
    const state = this.slots[shard]?.state;
    if (state === undefined) return 'invalid';
    const current = this.#configuration.number;
    if (number > current) return 'notYet';
    if (number < current || state.context.number !== number) return 'over';
    if (state.value === wanted) return 'done';
    return state.value === 'deleting' ? 'over' : 'notYet';
  }

  /** A group hands over shards even while it waits for others, or moves could deadlock (J12). */
  #pull(of: ShardInConfiguration, wanted: WantedChunk, { index }: ReadContext): Uint8Array {
    const slot = this.slots[of.shard];
    const stage = this.#stageOf(of.shard, of.number, 'frozen');
    const isOffered = slot?.state.value === 'offered' && slot.state.context.number === of.number;
    if (slot?.content === undefined || (stage !== 'done' && !isOffered)) {
      return encodeStepResult(stage);
    }
    const chunk = slot.chunk(wanted, index);
    return typeof chunk === 'string' ? encodeStepResult(chunk) : encodePulled(chunk);
  }

  /** Drops all copies when this replica steps down. The next leader starts new ones. */
  dropCopies(): void {
    for (const slot of this.slots) slot.dropCopy();
  }

  #take({ shard }: ShardInConfiguration, event: ShardEvent, context: StepContext): StepResult {
    if (this.slots[shard] === undefined) return 'invalid';
    this.#step(shard, event, context);
    this.#recount();
    return 'done';
  }

  #step(shard: Shard, event: ShardEvent, context: StepContext): void {
    const slot = this.slots[shard] as ShardSlot;
    const before = slot.serving;
    for (const effect of slot.step(event)) this.perform(shard, effect, context);
    if (before === undefined) this.#adopt(slot, context);
  }

  #adopt({ serving }: ShardSlot, context: ApplyContext): void {
    if (serving !== undefined) this.arrivalCount++;
    this.times.adopt(serving, context);
    serving?.machine.leaderChanged?.();
  }

  protected perform(shard: Shard, effect: ShardEffect, context: StepContext): void {
    const slot = this.slots[shard] as ShardSlot;
    switch (effect.type) {
      case 'create':
        slot.content = this.#empty(shard);
        break;
      case 'freeze':
        // Advance the shard's clock, so that expirations seen here also hold in the next group.
        if (slot.content !== undefined) this.#pass(shard, slot.content, context);
        break;
      case 'discard':
        slot.drop();
        break;
      case 'stage':
        slot.stage(context.bytes as Uint8Array, () => this.#empty(shard));
        break;
      case 'replay':
        slot.install();
        replay(slot.content as Replicated, context.bytes as Uint8Array);
        break;
      case 'drop':
        slot.drop();
        this.#hasDropped = true;
        break;
    }
  }

  /** Each shard has its own session table, which moves with the shard (J3). */
  #empty(shard: Shard): Replicated {
    const { create, shards } = this.#options;
    return new Replicated(create(shard, shards), this.newSessions());
  }

  protected newSessions(): Sessions {
    return new Sessions(this.#options.sessionTtlMicros);
  }

  #recount(): void {
    this.#moving = this.slots.reduce((sum, { state }) => sum + (isSettled(state) ? 0 : 1), 0);
    this.times.look();
  }

  readonly show = (): ShownGroup => shownGroup(this);
}

// ---- A group's state as reported to observers such as the visualizer.

export interface ShownGroup {
  readonly type: 'group';
  readonly gid: GroupId;
  /** The number of the group's current configuration. */
  readonly configuration: number;
  /** The shards that are not `absent`. */
  readonly shards: readonly ShownShard[];
}

interface ShownShard extends Omit<ShardHolder, 'gid'> {
  readonly shard: Shard;
  /** Operations on this shard since the replica started. */
  readonly operations: number;
}

function shownGroup({ gid, slots, configuration }: GroupMachine): ShownGroup {
  const shards = slots.flatMap(({ state, operations }, shard): ShownShard[] => {
    const { value, context } = state;
    return value === 'absent' ? [] : [{ shard, value, context, operations }];
  });
  return { type: 'group', gid, configuration: configuration.number, shards };
}

function statusOf({ gid, slots, configuration, isSettled }: GroupMachine): GroupStatus {
  const shards = slots.flatMap(({ state: { value } }, shard) => {
    return value === 'absent' ? [] : [[shard, value] as const];
  });
  return { gid, number: configuration.number, isSettled, shards };
}

function usageOf({ slots, meter }: GroupMachine): GroupUsage {
  const shards = slots.flatMap(({ content, operations }, shard) => {
    if (content === undefined) return [];
    const { keys = 0, heapBytes = 0, bufferBytes = 0 } = content.machine.memoryUse?.() ?? {};
    return [{ shard, keys, bytes: heapBytes + bufferBytes, operations, rate: meter.rateOf(shard) }];
  });
  return { epoch: meter.epoch, shards };
}
