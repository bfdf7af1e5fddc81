/** Calls each of a clerk's methods for single keys and transactions, and checks its result. */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { hasCode } from '../../../runtime/support/errors.js';
import type { PutIfResult } from '../../../services/kv/clerk.js';
import type { Entry } from '../../../services/kv/entries/listing.js';
import type { RevisionResult } from '../../../services/kv/transaction.js';
import type { Coroutine } from '../coroutine.js';
import type { Settled } from '../sim-promise.js';
import { type CallRules, type CheckedClerk, hadNoEffect } from './checked-clerk.js';
import { KEYS } from './plan.js';
import type { ClientProcess } from './process.js';
import { storedText, storedValue } from './text.js';
import type { KeyValues } from './transaction-model.js';
import type { KeyResult, TrackedWrite } from './write-checker.js';

/** A missing key has the value null and revision 0. */
export interface ReadEntry extends Omit<Entry, 'value'> {
  readonly value: string | null;
}

export type Expiry = { readonly ttlMs: number } | { readonly keepTtl: true } | undefined;

interface TestTransaction {
  readonly checks: readonly ReadEntry[];
  readonly writes: KeyValues;
  readonly expiry?: Expiry;
}

/** `maybe` reports that a call has ended early, which other methods do by rejecting. */
function isMaybe(result: Settled<unknown>): boolean {
  return result.ok && (result.value as PutIfResult & { error?: string }).error === 'maybe';
}

/** Values are byte strings here. A method returns undefined if its call has failed. */
export class KeyCalls {
  readonly #process: ClientProcess;
  readonly #clerk: CheckedClerk;

  constructor(process: ClientProcess) {
    this.#process = process;
    this.#clerk = process.pickClerk();
  }

  *get(key: string): Coroutine {
    const check = this.#trackRead(key);
    const got = yield* this.#clerk.call('get', (clerk, options) => clerk.get(key, options));
    if (got.ok) check([{ key, value: got.value && storedText(got.value) }]);
  }

