/**
 * Checks the sharded store. It compares every replica's execution with that of the most advanced
 * replica of its group. A model of each shard (`../kv/reference.ts`) executes the same operations
 * across all owners, so a move cannot lose or repeat an operation, or change its result.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { encodeTime, stamp } from '../../../../actors/rsm/wire.js';
import type { GroupId, Shard } from '../../../../machines/shards/configuration.js';
import {
  isSettled,
  type ShardEvent,
  type ShardState,
  serves,
} from '../../../../machines/shards/shard.js';
import type { Simulation } from '../../sim/simulation.js';
import { KvReference } from '../kv/reference.js';
import { digestOf, StoreChecker } from '../kv/store-checker.js';
import { ControllerChecker } from './controller-checker.js';
import type { Overview } from './overview.js';

/** The state of a group's most advanced replica. */
interface Group {
  applied: number;
  configuration: number;
  readonly states: Map<Shard, ShardState>;
  /** A hash of each entry's results, by index; see `../kv/effects.ts`. */
  readonly effects: Map<number, number>;
}

/** The entry that a replica is applying. */
export interface At {
  readonly gid: GroupId;
  readonly name: string;
  readonly index: number;
}

/** Observes the progress of shard moves. */
export interface MoveObserver {
  /** A group has executed this log command, which is a step of a move. */
  readonly executed: (gid: GroupId, shard: Shard, command: Uint8Array) => void;
  /** A shard has changed its state in a group. */
  readonly moved: (gid: GroupId, shard: Shard) => void;
}

/** A step of a shard's chart, and the state after it. */
export interface ShardStep {
  readonly shard: Shard;
  readonly state: ShardState;
  readonly event: ShardEvent;
}

export class ShardsChecker extends StoreChecker {
  readonly #sim: Simulation;
  readonly #ttlMicros: number;
  readonly #groups = new Map<GroupId, Group>();
  readonly #models = new Map<Shard, KvReference>();
  readonly #shardOf: (key: string) => Shard;
  /** The moves that have reached each stage, by shard and configuration. */
  readonly #copied = new Set<string>();
  readonly #frozen = new Map<string, string>();
  readonly #installed = new Set<string>();
  readonly #dropped = new Set<string>();
  readonly controller: ControllerChecker;
  #follower: MoveObserver | undefined;
  readonly #overview: Overview | undefined;
  #length = 0;
  moves = 0;

  /** `ttlMicros` is the session TTL. `overview` receives the placement of the shards. */
  constructor(
    sim: Simulation,
    ttlMicros: number,
    shardOf: (key: string) => Shard,
    overview?: Overview,
  ) {
    super(sim, 'shards');
    this.#sim = sim;
    this.#ttlMicros = ttlMicros;
    this.#shardOf = shardOf;
    this.#overview = overview;
    this.controller = new ControllerChecker({
      sometimes: (what) => sim.sometimes(what),
      fail: (invariant, detail) => this.fail(invariant, detail),
      settledBy: (gid) => this.#settledBy(gid),
      progressed: (newest, complete) => overview?.controlled(newest, complete),
    });
  }

  /** How many batches of operations have been executed. */
  get length(): number {
    return this.#length;
  }

  follow(follower: MoveObserver): void {
    this.#follower = follower;
  }

  /** `command`: a step of a move, which begins with its kind and the shard. */
  executedStep(gid: GroupId, command: Uint8Array): void {
    if (this.#follower === undefined) return;
    const shard = new DataView(command.buffer, command.byteOffset).getUint32(1, true);
    this.#follower.executed(gid, shard, command);
  }

  stateOf(gid: GroupId, shard: Shard): ShardState | undefined {
    return this.#groups.get(gid)?.states.get(shard);
  }

  statesOf(gid: GroupId): readonly ShardState[] {
    return [...(this.#groups.get(gid)?.states.values() ?? [])];
  }

  /** Whether this replica is the first of its group to apply the entry. */
  isAhead({ gid, index }: At): boolean {
    return index > this.#group(gid).applied;
  }

  executed({ gid, index }: At): void {
    const group = this.#group(gid);
    group.applied = Math.max(group.applied, index);
  }

  /** All replicas of a group must get the same results from an entry (S19). */
  ended({ gid, name, index }: At, effects: number): void {
    const known = this.#group(gid).effects;
    const before = known.get(index);
    if (before === undefined) known.set(index, effects);
    else if (before !== effects)
      this.fail('S19', `${name} got result hash ${effects} at entry ${index} instead of ${before}`);
  }

  /** The highest configuration whose moves the group has finished. */
  #settledBy(gid: GroupId): number {
    const { configuration, states } = this.#group(gid);
    return [...states.values()].every(isSettled) ? configuration : configuration - 1;
  }

  /** S21: a group starts the next configuration only after its current moves have finished. */
  configured(at: At, number: number, isSettled: boolean): void {
    const group = this.#group(at.gid);
    const hasNothing = [...group.states.values()].every(({ value }) => value === 'absent');
    const isNext = number === group.configuration + 1;
    if (!isNext && !(hasNothing && number > group.configuration)) {
      this.fail('S21', `${at.name} skipped from configuration ${group.configuration} to ${number}`);
    }
    if (!isSettled)
      this.fail('S21', `${at.name} began configuration ${number} while shards were still moving`);
    group.configuration = number;
    this.#sim.narrate(at.name, `starts configuration ${number} in group ${at.gid}`);
    this.#overview?.configured(at.gid, number);
  }

  stepped(at: At, { shard, state, event }: ShardStep): void {
    const group = this.#group(at.gid);
    const before = group.states.get(shard);
    group.states.set(shard, state);
    if (before?.context === state.context && before.value === state.value) return;
    this.#overview?.stepped(at.gid, shard, state);
    if (event.type === 'chunkCame' && event.kind === 'contentEnd') {
      this.#copied.add(keyOf({ shard, number: event.number }));
    }
    if (before?.value === state.value) return;
    this.#follower?.moved(at.gid, shard);
    this.#sim.kernel.narrator?.shardMoved?.({
      gid: at.gid,
      shard,
      event: event.type,
      to: state.value,
    });
    this.#sim.narrate(at.name, `marks shard ${shard} as ${state.value} in group ${at.gid}`);
    this.#sim.sometimes(`shards: ${state.value}`);
    const of = { shard, number: state.context.number };
    if (state.value === 'frozen' && !this.#copied.has(keyOf(of))) {
      this.fail('S22', `${at.name} froze ${keyOf(of)} before its new owner had copied it`);
    }
    if (before?.value === 'claiming' && !this.#dropped.has(keyOf(of))) {
      this.fail('S22', `${at.name} finished moving ${keyOf(of)}, but the source has a copy`);
    }
    if (serves(state)) this.#checkServesAlone(at, shard);
  }

