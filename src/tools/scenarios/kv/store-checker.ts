/** The checks that the store scenarios share: equal replica states, and correct client replies. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Simulation } from '../../sim/simulation.js';
import { hashBytes } from '../raft/state-hash.js';
import type { KeyState, KvReference } from './reference.js';

/** Compares the replicas' states, and reports the first violation of a run. */
export class ReplicaChecker {
  readonly #sim: Simulation;
  readonly #scenario: string;
  /** The first state that a replica reported for each group and log index. */
  readonly #states = new Map<string, { readonly name: string; readonly digest: string }>();

  constructor(sim: Simulation, scenario: string) {
    this.#sim = sim;
    this.#scenario = scenario;
  }

  fail(invariant: string, detail: string): void {
    if (this.#sim.violations.length > 0) return;
    this.#sim.violate(`${this.#scenario}.${invariant}`, detail);
  }

  /** All replicas of a group must have the same serialized state at the same index. */
  snapshot(name: string, index: number, bytes: Uint8Array, gid = 0): void {
    const digest = digestOf(bytes);
    const first = getOrAdd(this.#states, `${gid}/${index}`, () => ({ name, digest }));
    if (first.digest === digest) return;
    const expected = `${first.name} had ${first.digest}`;
    this.fail('S18', `the state of ${name} at entry ${index} has ${digest}, but ${expected}`);
  }
}

/** Compares each reply that a client receives with the reference model of its key. */
export abstract class StoreChecker extends ReplicaChecker {
  readonly #refused: (readonly [client: string, value: string])[] = [];
  /** How often the user has written each value. All other values are written once. */
  readonly #writeCounts = new Map<
    string,
    { sent: number; acknowledged: number; refused: number }
  >();

  /** The number of entries that the models have executed. `calledAt` is an earlier value of it. */
  abstract get length(): number;
  protected abstract get models(): readonly KvReference[];
  protected abstract modelOfKey(key: string): KvReference;

  /** Counts a write of a value that need not be unique. Each such write may take effect once. */
  expectWrite(value: string): void {
    getOrAdd(this.#writeCounts, value, () => ({ sent: 0, acknowledged: 0, refused: 0 })).sent++;
  }

  /** An acknowledged write must have taken effect exactly once. */
  acknowledged(client: string, value: string): void {
    const count = this.#effectsOf(value);
    const writes = this.#writeCounts.get(value);
    const expected = writes === undefined ? 1 : ++writes.acknowledged;
    if (count >= expected && count <= this.#writesOf(value)) return;
    const write = `the acknowledged write of '${value}' by ${client}`;
    this.fail(count < expected ? 'S13' : 'S15', `${write} ${wrongEffects(count, expected)}`);
  }

  /** A refused write must never take effect. `checkEffects` verifies that at the end of the run. */
  refused(client: string, value: string): void {
    this.#refused.push([client, value]);
    const writes = this.#writeCounts.get(value);
    if (writes !== undefined) writes.refused++;
  }

  /** A read must return a state that the key had between the call and the reply. */
  read(client: string, key: string, got: Omit<KeyState, 'index'>, calledAt: number): void {
    const states = this.modelOfKey(key).statesOf(key, calledAt, this.length);
    if (states.some((it) => it.value === got.value && it.version === got.version)) return;
    const [actual, expected] = [got, states[0] as KeyState].map(({ value, version }) => {
      return `${quoted(value)} (version ${version})`;
    });
    this.fail('S16', `${client} read ${actual} from '${key}', which already held ${expected}`);
  }

  /** The reported holder must have held the lock during the call. Token 0 means a free lock. */
  holds(client: string, lock: string, token: number, calledAt: number): void {
    const tokens = this.modelOfKey(lock).tokensOf(lock, calledAt, this.length);
    if (tokens.includes(token)) return;
    const expected = tokens.join(' or ');
    this.fail('S16', `${client} read token ${token} from lock '${lock}' instead of ${expected}`);
  }

  /** A fetching append must return a value that the key had during the call. */
  fetched(client: string, key: string, before: string, calledAt: number): void {
    const states = this.modelOfKey(key).statesOf(key, calledAt, this.length);
    if (states.some(({ value }) => (value ?? '') === before)) return;
    const held = quoted(states[0]?.value ?? '');
    this.fail('S14', `${client} fetched ${quoted(before)} from '${key}', which held ${held}`);
  }

  /** Returns a violation if a refused write took effect, or if any write took effect twice. */
  checkEffects(): string | undefined {
    for (const [client, value] of this.#refused) {
      const refusals = this.#writeCounts.get(value)?.refused ?? 1;
      if (this.#effectsOf(value) <= this.#writesOf(value) - refusals) continue;
      return `S14: the write of '${value}' took effect, but ${client} was told that it had failed`;
    }
    const value = this.models
      .flatMap((model) => model.repeatedEffects())
      .find((it) => this.#effectsOf(it) > this.#writesOf(it));
    if (value === undefined) return undefined;
    const count = this.#effectsOf(value);
    return `S15: the write of '${value}' ${wrongEffects(count, this.#writesOf(value))}`;
  }

  #writesOf(value: string): number {
    return this.#writeCounts.get(value)?.sent ?? 1;
  }

  #effectsOf(value: string): number {
    return this.models.reduce((sum, model) => sum + model.effectsOf(value), 0);
  }
}

function wrongEffects(count: number, expected: number): string {
  return `took effect ${count} times instead of ${expected === 1 ? 'once' : expected}`;
}

/** Summarizes bytes for comparisons and messages. */
export function digestOf(bytes: Uint8Array = new Uint8Array()): string {
  return `${bytes.length} bytes with hash ${hashBytes(bytes)}`;
}

/** Appends make values long, so a message shows only this many of the last characters. */
const QUOTED_MAX = 30;

function quoted(value: string | null): string {
  if (value === null) return 'no value';
  return `'${value.length > QUOTED_MAX ? '…' : ''}${value.slice(-QUOTED_MAX)}'`;
}
