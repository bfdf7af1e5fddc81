/**
 * The state machine of a group of the sharded store: its configuration, and each shard's chart and
 * content. All that changes a shard here is an entry of the group's log, also what other groups
 * ask, and whether an operation is executed is decided when its entry is applied (J1).
 */
import {
  emptyConfiguration,
  type GroupId,
  groupIn,
  NOBODY,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import {
  ABSENT,
  isSettled,
  type ShardEffect,
  type ShardEvent,
  stepShard,
} from '../../machines/shards/shard.js';
import { MalformedMessage } from '../codec/fields.js';
import type { RestoreSink } from '../raft/paced-service.js';
import { Replicated } from '../rsm/replicated.js';
import { Sessions } from '../rsm/sessions.js';
import type { ApplyContext, ReadContext, StateMachine, Whole } from '../rsm/state-machine.js';
import { decodeQueries, encodeRefused, encodeResults } from '../rsm/wire.js';
import {
  decodeGroupCommand,
  decodeGroupQuery,
  encodePulled,
  encodeStepResult,
  type GroupCommand,
  type NextChunk,
  type ShardInConfiguration,
  type StepContext,
  type StepResult,
  textOfElsewhere,
  type WantedChunk,
} from './group-commands.js';
import { groupRestoring, writeGroupSnapshot } from './group-snapshot.js';
import { passTime, replay } from './shard-copy.js';
import { memoryUseOf, resultsOf, ShardSlot } from './shard-slot.js';
import { ShardTimes, timeIn, unixMicrosAt } from './shard-time.js';
import { encodedStatus, type ShownGroup, shownGroup } from './shown-group.js';

/** What a shard holds: any state machine. It is told how many shards there are. */
export type CreateContent = (shard: Shard, shards: number) => StateMachine;

export interface GroupOptions {
  readonly gid: GroupId;
  readonly shards: number;
  readonly sessionTtlMicros: number;
  readonly create: CreateContent;
}

const NOT_EXECUTED = encodeRefused('expired', null);

export class GroupMachine implements StateMachine {
  readonly gid: GroupId;
  readonly slots: readonly ShardSlot[];
  readonly #options: GroupOptions;
  #configuration: ShardConfiguration;
  /** The configuration before this one: it says where groups are that have left since. */
  #before: ShardConfiguration;
  /** Shards that are not settled. */
  #moving = 0;
  /** Whether content was dropped since the last snapshot. */
  #hasDropped = false;
  readonly #times: ShardTimes;

  constructor(options: GroupOptions) {
    this.#options = options;
    this.gid = options.gid;
    this.slots = Array.from({ length: options.shards }, () => new ShardSlot());
    this.#times = new ShardTimes(this.slots);
    this.#configuration = emptyConfiguration(options.shards);
    this.#before = this.#configuration;
  }

  get configuration(): ShardConfiguration {
    return this.#configuration;
  }

  /** The configuration is true, as far as it concerns this group. */
  get isSettled(): boolean {
    return this.#moving === 0;
  }

  /** The number of the latest configuration that is settled. */
  get settled(): number {
    return this.isSettled ? this.#configuration.number : this.#configuration.number - 1;
  }

  /** Whether the group has no shard, nor is to get one, and its configuration does not name it. */
  get isOutside(): boolean {
    // What it has just handed over concerns nobody once a later configuration is complete.
    const isEmpty = this.slots.every((slot) => !slot.content && isSettled(slot.state));
    return isEmpty && groupIn(this.#configuration, this.gid) === undefined;
  }

  /** What its shards were asked in this life of the replica; no part of the replicated state. */
  get operationCount(): number {
    return this.slots.reduce((sum, { operations }) => sum + operations, 0);
  }

  /** The replicas of a group, as this one knows them. */
  serversOf(gid: GroupId): readonly string[] {
    const group = groupIn(this.#configuration, gid) ?? groupIn(this.#before, gid);
    return group?.servers ?? [];
  }

  apply(bytes: Uint8Array, context: ApplyContext): Uint8Array {
    try {
      return this.execute(decodeGroupCommand(bytes), context);
    } catch (error) {
      // All replicas agree that it means nothing.
      if (error instanceof MalformedMessage) return NOT_EXECUTED;
      throw error;
    }
  }

  protected execute(command: GroupCommand, context: ApplyContext): Uint8Array {
    switch (command.type) {
      case 'operate':
        return this.#operate(command.shard, command.entry, context);
      case 'configure':
        return encodeStepResult(this.configure(command.configuration, context));
      case 'reset':
        this.#reset(command.configuration, context);
        return encodedStatus(this);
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
      return query.type === 'pull' ? this.#pull(query, query.wanted, context) : encodedStatus(this);
    } catch (error) {
      if (error instanceof MalformedMessage) return NOT_EXECUTED;
      throw error;
    }
  }

  advance(context: ApplyContext): void {
    this.#times.advance(context);
    for (const [shard, { serving }] of this.slots.entries()) {
      if (serving !== undefined) this.#pass(shard, serving, context);
    }
  }

  readonly clockSet = (byMicros: number) => this.#times.shift(byMicros);
  readonly memoryUse = () => memoryUseOf(this.slots);
  readonly dueMicros = (offsetMicros = 0) => this.#times.dueMicros(offsetMicros);

  /** What has moved away is to go from the disk, too; once for all shards of a configuration. */
  hasShrunk(): boolean {
    return this.#hasDropped && this.isSettled;
  }

  snapshot(): Iterable<Uint8Array> {
    this.#hasDropped = false;
    return writeGroupSnapshot(this.#configuration, this.#before, this.slots);
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    for (const slot of this.slots) slot.drop();
    const emptyOf = (shard: Shard): Replicated => this.#empty(shard);
    return groupRestoring(this.slots, emptyOf, ({ configuration, before }) => {
      this.#configuration = configuration;
      this.#before = before;
      this.#recount();
    });
  }

  // ---- seams for the simulator

  /** Whether the next configuration may begin: not while shards are on their way (J4). */
  protected isReadyFor(configuration: ShardConfiguration): boolean {
    const { number } = this.#configuration;
    if (configuration.number === number + 1) return this.isSettled;
    // What happened before it joined does not concern it, and may be forgotten.
    const isOver = configuration.number > number && groupIn(configuration, this.gid) === undefined;
    return isOver && this.isOutside;
  }

  /** The sessions of one shard: they move with it (J3). */
  protected sessions(): Sessions {
    return new Sessions(this.#options.sessionTtlMicros);
  }

  protected configure(configuration: ShardConfiguration, context: ApplyContext): StepResult {
    if (!this.isReadyFor(configuration)) return 'over';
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

  /** The content of a shard that is served here; undefined when another group has it. */
  protected servingAt(shard: Shard): Replicated | undefined {
    return this.slots[shard]?.serving;
  }

  /** Whether the content may be handed over: also while this group waits for shards (J12). */
  protected mayHandOver(): boolean {
    return true;
  }

  protected advanceShard(_shard: Shard, content: Replicated, context: ApplyContext): void {
    passTime(content, context);
  }

  protected operate(_shard: Shard, content: Replicated, entry: Uint8Array, at: ApplyContext) {
    const whole = this.wholeAt(unixMicrosAt(at));
    return content.apply(at.index, entry, true, at.timeMicros, whole) as Uint8Array;
  }

  /**
   * What a command may change beside its own shard: all shards, if the group has all for itself. Of
   * one that is offered to another group a copy may be under way, and whoever has the copy executes
   * what follows without the other shards (J16).
   */
  protected wholeAt(unixMicros: number): Whole | undefined {
    return this.#times.wholeAt(unixMicros);
  }

  /** One entry for one shard. */
  protected step(shard: Shard, event: ShardEvent): readonly ShardEffect[] {
    const slot = this.slots[shard] as ShardSlot;
    const [state, effects] = stepShard(slot.state, event);
    slot.state = state;
    return effects;
  }

  // ---- operations

  #operate(shard: Shard, entry: Uint8Array, outer: ApplyContext): Uint8Array {
    const content = this.servingAt(shard);
    if (content === undefined) return this.#misrouted(shard);
    const context = timeIn(content, outer);
    this.note(shard, context, entry);
    const before = content.commandCount;
    const answer = this.operate(shard, content, entry, context);
    (this.slots[shard] as ShardSlot).operations += content.commandCount - before;
    return answer;
  }

  #pass(shard: Shard, content: Replicated, outer: ApplyContext): void {
    const context = timeIn(content, outer);
    this.note(shard, context);
    this.advanceShard(shard, content, context);
  }

  #ask(shard: Shard, queries: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const content = this.servingAt(shard);
    if (content === undefined) return this.#misrouted(shard);
    const whole = this.wholeAt(unixMicrosAt(context));
    const results = resultsOf(content, decodeQueries(queries), context, whole);
    (this.slots[shard] as ShardSlot).operations += results?.length ?? 0;
    return results && encodeResults(results);
  }

  /** While it moves whoever asks is told where it may be; otherwise the controller knows. */
  #misrouted(shard: Shard): Uint8Array {
    const { value, context } = this.slots[shard]?.state ?? ABSENT;
    if (value === 'absent') return encodeRefused('misrouted', null);
    const isNew = value === 'frozen' || value === 'deleting';
    return encodeRefused('misrouted', textOfElsewhere({ gid: context.peer, isNew }));
  }

  // ---- moves

  /** The answer is what is left of the copy: it saves the new owner a round, while clients wait. */
  #freeze(of: ShardInConfiguration, next: NextChunk, context: ApplyContext): Uint8Array {
    const { shard, number } = of;
    this.#take(of, { type: 'freezeAsked', number }, context);
    const stage = this.#stageOf(shard, number, 'frozen');
    if (stage !== 'done') return encodeStepResult(stage);
    const chunk = this.slots[shard]?.nextChunk(next);
    return chunk === undefined ? encodeStepResult('done') : encodePulled(chunk);
  }

  /**
   * Abandons all moves and jumps to a repair's configuration. A shard without an owner there is
   * undecided: a complete copy is kept, and stays frozen if its destination may be serving it.
   */
  #reset(configuration: ShardConfiguration, context: ApplyContext): void {
    const { number, owners } = configuration;
    if (number <= this.#configuration.number || owners.length !== this.slots.length) return;
    for (const [shard, slot] of this.slots.entries()) {
      const isServed = slot.serving !== undefined;
      const isFrozen = slot.state.value === 'frozen';
      const isUndecided = owners[shard] === NOBODY;
      if (isUndecided && isFrozen) continue;
      const isKept = isUndecided ? isServed : owners[shard] === this.gid;
      if (!isKept || !(isServed || isFrozen)) slot.drop();
      slot.dropCopy();
      slot.state = isKept ? { value: 'serving', context: { ...ABSENT.context, number } } : ABSENT;
      if (isKept) slot.content ??= this.#empty(shard);
      if (!isServed) this.#times.adopt(slot.serving, context);
    }
    this.#before = configuration;
    this.#configuration = configuration;
    this.#recount();
  }

  #delete(command: ShardInConfiguration, context: ApplyContext): StepResult {
    const { shard, number } = command;
    this.#take(command, { type: 'deleteAsked', number }, context);
    const result = this.#stageOf(shard, number, 'deleting');
    // The new owner asks, and has the content: it may be gone here already.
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

  #pull(of: ShardInConfiguration, wanted: WantedChunk, { index }: ReadContext): Uint8Array {
    const slot = this.slots[of.shard];
    const stage = this.#stageOf(of.shard, of.number, 'frozen');
    const isOffered = slot?.state.value === 'offered' && slot.state.context.number === of.number;
    if (slot?.content === undefined || (stage !== 'done' && !isOffered)) {
      return encodeStepResult(stage);
    }
    if (!this.mayHandOver()) return encodeStepResult('notYet');
    const chunk = slot.chunk(wanted, index);
    return typeof chunk === 'string' ? encodeStepResult(chunk) : encodePulled(chunk);
  }

  /** Whoever takes a copy of the shard is to execute that, too. */
  protected note(shard: Shard, context: ApplyContext, entry?: Uint8Array): void {
    this.slots[shard]?.note(context, entry);
  }

  /** The office has ended: whoever leads next is asked for others. */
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
    const before = this.slots[shard]?.serving;
    for (const effect of this.step(shard, event)) this.perform(shard, effect, context);
    if (before === undefined) this.#times.adopt(this.slots[shard]?.serving, context);
  }

  protected perform(shard: Shard, effect: ShardEffect, context: StepContext): void {
    const slot = this.slots[shard] as ShardSlot;
    switch (effect.type) {
      case 'create':
        slot.content = this.#empty(shard);
        break;
      case 'freeze':
        // What was read here by this group's time must hold in the next group too.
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

  #empty(shard: Shard): Replicated {
    const { create, shards } = this.#options;
    return new Replicated(create(shard, shards), this.sessions());
  }

  #recount(): void {
    this.#moving = this.slots.reduce((sum, { state }) => sum + (isSettled(state) ? 0 : 1), 0);
    this.#times.look();
  }

  readonly show = (): ShownGroup => shownGroup(this);
}
