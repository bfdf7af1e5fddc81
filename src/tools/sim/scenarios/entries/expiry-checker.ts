/**
 * Checks, in the simulator's true time, when keys with a TTL disappear (S95, S125, L23). Only its
 * owner deletes such a key, so any other deletion counts as an expiry.
 */
import type { Simulation } from '../../simulation.js';
import type { WallClocks } from '../kv/wall-clocks.js';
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

  constructor(sim: Simulation, timeline: Timeline, replicas: ReplicaClocks) {
    this.#sim = sim;
    this.#timeline = timeline;
    this.#replicas = replicas;
    timeline.onDelete = (entry) => this.#deleted(entry);
  }

  /** Call this before the put. */
  track(value: string, ttlMicros: number): Lifetime {
    const lifetime = { ttlMicros, askedAt: this.#sim.now, isKept: () => false, isReleased: false };
    this.#lifetimes.set(value, lifetime);
    return lifetime;
  }

  /** Call this before a renewal, and call the returned function if the store confirms it. */
  renewing(key: string, value: string): () => void {
    const askedAt = this.#sim.now;
    const isOwner = this.#timeline.of(key).latest.entries.get(key)?.value === value;
    if (!isOwner) this.#sim.sometimes('entries: a former owner tried to renew a key');
    return () => {
      if (!isOwner) this.#timeline.fail('S125', `a former owner has renewed '${key}'`);
      (this.#lifetimes.get(value) as Lifetime).askedAt = askedAt;
    };
  }

  /** Names a key that has yet to expire, if there is one. */
  get pending(): string | undefined {
    const entries = this.#timeline.shards.flatMap(({ latest }) => [...latest.entries.values()]);
    const entry = entries.find(({ value }) => this.#lifetimes.get(value)?.ttlMicros);
    return entry && `L23: '${entry.key}' has not expired`;
  }

  #deleted({ key, value }: KeyWrite): void {
    const sim = this.#sim;
    const lifetime = this.#lifetimes.get(value);
    if (lifetime === undefined || lifetime.isReleased) return;
    const { askedAt, ttlMicros, isKept } = lifetime;
    sim.sometimes('entries: a key expired');
    if (ttlMicros === 0) this.#timeline.fail('S95', `'${key}' expired without a TTL`);
    // A restarted leader may count a step of the wall clocks as downtime.
    if ((this.#replicas.clocks.checker?.jumpAllowedAt ?? -1) >= askedAt) return;
    if (isKept()) this.#timeline.fail('S125', `'${key}' was deleted before its signal aborted`);
    const hasDrift = this.#replicas.names.some((name) => sim.actor(name).clock.now() !== sim.now);
    const ageMicros = sim.now - askedAt;
    if (ageMicros * STATED_PACE * (hasDrift ? FAULT_PACE : 1) >= ttlMicros) return;
    this.#timeline.fail('S95', `'${key}' expired after ${ageMicros} of its ${ttlMicros} µs`);
  }
}
