/** One round of each activity of a client in the `entries` scenario. */
import type { Entry } from '../../../services/kv/entries/listing.js';
import type { Coroutine } from '../coroutine.js';
import { CheckedCall, hadNoEffect } from './checked-clerk.js';
import { CheckedIterator } from './checked-iterator.js';
import { type Expiry, KeyCalls, type ReadEntry } from './key-calls.js';
import { keepAlive, lead, lock } from './lease-workload.js';
import { listChecker } from './list-checker.js';
import { type Activity, ALL_KEYS, KEYS, MILLI, PREFIXES, TTLS_MS } from './plan.js';
import type { ClientProcess } from './process.js';
import { storedValue } from './text.js';
import type { KeyValues, ModelTransaction } from './transaction-model.js';

const NANOS = 1000;
/** A list is cheap, and has many combinations of options. */
const LISTS_PER_ROUND = 3;

export const WORKLOAD: Readonly<Record<Activity, (client: ClientProcess) => Coroutine>> = {
  write,
  transact,
  transfer,
  expire,
  keepAlive,
  *list(client) {
    for (let left = LISTS_PER_ROUND; left > 0 && !client.isStopping; left--) yield* list(client);
  },
  lock: (client) => (client.random.bernoulli(2, 3) ? lock(client) : lead(client)),
};

/** Mostly uses the methods that also run before a shard counts revisions. */
function* write(client: ClientProcess): Coroutine {
  const { random } = client;
  const calls = new KeyCalls(client);
  const put = (key: string) => calls.put(key, random.bernoulli(1, 6) ? '' : client.uniqueValue());
  function* putIf(key: string): Coroutine {
    const version = yield* calls.getVersioned(key);
    if (version !== undefined) yield* calls.putIf(key, random.pick([version, version, 0, 2]));
  }
  for (const key of client.someOf(KEYS.write).slice(0, 3)) {
    yield* random.pick<() => Coroutine<unknown>>([
      () => put(key),
      () => put(key),
      () => putIf(key),
      () => calls.append(key),
      () => calls.fetchAppend(key),
      () => calls.delete(key),
    ])();
    if (random.bernoulli(1, 2))
      yield* random.bernoulli(1, 2) ? calls.get(key) : calls.getBytes(key);
  }
  if (random.bernoulli(1, 2)) yield* calls.atomicAcrossTags(random.shuffle(KEYS.write).slice(0, 2));
}

/** Reads some keys, and later writes some. Both operations enter the history. */
function* transact(client: ClientProcess): Coroutine {
  const { random, world } = client;
  const { sim, history, plan } = world;
  const calls = new KeyCalls(client);
  const begin = (value: ModelTransaction, calledAt: number) => {
    const operation = { client: client.name, op: 'atomic', key: '', value, call: NANOS * calledAt };
    const at = history.push({ ...operation, result: null, return: null }) - 1;
    return (value: ModelTransaction, { passed }: { passed: boolean }): void => {
      const result = { ok: true, value: passed } as const;
      history[at] = { ...operation, value, result, return: NANOS * sim.now };
    };
  };
  const calledAt = sim.now;
  const read = yield* calls.getEntries(client.someOf(KEYS.transact));
  if (read === undefined) return;
  const reading = { checks: valuesOf(read), writes: {} };
  begin(reading, calledAt)(reading, { passed: true });
  yield* client.sleep(plan.thinkMicros / 2);
  const checks = read.slice(0, random.uniform(0, read.length));
  const writes = valuesOf(
    client.someOf(KEYS.transact).map((key) => {
      return { key, value: random.bernoulli(1, 4) ? null : client.uniqueValue() };
    }),
  );
  const writing = { checks: valuesOf(checks), writes };
  const end = begin(writing, sim.now);
  const result = yield* calls.atomic({ checks, writes });
  if (result.ok) end(writing, { passed: result.value });
  else if (hadNoEffect(result.error)) end({ checks: {}, writes: {} }, { passed: true });
}

