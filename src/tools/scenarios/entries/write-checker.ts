/**
 * Compares the results of a clerk's reads and writes with the timeline (S13 to S16). Every write
 * has a unique value, so each change of a key shows which call caused it. A shard's timeline starts
 * when the shard counts revisions, and the results of earlier calls are not checked.
 */
import { LOCK_KEY } from './plan.js';
import type { KeyWrite, Timeline } from './timeline.js';

/** A call that stores a value. */
export interface TrackedWrite {
  readonly client: string;
  readonly key: string;
  readonly value: string;
  readonly isAppend: boolean;
  readonly isChecked: boolean;
  /** The key before and after the write, once the write has taken effect. */
  effect?: { readonly before: KeyWrite | undefined; readonly after: KeyWrite };
  /** Whether the caller was told that the write has no effect. */
  isRefused: boolean;
}

/** The parts of a key's state that a call has returned. A missing key has the value null. */
export interface KeyResult {
  readonly key: string;
  readonly value?: string | null;
  readonly version?: number | undefined;
  readonly revision?: number | undefined;
}

/** Tests one state of a shard. */
type StateTest = (entries: ReadonlyMap<string, KeyWrite>) => boolean;

export class WriteChecker {
  readonly #timeline: Timeline;
  /** By value. */
  readonly #writes = new Map<string, TrackedWrite>();
  /** The latest version of each key, also of a deleted one. */
  readonly #latestVersions = new Map<string, number>();
  /** By key, how many calls of `delete` may have deleted it, less how often it was deleted. */
  readonly #spareDeletes = new Map<string, number>();

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
    timeline.listeners.push((before, after) => {
      const key = (before ?? after)?.key ?? '';
      if (after !== undefined && key !== LOCK_KEY) this.#written(before, after);
      else if (after === undefined && this.#spareDeletes.has(key)) this.#addDeletes(key, -1);
    });
  }

  /** Call this before the write. */
  track(write: Pick<TrackedWrite, 'client' | 'key' | 'value' | 'isAppend'>): TrackedWrite {
    const isChecked = write.value !== '' && this.#timeline.of(write.key).versions.length > 0;
    const tracked = { ...write, isChecked, isRefused: false };
    this.#writes.set(write.value, tracked);
    return tracked;
  }

  /** The write has succeeded. `result` describes the key after it, and `previous` before it. */
  acknowledged(write: TrackedWrite, result: Omit<KeyResult, 'key'> = {}, previous?: string): void {
    if (!write.isChecked) return;
    const { effect, key } = write;
    if (effect === undefined) this.#fail('S13', write, 'was acknowledged, but had no effect');
    else if (!this.matches(effect.after, { key, ...result })) {
      this.#fail('S14', write, `returned ${JSON.stringify(result)}, which is not its result`);
    } else if (previous !== undefined && previous !== (effect.before?.value ?? '')) {
      this.#fail('S14', write, 'returned a value that the key did not have before it');
    }
  }

  refused(write: TrackedWrite): void {
    write.isRefused = true;
    if (write.effect !== undefined) this.#fail('S14', write, 'took effect, but reported a failure');
  }

  /**
   * Call this before a `delete`, and call the returned function if that has not deleted the key.
   * Deletes have no unique value, so the checker counts them. Nothing else may delete the key.
   */
  trackDelete(key: string): () => void {
    this.#addDeletes(key, 1);
    return () => this.#addDeletes(key, -1);
  }

  /**
   * Call this before a call that reads the shard of `key`. The returned function reports a result
   * that fits none of the states that the shard has had since.
   */
  trackRead(client: string, key: string): (result: string, fits: StateTest) => void {
    const isChecked = this.#timeline.of(key).versions.length > 0;
    const versionsOf = this.#timeline.mark();
    return (result, fits) => {
      if (!isChecked || versionsOf(key).some(({ entries }) => fits(entries))) return;
      const problem = 'which fits no state that the store had during the call';
      this.#timeline.fail('S16', `${client} got ${result} for '${key}', ${problem}`);
    };
  }

  /** The version of an entry, 0 for a missing one, or undefined if it is unknown. */
  versionOf(entry: KeyWrite | undefined): number | undefined {
    return entry === undefined ? 0 : this.#timeline.keyVersionOf(entry);
  }

  matches(entry: KeyWrite | undefined, { value, version, revision }: KeyResult): boolean {
    return (
      (value === undefined || value === (entry?.value ?? null)) &&
      (revision === undefined || revision === (entry?.revision ?? 0)) &&
      (version === undefined || version === (this.versionOf(entry) ?? version))
    );
  }

  #written(before: KeyWrite | undefined, after: KeyWrite): void {
    const { key, value = '', revision } = after;
    this.#checkVersion(before, after);
    // The empty value is the only one that is not unique.
    if (value === '' && this.#writes.has('')) return;
    const old = before?.value ?? '';
    const append = value.startsWith(old) ? this.#writes.get(value.slice(old.length)) : undefined;
    const write = append?.isAppend ? append : this.#writes.get(value);
    if (write?.key !== key || (write.isAppend && write !== append)) {
      this.#timeline.fail('S14', `no call explains the value of '${key}' at revision ${revision}`);
      return;
    }
    if (write.effect !== undefined) this.#fail('S15', write, 'took effect twice');
    write.effect = { before, after };
    if (write.isRefused) this.refused(write);
  }

  #checkVersion(before: KeyWrite | undefined, after: KeyWrite): void {
    const { key } = after;
    const version = this.versionOf(after);
    if (version === undefined) return;
    const latest = (before && this.versionOf(before)) ?? this.#latestVersions.get(key) ?? 0;
    this.#latestVersions.set(key, version);
    // Without a change log, an expiry and a put may be one step of the timeline.
    const isUpdate = before !== undefined && this.#timeline.of(key).hasLog;
    if (isUpdate ? version === latest + 1 : version > latest) return;
    this.#timeline.fail('S122', `version ${version} of '${key}' follows its version ${latest}`);
  }

  #addDeletes(key: string, count: number): void {
    const spare = (this.#spareDeletes.get(key) ?? 0) + count;
    this.#spareDeletes.set(key, spare);
    if (spare < 0)
      this.#timeline.fail('S15', `'${key}' was deleted more often than calls reported`);
  }

  #fail(invariant: string, { client, key }: TrackedWrite, problem: string): void {
    this.#timeline.fail(invariant, `a write of '${key}' by ${client} ${problem}`);
  }
}
