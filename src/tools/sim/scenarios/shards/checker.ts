/**
 * Checks the sharded store. It compares every replica's execution with that of the most advanced
 * replica of its group. A model of each shard (`../kv/reference.ts`) executes the same operations
 * across all owners, so a move cannot lose or repeat an operation, or change its result.
 */

import { encodeTime, stamp } from '../../../../../actors/rsm/wire.js';
import type { GroupId, Shard } from '../../../../../machines/shards/configuration.js';
import {
  isSettled,
  type ShardEvent,
  type ShardState,
  serves,
} from '../../../../../machines/shards/shard.js';
import type { Simulation } from '../../simulation.js';
import { type KeyState, KvReference } from '../kv/reference.js';
import { hashBytes } from '../raft/state-hash.js';
import { ControllerChecker } from './controller-checker.js';
import type { Overview } from './overview.js';

/** What the replica that is ahead in a group has come to. */
interface Group {
  applied: number;
  configuration: number;
  readonly states: Map<Shard, ShardState>;
  /** Hashes of snapshots by index. */
  readonly snapshots: Map<number, number>;
  /** What entries made of the state, by index; see `../kv/effects.ts`. */
  readonly effects: Map<number, number>;
}

/** What a replica is doing now. */
export interface At {
  readonly gid: GroupId;
  readonly name: string;
  readonly index: number;
}

/** Who wants to know how shards move. */
export interface MoveObserver {
  /** A group has executed a step of a move; the command as it stands in the log. */
  readonly executed: (gid: GroupId, shard: Shard, command: Uint8Array) => void;
  /** A shard has another state in a group. */
  readonly moved: (gid: GroupId, shard: Shard) => void;
}

/** A step of a shard's chart, and the state after it. */
export interface ShardStep {
  readonly shard: Shard;
  readonly state: ShardState;
  readonly event: ShardEvent;
}

export class ShardsChecker {
  readonly #sim: Simulation;
  readonly #ttlMicros: number;
  readonly #groups = new Map<GroupId, Group>();
  readonly #models = new Map<Shard, KvReference>();
  readonly #shardOf: (key: string) => Shard;
  /** By `shard.configuration`: the new owner has all but the last; as it was frozen; … */
  readonly #copied = new Set<string>();
  readonly #frozen = new Map<string, number>();
  readonly #installed = new Set<string>();
  readonly #dropped = new Set<string>();
  readonly controller: ControllerChecker;
  #follower: MoveObserver | undefined;
  readonly #refused: (readonly [client: string, value: string])[] = [];
  readonly #overview: Overview | undefined;
  #length = 0;
  #wrong: readonly [string, string] | undefined;
  moves = 0;

