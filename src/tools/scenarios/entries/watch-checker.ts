/** Checks the events of one watch, across its restarts from a cursor (S120, S121, S127, L22). */
import { BLOCK_BYTES } from '../../../../actors/kv/change-log.js';
import { HISTORY_BYTES_MAX } from '../../../../actors/kv/entry-commands.js';
import { REFERENCE_BYTES } from '../../../../actors/kv/logged-values.js';
import { PREFIX_BYTES_MAX, PREFIXES_MAX } from '../../../../actors/kv/prefix-cover.js';
import type { Change } from '../../../services/kv/entries/watcher.js';
import { ALL_KEYS, LOCK_KEY } from './plan.js';
import { toUtf8 } from './text.js';
import {
  describeWrite,
  isSameEntry,
  type KeyWrite,
  type ShardTimeline,
  type ShardVersion,
  type Timeline,
} from './timeline.js';

/** The size of a change in the log, apart from its key and value. */
const CHANGE_BYTES = 17;
const KEY_BYTES_MAX = Math.max(...[...ALL_KEYS, LOCK_KEY].map((key) => toUtf8(key).length));

/** The watcher's progress in one shard. */
interface ShardProgress {
  readonly keys: readonly string[];
  /** The watcher has no use for the changes up to this revision. */
  seen: number;
  /** The latest revision that the copy matched at `synced`. Every later change must arrive. */
  synced: number;
  /** The shard's revision at the latest call of `watch`. */
  opened: number;
}

export class WatchChecker {
  readonly prefix: string;
  /** The option of `watch`. */
  readonly transactions: boolean;
  cursor: string | undefined;
  /** Whether the latest call of `watch` has yielded `synced`. */
  isSynced = false;
  readonly #name: string;
  readonly #timeline: Timeline;
  readonly #progress = new Map<ShardTimeline, ShardProgress>();
  /** The last event of each key. */
  readonly #copy = new Map<string, KeyWrite>();

  constructor(
    client: string,
    { prefix, transactions }: Pick<WatchChecker, 'prefix' | 'transactions'>,
    timeline: Timeline,
  ) {
    this.transactions = transactions;
    this.prefix = prefix;
    this.#name = `the watch of '${prefix}' by ${client}`;
    this.#timeline = timeline;
    const all = prefix === LOCK_KEY ? [prefix] : ALL_KEYS.filter((key) => key.startsWith(prefix));
    for (const shard of timeline.shards) {
      const keys = all.filter((key) => timeline.of(key) === shard);
      this.#progress.set(shard, { keys, seen: shard.latest.revision, synced: Infinity, opened: 0 });
    }
  }

  opened(): void {
    this.isSynced = false;
    for (const [shard, progress] of this.#progress) progress.opened = shard.latest.revision;
  }

  received(change: Change): void {
    this.cursor = change.cursor;
    if (change.type === 'synced') this.#synced();
    else {
      this.#changed(change);
      if (this.transactions) this.#checkEnd(change);
    }
  }

  /** Before the first `synced`, an event may belong to the listing, which has no ends. */
  #checkEnd(change: KeyWrite & Pick<Change, 'endsTransaction'>): void {
    const shard = this.#timeline.of(change.key);
    const { keys, synced } = this.#progress.get(shard) as ShardProgress;
    const transaction = shard.transactions.get(change.revision) ?? [];
    const isLast = !transaction.some(
      (it) => it.revision > change.revision && keys.includes(it.key),
    );
    if (change.endsTransaction === isLast || (!change.endsTransaction && synced === Infinity))
      return;
    const got = `${describeWrite(change)} with endsTransaction: ${change.endsTransaction}`;
    this.#timeline.fail('S127', `${this.#name} received ${got}`);
  }

