/**
 * Checks, in the simulator's true time, when keys with a TTL disappear (S95, S125, L23). Only its
 * owner deletes such a key, so any other deletion counts as an expiry.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import {
  type EntryOperation,
  isAtomic,
  type OperationOf,
} from '../../../../actors/kv/entry-commands.js';
import type { Simulation } from '../../sim/simulation.js';
import type { WallClocks } from '../kv/wall-clocks.js';
import { MILLI } from './plan.js';
import { fromUtf8 } from './text.js';
import type { KeyWrite, Timeline } from './timeline.js';

/** The documented allowance for drift, and the drift under the fault class `clock`. */
const STATED_PACE = 1.001;
const FAULT_PACE = 1.05;

/** A client's knowledge of a value that it has put. The client updates it. */
export interface Lifetime {
  /** 0 if the value must not expire. */
  readonly ttlMicros: number;
  /** When the put, or the last confirmed renewal, was requested. */
  askedAt: number;
  /** Whether the owner is running, and its signal is not aborted. */
  isKept: () => boolean;
  isReleased: boolean;
  /** When the value was deleted or overwritten, or Infinity. */
  endedAt: number;
}

interface ReplicaClocks {
  readonly names: readonly string[];
  readonly clocks: WallClocks;
}

export class ExpiryChecker {
  readonly #sim: Simulation;
  readonly #timeline: Timeline;
  readonly #replicas: ReplicaClocks;
  /** By value. Each command writes a new value. */
  readonly #lifetimes = new Map<string | undefined, Lifetime>();
  /** The values that are put with `keepTtl`. */
  readonly #heirs = new Set<string | undefined>();

  constructor(sim: Simulation, timeline: Timeline, replicas: ReplicaClocks) {
    this.#sim = sim;
    this.#timeline = timeline;
    this.#replicas = replicas;
    timeline.listeners.push((before, after) => {
      const lifetime = this.#lifetimes.get(before?.value);
      if (after !== undefined && this.#heirs.has(after.value)) this.#inherit(before, after);
      if (before === undefined || lifetime === undefined) return;
      lifetime.endedAt = sim.now;
      if (after === undefined && !lifetime.isReleased) this.expired(before.key, lifetime);
    });
  }

  /** Call this before the put. */
  track(value: string, ttlMs = 0): Lifetime {
    const lifetime = {
      ttlMicros: MILLI * ttlMs,
      askedAt: this.#sim.now,
      isKept: () => false,
      isReleased: false,
      endedAt: Infinity,
    };
    this.#lifetimes.set(value, lifetime);
    return lifetime;
  }

  /** Call this before a put with `keepTtl`. */
  trackKeepingTtl(value: string): void {
    this.#heirs.add(value);
  }

  /** Whether `getTtl` may return this result while a key has this entry. */
  fitsTtl(entry: KeyWrite | undefined, leftMs: number | null): boolean {
    if (entry === undefined || leftMs === null) return entry === undefined && leftMs === null;
    const ttlMicros = this.#lifetimes.get(entry.value)?.ttlMicros;
    if (ttlMicros === undefined) return true;
    return ttlMicros === 0 ? leftMs === Infinity : leftMs > 0 && MILLI * leftMs <= ttlMicros;
  }

  /** Without a change log, an expiry and a put may be one step, so the new TTL is unknown. */
  #inherit(before: KeyWrite | undefined, after: KeyWrite): void {
    if (!this.#timeline.of(after.key).hasLog) return;
    const lifetime = this.#lifetimes.get(before?.value);
    if (before === undefined) this.track(after.value as string);
    else if (lifetime !== undefined) this.#lifetimes.set(after.value, { ...lifetime });
    if (lifetime?.ttlMicros) this.#sim.sometimes('entries: a put kept a TTL');
  }

  /** Takes a request that a clerk sends. Call the returned function if the store confirms it. */
  requested(operation: EntryOperation): (() => void) | undefined {
    if (operation.type === 'renew') return this.#renewing(operation);
    if (operation.type !== 'put' && !isAtomic(operation)) return undefined;
    for (const put of operation.type === 'put' ? [operation] : operation.puts) {
      this.#checkTtl(put, this.#lifetimes.get(stringOf(put.value)));
    }
    return undefined;
  }

  /** Names a key that has yet to expire, if there is one. */
  get pending(): string | undefined {
    const entries = this.#timeline.shards.flatMap(({ latest }) => [...latest.entries.values()]);
    const entry = entries.find(({ value }) => this.#lifetimes.get(value)?.ttlMicros);
    return entry && `L23: '${entry.key}' has not expired`;
  }

  #renewing(renewal: OperationOf<'renew'>): () => void {
    const askedAt = this.#sim.now;
    const key = fromUtf8(renewal.key);
    const { versions, latest } = this.#timeline.of(key);
    const put = versions.findLast((it) => it.entries.get(key)?.revision === renewal.revision);
    const value = put?.entries.get(key)?.value;
    const lifetime = this.#lifetimes.get(value);
    this.#checkTtl(renewal, lifetime);
    const isOwner = latest.entries.get(key)?.value === value;
    if (!isOwner) this.#sim.sometimes('entries: a former owner tried to renew a key');
    return () => {
      if (!isOwner) this.#timeline.fail('S125', `a former owner has renewed '${key}'`);
      if (lifetime !== undefined) lifetime.askedAt = askedAt;
    };
  }

  /** An outage may delay an expiry, so only the request shows a TTL that is a little too long. */
  #checkTtl(request: { key: string; ttlMicros: number }, lifetime: Lifetime | undefined): void {
    const expected = lifetime?.ttlMicros ?? 0;
    if (request.ttlMicros === expected) return;
    const asked = `a clerk gives '${fromUtf8(request.key)}' a TTL of ${request.ttlMicros} µs`;
    this.#timeline.fail('S126', `${asked} instead of ${expected} µs`);
  }

  /** Checks the time at which a value ended, given that its owner did not release it. */
  expired(key: string, lifetime: Lifetime): void {
    const sim = this.#sim;
    const { askedAt, ttlMicros, isKept } = lifetime;
    sim.sometimes('entries: a key expired');
    if (ttlMicros === 0) this.#timeline.fail('S95', `'${key}' expired without a TTL`);
    // A restarted leader may count a step of the wall clocks as downtime.
    if ((this.#replicas.clocks.checker?.jumpAllowedAt ?? -1) >= askedAt) return;
    if (isKept()) this.#timeline.fail('S125', `'${key}' was deleted before its signal aborted`);
    const hasDrift = this.#replicas.names.some((name) => sim.actor(name).clock.now() !== sim.now);
    const ageMicros = lifetime.endedAt - askedAt;
    if (ageMicros * STATED_PACE * (hasDrift ? FAULT_PACE : 1) >= ttlMicros) return;
    this.#timeline.fail('S95', `'${key}' expired after ${ageMicros} of its ${ttlMicros} µs`);
  }
}