  /** `ttlMicros`: of sessions. The overview is told where the shards are. */
  constructor(
    sim: Simulation,
    ttlMicros: number,
    shardOf: (key: string) => Shard,
    overview?: Overview,
  ) {
    this.#sim = sim;
    this.#ttlMicros = ttlMicros;
    this.#shardOf = shardOf;
    this.#overview = overview;
    this.controller = new ControllerChecker({
      sometimes: (what) => sim.sometimes(what),
      fail: (invariant, detail) => this.fail(invariant, detail),
      settledBy: (gid) => this.#settledBy(gid),
      configurationOf: (gid) => this.#groups.get(gid)?.configuration ?? 0,
      progressed: (newest, complete) => overview?.controlled(newest, complete),
    });
    sim.invariant('shards', () => this.#report());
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

  fail(invariant: string, detail: string): void {
    this.#wrong ??= [invariant, detail];
  }

  stateOf(gid: GroupId, shard: Shard): ShardState | undefined {
    return this.#groups.get(gid)?.states.get(shard);
  }

  statesOf(gid: GroupId): readonly ShardState[] {
    return [...(this.#groups.get(gid)?.states.values() ?? [])];
  }

  // ---- what replicas do

  /** Whether nobody in its group has executed this entry before. */
  isAhead({ gid, index }: At): boolean {
    return index > this.#group(gid).applied;
  }

  /** An entry has been executed. */
  executed({ gid, index }: At): void {
    const group = this.#group(gid);
    group.applied = Math.max(group.applied, index);
  }

  /** All replicas of a group make the same of an entry (S19). */
  ended({ gid, name, index }: At, effects: number): void {
    const known = this.#group(gid).effects;
    const before = known.get(index);
    if (before === undefined) known.set(index, effects);
    else if (before !== effects) this.fail('S19', `${name} executed ${index} not as the others`);
  }

  /** The highest configuration that is true, as far as it concerns the group. */
  #settledBy(gid: GroupId): number {
    const { configuration, states } = this.#group(gid);
    return [...states.values()].every(isSettled) ? configuration : configuration - 1;
  }

  /** S21: one configuration after another, and none while a shard of the last is on its way. */
  configured(at: At, number: number, isSettled: boolean): void {
    const group = this.#group(at.gid);
    const hasNothing = [...group.states.values()].every(({ value }) => value === 'absent');
    const isNext = number === group.configuration + 1;
    if (!isNext && !(hasNothing && number > group.configuration)) {
      this.fail('S21', `${at.name} went from configuration ${group.configuration} to ${number}`);
    }
    if (!isSettled) this.fail('S21', `${at.name} began ${number} before the last was settled`);
    group.configuration = number;
    this.#overview?.configured(at.gid, number);
  }

  /** A shard's chart has taken a step. */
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
    this.#sim.sometimes(`shards: ${state.value}`);
    const of = { shard, number: state.context.number };
    if (state.context.peer === at.gid) this.fail('S20', `${at.name} moves ${shard} to itself`);
    if (state.value === 'frozen' && !this.#copied.has(keyOf(of))) {
      this.fail('S22', `${at.name} froze ${keyOf(of)} before its new owner had most of it`);
    }
    if (before?.value === 'claiming' && !this.#dropped.has(keyOf(of))) {
      this.fail('S22', `${at.name} has ${keyOf(of)} for itself, and its old owner still has it`);
    }
    if (serves(state)) this.#checkServesAlone(at, shard);
  }

  #checkServesAlone(at: At, shard: Shard): void {
    for (const [gid, { states }] of this.#groups) {
      const other = states.get(shard);
      if (gid === at.gid || other === undefined || !serves(other)) continue;
      this.fail('S20', `${gid} and ${at.gid} both serve shard ${shard}`);
    }
  }

  /** S22: what is installed is what was frozen, sessions included. */
  frozen({ name }: At, of: { shard: Shard; number: number }, content: Uint8Array): void {
    if (this.#frozen.has(keyOf(of))) this.fail('S22', `${name} froze ${keyOf(of)} twice`);
    this.#frozen.set(keyOf(of), hashBytes(content));
  }

  installed({ name }: At, of: { shard: Shard; number: number }, content: Uint8Array): void {
    this.moves++;
    if (this.#frozen.get(keyOf(of)) !== hashBytes(content)) {
      this.fail('S22', `${name} installed another content of ${keyOf(of)} than was frozen`);
    }
    this.#installed.add(keyOf(of));
  }

  /** S22: the source deletes only what is committed at the destination. */
  dropped({ name }: At, of: { shard: Shard; number: number }): void {
    this.#dropped.add(keyOf(of));
    if (this.#installed.has(keyOf(of))) return;
    this.fail('S22', `${name} deleted ${keyOf(of)} before its new owner had committed it`);
  }

  /** S15: the answer is the model's, in the order of the shard, whoever owns it. */
  operated(
    at: At,
    shard: Shard,
    entry: Uint8Array,
    after: { readonly timeMicros: number; readonly answer: Uint8Array },
  ): void {
    this.#overview?.wrote(shard);
    const state = this.stateOf(at.gid, shard);
    if (state === undefined || !serves(state)) {
      this.fail('S20', `${at.name} executes for shard ${shard}, which is ${state?.value}`);
    }
    const wanted = this.#execute(shard, entry, after.timeMicros);
    if (wanted !== undefined && hashBytes(wanted) === hashBytes(after.answer)) return;
    this.fail('S15', `${at.name} answered for shard ${shard} at ${at.index} not as the model`);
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

  /** S18, S19: equal indexes are equal states, on all replicas of a group. */
  snapshot({ gid, name, index }: At, bytes: Uint8Array): void {
    const { snapshots } = this.#group(gid);
    const hash = hashBytes(bytes);
    const known = snapshots.get(index);
    if (known === undefined) snapshots.set(index, hash);
    else if (known !== hash) this.fail('S18', `${name} has another state at ${index} than others`);
  }

  // ---- what clients are told

  acknowledged(client: string, value: string): void {
    const count = this.#effectsOf(value);
    if (count === 0) this.fail('S13', `${client} was told that '${value}' was written, it was not`);
    if (count > 1) this.fail('S15', `'${value}' of ${client} took effect ${count} times`);
  }

  refused(client: string, value: string): void {
    this.#refused.push([client, value]);
  }

  read(
    client: string,
    key: string,
    got: Pick<KeyState, 'value' | 'version'>,
    calledAt: number,
  ): void {
    const states = this.#statesOf(key, calledAt);
    const isOne = states.some(({ value, version }) => {
      return value === got.value && version === got.version;
    });
    if (!isOne) this.fail('S16', `${client} read version ${got.version} of '${key}', not its own`);
  }

  /** Who holds a lock must have held it between the call and the answer (S16). */
  holds(client: string, lock: string, token: number, calledAt: number): void {
    const tokens = this.modelOf(this.#shardOf(lock)).tokensOf(lock, calledAt, this.#length);
    // By its group's time, which the shard hears of with its next entry, it may have ended.
    if (token === 0 || tokens.includes(token)) return;
    this.fail('S16', `${client} was told that ${token} holds '${lock}', not one of [${tokens}]`);
  }

  fetched(client: string, key: string, before: string, calledAt: number): void {
    const states = this.#statesOf(key, calledAt);
    if (states.some(({ value }) => (value ?? '') === before)) return;
    this.fail('S14', `${client} appended to '${key}' behind what was never there`);
  }

  /** At the end. */
  checkEffects(): string | undefined {
    for (const [client, value] of this.#refused) {
      if (this.#effectsOf(value) === 0) continue;
      return `S14: ${client} was told that '${value}' was not written, but it was`;
    }
    const twice = [...this.#models.values()].flatMap((model) => model.repeatedEffects());
    return twice.length > 0 ? `S15: [${twice}] took effect more than once` : undefined;
  }

  #effectsOf(value: string): number {
    let sum = 0;
    for (const model of this.#models.values()) sum += model.effectsOf(value);
    return sum;
  }

  #statesOf(key: string, calledAt: number): readonly KeyState[] {
    return this.modelOf(this.#shardOf(key)).statesOf(key, calledAt, this.#length);
  }

  #group(gid: GroupId): Group {
    const known = this.#groups.get(gid);
    if (known !== undefined) return known;
    const group = {
      applied: 0,
      configuration: 0,
      states: new Map(),
      snapshots: new Map(),
      effects: new Map(),
    };
    this.#groups.set(gid, group);
    return group;
  }

  #report(): undefined {
    if (this.#wrong === undefined) return undefined;
    const [invariant, detail] = this.#wrong;
    this.#wrong = undefined;
    this.#sim.violate(`shards.${invariant}`, detail);
    return undefined;
  }
}

function keyOf({ shard, number }: { readonly shard: Shard; readonly number: number }): string {
  return `${shard}.${number}`;
}