  /** `Election.watch` yields no revisions and no `synced`, so this infers them. */
  receivedLeader(value: string | null): void {
    const shard = this.#timeline.of(LOCK_KEY);
    const previous = this.#copy.get(LOCK_KEY);
    if (value !== null) {
      const grant = shard.versions.find(({ entries }) => entries.get(LOCK_KEY)?.value === value);
      this.#changed({ key: LOCK_KEY, value, revision: grant?.revision ?? 0 });
    } else if (this.isSynced) {
      const next = shard.changesAfter(previous?.revision ?? 0).find(({ key }) => key === LOCK_KEY);
      if (previous?.value === undefined) this.#report('yielded null twice in a row');
      this.#changed({ key: LOCK_KEY, revision: next?.revision ?? 0 });
    }
    if (!this.isSynced) this.#synced();
  }

  /** A cursor may expire only if a change that the watcher needs can have left the log. */
  expired(): void {
    const bytesMax = HISTORY_BYTES_MAX() * Math.min(1, 2 / this.#progress.size);
    // With small limits, the store cannot remember exactly which keys the dropped changes had.
    const isExact = PREFIXES_MAX() > ALL_KEYS.length && PREFIX_BYTES_MAX() >= KEY_BYTES_MAX;
    for (const [shard, { keys, seen }] of this.#progress) {
      // The log drops whole blocks.
      let bytes = BLOCK_BYTES();
      for (const { key, value = '' } of shard.changesAfter(seen).toReversed()) {
        bytes += CHANGE_BYTES + toUtf8(key).length + Math.max(REFERENCE_BYTES, value.length);
        const mayBeDropped = bytes > bytesMax || value.length > bytesMax / 4;
        if (mayBeDropped && (!isExact || keys.includes(key))) return;
      }
    }
    this.#timeline.fail('S121', `${this.#name} expired, but the log must still have its changes`);
  }

  /** Describes how the watcher is behind the store, if it is. */
  get lag(): string | undefined {
    if (!this.isSynced) return `L22: ${this.#name} has not synced`;
    for (const [shard, progress] of this.#progress) {
      const due = nextChange(shard, progress);
      if (due !== undefined) return `L22: ${this.#name} has not received ${describeWrite(due)}`;
      if (!this.#matches(shard.latest, progress)) return `L22: ${this.#name} has an outdated copy`;
    }
    return undefined;
  }

  #synced(): void {
    if (this.isSynced) this.#report('synced twice');
    this.isSynced = true;
    for (const [shard, progress] of this.#progress) {
      if (progress.keys.length === 0) continue;
      const version = shard.since(progress.opened).findLast((it) => this.#matches(it, progress));
      if (version === undefined)
        this.#report('synced, but its copy is no recent state of the store');
      else progress.synced = Math.min(progress.synced, version.revision);
    }
  }

  #changed(event: KeyWrite): void {
    const { key, value, revision } = event;
    const shard = this.#timeline.of(key);
    const progress = this.#progress.get(shard) as ShardProgress;
    const previous = this.#copy.get(key);
    const got = `received ${describeWrite(event)}`;
    this.#copy.set(key, event);
    if (!progress.keys.includes(key)) this.#report(got);
    // This may be an entry of the initial listing, which `#synced` checks.
    if (previous === undefined && value !== undefined && progress.synced === Infinity) return;
    const ofKey = shard
      .changesAfter(previous?.revision ?? revision - 1)
      .find((it) => it.key === key);
    const due = nextChange(shard, progress);
    const expected = due !== undefined && due.revision < revision ? due : ofKey;
    if (expected?.revision !== revision || expected.value !== value) {
      this.#report(`${got} instead of ${describeWrite(expected)}`);
    }
    if (revision <= progress.seen) this.#report(`${got} after revision ${progress.seen}`);
    progress.seen = revision;
  }

  #matches({ entries }: ShardVersion, { keys }: ShardProgress): boolean {
    return keys.every((key) => isSameEntry(this.#copy.get(key), entries.get(key)));
  }

  #report(problem: string): void {
    this.#timeline.fail('S120', `${this.#name} ${problem}`);
  }
}

function nextChange(
  shard: ShardTimeline,
  { keys, seen, synced }: ShardProgress,
): KeyWrite | undefined {
  return shard.changesAfter(Math.max(seen, synced)).find(({ key }) => keys.includes(key));
}