/**
 * The balances may be negative, and add up to 0. An empty account has no key. The text after a
 * balance makes the value unique.
 */
function* transfer(client: ClientProcess): Coroutine {
  const { sim, timeline, plan } = client.world;
  const calls = new KeyCalls(client);
  const accounts = yield* calls.getEntries(client.random.shuffle(KEYS.transfer));
  if (accounts === undefined) return;
  const balanceOf = ({ value }: ReadEntry): number => Number.parseInt(value ?? '0', 10);
  const total = accounts.reduce((sum, account) => sum + balanceOf(account), 0);
  if (total !== 0) timeline.fail('S124', `${client.name} read a total of ${total} instead of 0`);
  yield* client.sleep(plan.thinkMicros / 2);
  const checks = accounts.slice(0, 2);
  const writes = checks.map((account, at) => {
    const balance = balanceOf(account) + (at === 0 ? -1 : 1);
    return { key: account.key, value: balance === 0 ? null : `${balance} ${client.uniqueName()}` };
  });
  const result = yield* calls.atomic({ checks, writes: valuesOf(writes) });
  if (!result.ok) return;
  sim.sometimes(`entries: a transfer ${result.value ? 'succeeded' : 'met a conflict'}`);
}

/** Sets, removes or keeps a TTL. Keys with a hash tag are written, and thus expire, together. */
function* expire(client: ClientProcess): Coroutine {
  const calls = new KeyCalls(client);
  const keys = client.someOf(KEYS.expire);
  const [key = ''] = keys;
  const ttlMs = client.random.pick([undefined, ...TTLS_MS]);
  function* write(expiry: Expiry): Coroutine {
    const newValue = (): string => {
      const value = client.uniqueValue();
      if (expiry && 'keepTtl' in expiry) client.world.expiries.trackKeepingTtl(value);
      else client.world.expiries.track(value, ttlMs);
      return value;
    };
    if (!key.startsWith('{')) yield* calls.put(key, newValue(), expiry);
    else {
      const writes = keys.filter((it) => it.startsWith('{')).map((it) => [it, newValue()]);
      yield* calls.atomic({ checks: [], writes: Object.fromEntries(writes), expiry });
    }
  }
  yield* write(ttlMs === undefined ? undefined : { ttlMs });
  if (client.random.bernoulli(1, 2)) return;
  yield* write({ keepTtl: true });
  yield* calls.getTtl(key);
}

function* list(client: ClientProcess): Coroutine {
  const { random, world } = client;
  const prefix = random.pick([undefined, ...PREFIXES]);
  const nearKeys = ALL_KEYS.filter((key) => key.startsWith(prefix ?? ''));
  const range = {
    prefix,
    after: random.bernoulli(1, 3) ? random.pick([...nearKeys, random.pick(ALL_KEYS)]) : undefined,
    limit: random.bernoulli(1, 3) ? random.uniform(0, 6) : undefined,
  };
  const bytes = random.pick([undefined, true]);
  const check = listChecker(world.timeline, range);
  const clerk = client.pickClerk();
  const call = new CheckedCall(clerk, 'list');
  const entries = clerk.clerk.list({ ...range, ...call.options, bytes });
  const iterator = new CheckedIterator(client, call, entries);
  const listed: Entry[] = [];
  // At times the caller leaves its loop early.
  const countMax = random.bernoulli(1, 8) ? 1 : ALL_KEYS.length;
  let isComplete = false;
  while (!isComplete && listed.length <= countMax) {
    const result = yield* iterator.read((entry) => {
      listed.push({ ...entry, value: storedValue(entry.value, bytes) });
    });
    if (!result.ok) break;
    isComplete = result.value;
    if (random.bernoulli(1, 8)) yield* client.sleep(100 * MILLI);
  }
  yield* iterator.end();
  check(listed, { isComplete });
}

function valuesOf(entries: readonly Omit<ReadEntry, 'revision'>[]): KeyValues {
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}