  #checkServesAlone(at: At, shard: Shard): void {
    for (const [gid, { states }] of this.#groups) {
      const other = states.get(shard);
      if (gid === at.gid || other === undefined || !serves(other)) continue;
      this.fail('S20', `groups ${gid} and ${at.gid} both serve shard ${shard}`);
    }
  }

  /** S22: the new owner must install exactly the frozen content, including its sessions. */
  frozen({ name }: At, of: { shard: Shard; number: number }, content: Uint8Array): void {
    if (this.#frozen.has(keyOf(of))) this.fail('S22', `${name} froze ${keyOf(of)} twice`);
    this.#frozen.set(keyOf(of), digestOf(content));
  }

  installed({ name }: At, of: { shard: Shard; number: number }, content: Uint8Array): void {
    this.moves++;
    const [actual, frozen] = [digestOf(content), this.#frozen.get(keyOf(of))];
    if (actual !== frozen) {
      this.fail('S22', `${name} installed ${actual} for ${keyOf(of)} instead of ${frozen}`);
    }
    this.#installed.add(keyOf(of));
  }

  /** S22: the source deletes only what is committed at the destination. */
  dropped({ name }: At, of: { shard: Shard; number: number }): void {
    this.#dropped.add(keyOf(of));
    if (this.#installed.has(keyOf(of))) return;
    this.fail('S22', `${name} deleted ${keyOf(of)} before its new owner had committed it`);
  }

  /** S15: each reply must match the shard's model, which follows the shard across moves. */
  operated(
    at: At,
    shard: Shard,
    entry: Uint8Array,
    after: { readonly timeMicros: number; readonly answer: Uint8Array },
  ): void {
    this.#overview?.wrote(shard);
    const state = this.stateOf(at.gid, shard);
    if (state === undefined || !serves(state)) {
      this.fail('S20', `${at.name} wrote to shard ${shard}, which is ${state?.value}, not serving`);
    }
    const expected = digestOf(this.#execute(shard, entry, after.timeMicros));
    const actual = digestOf(after.answer);
    if (actual === expected) return;
    this.fail('S15', `${at.name} replied ${actual} to entry ${at.index} instead of ${expected}`);
  }

  /** Time has passed in a shard without an operation. */
  advanced(shard: Shard, timeMicros: number): void {
    this.#execute(shard, encodeTime(), timeMicros);
  }

  #execute(shard: Shard, entry: Uint8Array, timeMicros: number): Uint8Array | undefined {
    const stamped = entry.slice();
    stamp(stamped, 0, timeMicros);
    this.#length++;
    return this.modelOf(shard).execute(this.#length, stamped);
  }

  modelOf(shard: Shard): KvReference {
    const known = this.#models.get(shard);
    if (known !== undefined) return known;
    const model = new KvReference(this.#ttlMicros, (what) => this.#sim.sometimes(what));
    this.#models.set(shard, model);
    return model;
  }

  protected get models(): readonly KvReference[] {
    return [...this.#models.values()];
  }

  protected modelOfKey(key: string): KvReference {
    return this.modelOf(this.#shardOf(key));
  }

  /** A lock can expire by its group's time before the shard's model receives that time. */
  override holds(client: string, lock: string, token: number, calledAt: number): void {
    if (token !== 0) super.holds(client, lock, token, calledAt);
  }

  #group(gid: GroupId): Group {
    return getOrAdd(this.#groups, gid, () => {
      return { applied: 0, configuration: 0, states: new Map(), effects: new Map() };
    });
  }
}

/** Reports nothing, for a run that checks only the results that a user can see. */
export class SilentChecker extends ShardsChecker {
  override fail(): void {}
}

function keyOf({ shard, number }: { readonly shard: Shard; readonly number: number }): string {
  return `shard ${shard} of configuration ${number}`;
}