  *getBytes(key: string): Coroutine {
    const check = this.#trackRead(key);
    const got = yield* this.#clerk.call('getBytes', (clerk, options) =>
      clerk.getBytes(key, options),
    );
    if (got.ok) check([{ key, value: got.value && stringOf(got.value) }]);
  }

  /** Returns the key's version. */
  *getVersioned(key: string): Coroutine<number | undefined> {
    const check = this.#trackRead(key);
    const got = yield* this.#clerk.call('getVersioned', (clerk, options) =>
      clerk.getVersioned(key, options),
    );
    if (!got.ok) return undefined;
    const version = got.value?.version ?? 0;
    check([{ key, value: got.value && storedText(got.value.value), version }]);
    return version;
  }

  *getEntries(keys: readonly string[]): Coroutine<ReadEntry[] | undefined> {
    const { random } = this.#process;
    const [first = ''] = keys;
    const bytes = random.pick([undefined, true]);
    const check = this.#trackRead(first);
    const got = yield* this.#clerk.call('getEntries', (clerk, options) => {
      const all = bytes ? { ...options, bytes } : options;
      if (keys.length > 1) return clerk.getEntries<boolean>(keys, all);
      return clerk.getEntry<boolean>(first, all).then((entry) => [entry]);
    });
    if (!got.ok) return undefined;
    const entries = keys.map((key, at): ReadEntry => {
      const entry = got.value[at];
      if (entry === null) return { key, value: null, revision: 0 };
      const value = entry?.key === key ? storedValue(entry.value, bytes) : 'another key';
      return { key, value, revision: entry?.revision ?? 0 };
    });
    check(entries);
    return entries;
  }

  *getTtl(key: string): Coroutine {
    const { name, world } = this.#process;
    const check = world.writes.trackRead(name, key);
    const got = yield* this.#clerk.call('getTtl', (clerk, options) => clerk.getTtl(key, options));
    if (!got.ok) return;
    check(`the TTL ${got.value}`, (entries) => world.expiries.fitsTtl(entries.get(key), got.value));
  }

  *put(key: string, value: string, expiry?: Expiry): Coroutine<true | undefined> {
    const write = this.#track(key, value, { isAppend: false });
    const argument = this.#process.argumentOf(value);
    const put = yield* this.#clerk.call('put', (clerk, options) =>
      clerk.put(key, argument, expiry ? { ...options, ...expiry } : options),
    );
    if (!put.ok) return this.#failed([write], put.error);
    // An expiry and a put may be one step of the timeline, which then lacks the new version.
    const mayExpire = KEYS.expire.some((it) => it === key);
    this.#writes.acknowledged(write, mayExpire ? {} : { version: put.value });
    return true;
  }

  *append(key: string): Coroutine {
    const write = this.#track(key, this.#process.uniqueValue(), { isAppend: true });
    const argument = this.#process.argumentOf(write.value);
    const appended = yield* this.#clerk.call('append', (clerk, options) =>
      clerk.append(key, argument, options),
    );
    if (appended.ok) this.#writes.acknowledged(write, { version: appended.value });
    else this.#failed([write], appended.error);
  }

  *fetchAppend(key: string): Coroutine {
    const write = this.#track(key, this.#process.uniqueValue(), { isAppend: true });
    const argument = this.#process.argumentOf(write.value);
    const fetched = yield* this.#clerk.call('fetchAppend', (clerk, options) =>
      clerk.fetchAppend(key, argument, options),
    );
    if (fetched.ok) this.#writes.acknowledged(write, {}, storedText(fetched.value));
    else this.#failed([write], fetched.error);
  }

  *putIf(key: string, version: number): Coroutine {
    const { name, world } = this.#process;
    const write = this.#track(key, this.#process.uniqueValue(), { isAppend: false });
    const argument = this.#process.argumentOf(write.value);
    const check = world.writes.trackRead(name, key);
    const put = yield* this.#clerk.call(
      'putIf',
      (clerk, options) => clerk.putIf(key, argument, version, options),
      { isSpecial: isMaybe },
    );
    if (!put.ok) return this.#failed([write], put.error);
    const result = put.value;
    if (result.ok) {
      world.writes.acknowledged(write, { version: result.version });
      if (version > 0) world.writes.acknowledged(write, { version: version + 1 });
    } else if (result.error !== 'maybe') {
      world.writes.refused(write);
      check(`the error '${result.error}' of putIf`, (entries) => {
        const actual = world.writes.versionOf(entries.get(key));
        return actual !== version && (actual === 0) === (result.error === 'nokey');
      });
    }
  }

  *delete(key: string): Coroutine {
    const { name, world } = this.#process;
    const hadNoKey = world.writes.trackDelete(key);
    const check = world.writes.trackRead(name, key);
    const deleted = yield* this.#clerk.call('delete', (clerk, options) =>
      clerk.delete(key, options),
    );
    if (deleted.ok ? !deleted.value : hadNoEffect(deleted.error)) hadNoKey();
    if (!deleted.ok) return;
    const result = `${deleted.value} from delete`;
    check(result, (entries) => !entries.has(key));
    if (deleted.value) check(result, (entries) => entries.has(key));
  }

  /** A write of null deletes the key. The result is whether the checks passed. */
  *atomic(
    { checks, writes, expiry }: TestTransaction,
    rules?: CallRules,
  ): Coroutine<Settled<boolean>> {
    const tracked = Object.entries(writes).flatMap(([key, value]) => {
      return value === null ? [] : this.#track(key, value, { isAppend: false });
    });
    const transaction = {
      checks: checks.map(({ key, revision }) => ({ key, revision: revision || null })),
      puts: tracked.map(({ key, value }) => {
        return { key, value: this.#process.argumentOf(value), ...expiry };
      }),
      deletes: Object.keys(writes).filter((key) => writes[key] === null),
    };
    const check = this.#writes.trackRead(this.#process.name, Object.keys(writes)[0] ?? '');
    const returnRevision = this.#process.random.bernoulli(1, 2);
    const result = yield* this.#clerk.call(
      'atomic',
      (clerk, options) =>
        clerk.atomic(transaction, returnRevision ? { ...options, returnRevision } : options),
      rules,
    );
    if (!result.ok) this.#failed(tracked, result.error);
    else if (result.value.ok) {
      for (const write of tracked) this.#writes.acknowledged(write);
      if (returnRevision) this.#checkRevisions(result.value as RevisionResult, tracked, writes);
    } else {
      for (const write of tracked) this.#writes.refused(write);
      check('a failed check from atomic', (entries) => {
        return checks.some((it) => !this.#writes.matches(entries.get(it.key), it));
      });
    }
    return result.ok ? { ok: true, value: result.value.ok } : result;
  }

  #checkRevisions(
    { revision, written = [] }: RevisionResult,
    puts: readonly TrackedWrite[],
    writes: KeyValues,
  ): void {
    for (const put of puts) {
      const returned = written.find(({ key }) => key === put.key)?.revision ?? 0;
      this.#writes.acknowledged(put, { revision: returned });
    }
    const { timeline } = this.#process.world;
    const first = puts[0]?.effect?.after;
    const last = first && timeline.of(first.key).transactions.get(first.revision)?.at(-1);
    if (last === undefined || last.revision === revision) return;
    const problem = `returned revision ${revision} instead of ${last.revision}`;
    timeline.fail('S14', `a transaction on [${Object.keys(writes)}] ${problem}`);
  }

  /** A sharded store must refuse keys without a common hash tag, even if they share a shard. */
  *atomicAcrossTags(keys: readonly string[]): Coroutine {
    const { name, world } = this.#process;
    const mustRefuse = world.plan.store.shards > 1;
    const writes = Object.fromEntries(keys.map((key) => [key, this.#process.uniqueValue()]));
    const result = yield* this.atomic({ checks: [], writes }, { isSpecial: () => mustRefuse });
    if (!mustRefuse || (!result.ok && hasCode(result.error, 'USAGE'))) return;
    world.timeline.fail('S51', `the clerk of ${name} has not refused a transaction on [${keys}]`);
  }

  get #writes() {
    return this.#process.world.writes;
  }

  #track(key: string, value: string, { isAppend }: { isAppend: boolean }): TrackedWrite {
    return this.#writes.track({ client: this.#process.name, key, value, isAppend });
  }

  #failed(writes: readonly TrackedWrite[], error: unknown): undefined {
    if (hadNoEffect(error)) for (const write of writes) this.#writes.refused(write);
  }

  /** The returned function checks that the keys had these states at one point in time. */
  #trackRead(key: string): (results: readonly KeyResult[]) => void {
    const check = this.#writes.trackRead(this.#process.name, key);
    return (results) => {
      check(JSON.stringify(results), (entries) => {
        return results.every((result) => this.#writes.matches(entries.get(result.key), result));
      });
    };
  }
}
