/**
 * Records every state that each shard has had, as the reference for watches, lists and expiries.
 * The states come from reading all keys after each command, so they do not depend on the change log
 * or on paging.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { shardOfKey } from '../../../services/kv/entries/keys.js';
import type { Simulation } from '../../sim/simulation.js';
import { ReplicaChecker } from '../kv/store-checker.js';
import { LOCK, LOCK_KEY } from './plan.js';
import { toUtf8 } from './text.js';

/** A put, or a delete if `value` is undefined. The key is text, and the value a byte string. */
export interface KeyWrite {
  readonly key: string;
  readonly value?: string | undefined;
  readonly revision: number;
}

/** Receives a change of a key. A missing key is undefined. */
type ChangeListener = (before: KeyWrite | undefined, after: KeyWrite | undefined) => void;

export interface ShardVersion {
  readonly revision: number;
  readonly entries: ReadonlyMap<string, KeyWrite>;
}

export class ShardTimeline {
  /** Empty until the shard counts revisions. */
  readonly versions: ShardVersion[] = [];
  hasLog = false;
  /** Empty until `hasLog`. */
  readonly changes: KeyWrite[] = [];
  /** The changes of each transaction, under each of their revisions. Empty until `hasLog`. */
  readonly transactions = new Map<number, readonly KeyWrite[]>();

  get latest(): ShardVersion {
    return this.versions.at(-1) ?? { revision: 0, entries: new Map() };
  }

  since(revision = 0): readonly ShardVersion[] {
    return this.versions.slice(this.versions.findLastIndex((it) => it.revision < revision) + 1);
  }

  changesAfter(revision: number): readonly KeyWrite[] {
    return this.changes.slice(this.changes.findLastIndex((it) => it.revision <= revision) + 1);
  }
}

export class Timeline extends ReplicaChecker {
  readonly shards: readonly ShardTimeline[];
  /** Every value that a key has had. */
  readonly values = new Set<string | undefined>();
  readonly listeners: ChangeListener[] = [];
  readonly #shardsOfKeys = new Map<string, ShardTimeline>();
  /** The highest revision of each key, including the deleted keys. */
  readonly #highest = new Map<string, number>();
  /** By key and revision. */
  readonly #keyVersions = new Map<string, number>();

  constructor(sim: Simulation, shards: number) {
    super(sim, 'entries');
    this.shards = Array.from({ length: shards }, () => new ShardTimeline());
  }

  of(key: string): ShardTimeline {
    return getOrAdd(this.#shardsOfKeys, key, () => {
      const shard = shardOfKey(toUtf8(key === LOCK_KEY ? LOCK : key), this.shards.length);
      return this.shards[shard] as ShardTimeline;
    });
  }

  /** The version that a key had at a revision, or undefined if no replica has reported it. */
  keyVersionOf({ key, revision }: KeyWrite): number | undefined {
    return this.#keyVersions.get(`${key} ${revision}`);
  }

  recordKeyVersion({ key, revision }: KeyWrite, version: number): void {
    this.#keyVersions.set(`${key} ${revision}`, version);
  }

  /** Returns a function that gives the versions of a key's shard from this call on. */
  mark(): (key: string) => readonly ShardVersion[] {
    const revisions = new Map(this.shards.map((shard) => [shard, shard.latest.revision]));
    return (key) => this.of(key).since(revisions.get(this.of(key)));
  }

  /**
   * Takes a replica's state after a command, and the changes that it has reported to watchers.
   * `changes` is undefined if the replica has no change log yet.
   */
  record(index: number, state: ShardVersion, changes: readonly KeyWrite[] | undefined): void {
    const shard = this.shards[index] as ShardTimeline;
    // Another replica has already reported a later state.
    if (state.revision < shard.latest.revision || (shard.hasLog && changes === undefined)) return;
    this.#checkRevisions(shard.latest, state);
    if (changes === undefined || !shard.hasLog) {
      shard.hasLog = changes !== undefined;
      this.#add(shard, state);
      return;
    }
    for (const change of state.revision > shard.latest.revision ? changes : []) {
      const entries = new Map(shard.latest.entries);
      if (change.value === undefined) entries.delete(change.key);
      else entries.set(change.key, change);
      shard.changes.push(change);
      this.#add(shard, { revision: change.revision, entries });
    }
    const { entries } = shard.latest;
    for (const key of [...entries.keys(), ...state.entries.keys()]) {
      if (isSameEntry(entries.get(key), state.entries.get(key))) continue;
      this.fail('S120', `the changes up to revision ${state.revision} miss the state of '${key}'`);
    }
  }

  #checkRevisions(before: ShardVersion, after: ShardVersion): void {
    for (const [key, entry] of after.entries) {
      if (key === LOCK_KEY || isSameEntry(entry, before.entries.get(key))) continue;
      const highest = this.#highest.get(key) ?? 0;
      if (entry.revision <= highest) {
        this.fail('S122', `${describeWrite(entry)} follows revision ${highest} of that key`);
      }
      this.#highest.set(key, entry.revision);
      this.values.add(entry.value);
    }
  }

  #add(shard: ShardTimeline, version: ShardVersion): void {
    const before = shard.latest.entries;
    const after = version.entries;
    // The first version has the keys that were written before the timeline started.
    const keys = shard.versions.length === 0 ? [] : new Set([...before.keys(), ...after.keys()]);
    for (const key of keys) {
      if (isSameEntry(before.get(key), after.get(key))) continue;
      for (const listener of this.listeners) listener(before.get(key), after.get(key));
    }
    shard.versions.push(version);
  }
}

/** A delete equals a missing entry. A lock does not store the revision of its grant. */
export function isSameEntry(a: KeyWrite | undefined, b: KeyWrite | undefined): boolean {
  if (a?.value !== b?.value) return false;
  return a?.value === undefined || a.key === LOCK_KEY || a.revision === b?.revision;
}

export function describeWrite(write: KeyWrite | undefined): string {
  if (write === undefined) return 'no change';
  const type = write.value === undefined ? 'delete' : 'put';
  return `the ${type} of '${write.key}' at revision ${write.revision}`;
}
